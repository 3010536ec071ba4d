// Checks the round announcement against the policy (docs/design/protocol.md, "Layout: from observations to integers"
// and "Announcement").
import { checkCarried, deriveCarryingNorm } from './carried.mjs';
import { checkSignature, domainHash } from './crypto.mjs';
import { check, createCheck } from './errors.mjs';
import { partyInRole } from './fleet.mjs';
import { ceilDivide, ceilSqrt } from './integers.mjs';
import { parseSigned } from './messages.mjs';
import { checkPeriod } from './periods.mjs';
import { worstCaseUnits } from './privacy.mjs';
import { fitsSuite } from './rlwe.mjs';
import { checkSampledRound, computeCharge, getChargeTolerance } from './sampling.mjs';
import { checkSignedLayout, rescaleForComparison } from './signed-layout.mjs';
import { hasPairs, RESERVED_KEY_LIMIT } from './signed-pairs.mjs';
import { checkVerifiedInputs, getMagnitude, max, sumSquares } from './verified-inputs/parameters.mjs';
import { checkPairProofs } from './verified-inputs/ranges.mjs';

function deriveVersion({ layout, privacy, start_ms: start }) {
  if (layout.version === 2) return 5;
  if (hasPairs(layout)) return 4;
  if (layout.input !== undefined || start !== undefined) return 3;
  return privacy.sampling_ppm === undefined ? 1 : 2;
}

// Runs the checks that come before the epoch certificate is verified: the signer and the signature.
export function openAnnouncement(documents, bytes) {
  const [config, signed] = parseSigned('announcement', bytes, 'announcement');
  const version = deriveVersion(config);
  check(config.v === version, 'invalid', `announcement.v: expected ${version}, got ${config.v}`);
  checkCarried(config);
  const { policy, roster } = documents;
  const coordinator = partyInRole(documents, config.coordinator, 'coordinator', config.round_time_ms);
  checkSignature(coordinator.public_key, 'round-config', policy.fleet, signed, 'announcement');
  check(
    config.round_time_ms <= policy.not_after_ms && config.round_time_ms <= roster.not_after_ms,
    'policy',
    'the policy or the roster expired before the round',
  );
  return { ...config, hash: domainHash('round-config', signed.body) };
}

export function checkAnnouncement(documents, epoch, config) {
  const { policy, roster } = documents;
  const checkPolicy = createCheck('policy', 'announcement');
  check(
    config.epoch === epoch.epoch && config.epoch_hash.equals(epoch.hash),
    'wrong_epoch',
    'the announcement refers to a different epoch',
  );
  const rules = policy.clusters.find((entry) => entry.cluster === config.cluster);
  checkPolicy(rules !== undefined, 'cluster is not in the policy');
  checkPolicy(config.fleet === policy.fleet, 'fleet does not match the policy');
  checkPolicy(
    config.policy_version === policy.version && config.roster_version === roster.version,
    'policy or roster version does not match the transcript',
  );
  checkPolicy((policy.protocol_versions ?? [1]).includes(config.v), 'protocol version is not allowed by the policy');
  checkPolicy(
    config.privacy.sampling_ppm === undefined || policy.protocol_versions.includes(2),
    'sampled rounds require protocol version 2',
  );
  checkPolicy(policy.suites.includes(config.suite), 'suite');
  checkPolicy(config.round_time_ms <= config.send_from_ms && config.send_from_ms < config.deadline_ms, 'times');
  checkPolicy(config.deadline_ms <= epoch.not_after_ms, 'deadline is after the epoch expires');
  const { layout, privacy } = config;
  checkPolicy(privacy.delta_inverse >= rules.min_delta_inverse, 'delta');
  checkPolicy(rules.privacy_units.includes(privacy.unit), 'privacy unit is not allowed by the policy');
  checkPolicy(
    config.min_participants_per_group >= rules.min_participants_per_group,
    'min_participants_per_group is below the policy minimum',
  );
  checkPolicy(config.groups <= rules.max_groups, `expected at most ${rules.max_groups} groups, got ${config.groups}`);
  checkPolicy(config.groups >= 3 || config.combination === 'sum', 'a robust combination requires at least 3 groups');
  checkPolicy(
    privacy.assumed_colluders >= rules.min_assumed_colluders,
    'assumed_colluders is below the policy minimum',
  );
  checkPolicy(
    privacy.assumed_colluders < config.min_participants_per_group,
    'assumed_colluders must be less than min_participants_per_group',
  );
  checkPolicy(
    config.max_participants === layout.max_participants,
    'max_participants differs from layout.max_participants',
  );
  checkPolicy(config.max_participants >= config.groups * config.min_participants_per_group, 'max_participants');
  checkSignedLayout(rules, config);
  checkPeriod(documents, rules, config);
  checkPolicy(layout.word_bits >= minWordBits(config), 'word_bits');
  checkPolicy(
    fitsSuite(config.suite, layout.word_bits, config.max_participants),
    'word_bits or max_participants exceeds the capacity of the suite',
  );
  checkPolicy(
    privacy.unit !== 'request' || BigInt(privacy.clip_norm) ** 2n >= squaredRequestNorm(layout),
    'clip_norm is below the norm of a single request',
  );
  checkPolicy(
    layout.vector ? matchesVector(privacy, layout.vector) : privacy.unit !== 'example',
    'a vector round requires the unit and clip_norm of its layout, and the unit example requires a vector round',
  );
  checkPolicy(!layout.vector || config.groups === 1, 'a vector round requires exactly one group');
  checkSampledRound(rules, config);
  if (privacy.noise_variance_numerator === 0) {
    checkPolicy(rules.unsafe_no_noise, 'the policy does not allow rounds without noise');
  } else {
    checkPolicy(
      privacy.assumed_colluders >= corruptCandidates(policy.committee, rules.members),
      'assumed_colluders does not cover the corrupt committee members that may also contribute',
    );
    const charge = computeCharge(config, worstCaseUnits(config));
    checkPolicy(
      charge - getChargeTolerance(config, charge) <= rules.max_round_rho_units,
      'too little noise: the worst-case cost exceeds max_round_rho_units',
    );
  }
  if (rules.layout?.pairs) checkPairProofs(rules.layout.pairs, config);
  else checkVerifiedInputs(rules, config);
  return rules;
}

// An empty member list means that the cluster contains every router in the roster, and therefore every candidate.
function corruptCandidates({ candidates, threshold }, members) {
  const listed = new Set(members);
  const both = members.length === 0 ? candidates : candidates.filter((id) => listed.has(id));
  return Math.min(threshold - 1, both.length);
}

const matchesVector = ({ unit, clip_norm }, { length, bound_units, max_examples }) =>
  max_examples === undefined
    ? unit === 'router' && clip_norm === bound_units
    : unit === 'example' && clip_norm === bound_units + Math.ceil(Math.sqrt(length)) + 1;

// The request norm is the square root of this value, rounded up. Comparing squares keeps the check in exact integers.
// The knots of a histogram share one name and count once. The derived norm of a comparison is never larger.
function squaredRequestNorm({ fields }) {
  if (fields.some((spec) => spec.carries)) return deriveCarryingNorm(fields) ** 2n;
  return sumSquares([...new Map(fields.map((spec) => [spec.name, getMagnitude(spec)])).values()]);
}

function minWordBits(config) {
  const { layout, privacy } = config;
  const participants = BigInt(layout.max_participants);
  const largestValue =
    layout.vector?.bound_units ??
    max(...[...layout.fields, ...layout.fields.map(rescaleForComparison)].map(getMagnitude));
  const requests = hasPairs(layout)
    ? Math.max(layout.max_requests_per_pair, RESERVED_KEY_LIMIT)
    : layout.max_requests_per_router;
  const values = participants * BigInt(layout.vector?.max_examples ?? requests) * BigInt(largestValue);
  const numerator = participants * BigInt(privacy.noise_variance_numerator);
  const largest = values + 12n * ceilSqrt(ceilDivide(numerator, BigInt(privacy.noise_variance_denominator)));
  return largest.toString(2).length + 2;
}
