// Defines the fields and size limits of the messages in a transcript (docs/design/protocol.md, "Fleet documents" to
// "Answering").
import { carried, checkCarryTerm } from './carried.mjs';
import { decodeCbor } from './cbor.mjs';
import { check, createCheck } from './errors.mjs';
import * as f from './fields.mjs';
import { checkAnnouncedCounts, checkSignedCounts, COUNT_NAMES, OPTIONAL_MEASURES } from './measures.mjs';
import { checkPairLimits, hasReservedTask, listSignedKeys } from './signed-pairs.mjs';

const KIB = 1024;
const MIB = 1024 * 1024;
const MILLION = 1_000_000;
const DAY_MS = 86_400_000;
const HOSTILE_IN_KEYS = /[\p{Cc}\p{Cs}\u2028\u2029\u202a-\u202e\u2066-\u2069]/u;

const message = (limit, fields) => ({ limit, kind: f.map(fields) });

const signed = message(64 * MIB + 128, { body: f.bytes(0, 64 * MIB), signature: f.signature });

const certificate = message(KIB, {
  v: f.version,
  fleet: f.name,
  serial: f.counter,
  id: f.name,
  roles: f.sorted(1, 4, f.role),
  organisation: f.text(1, 128),
  public_key: f.bytes(32),
  not_before_ms: f.time,
  not_after_ms: f.time,
});

const documentHead = { v: f.version, fleet: f.name, version: f.counter, issued_at_ms: f.time, not_after_ms: f.time };

const handOver = message(512, { v: f.version, fleet: f.name, previous: f.bytes(32), next: f.bytes(32) });

const roster = message(16 * MIB, {
  ...documentHead,
  certificates: f.array(0, 20_000, signed.kind),
  revoked_serials: f.array(0, 20_000, f.counter),
  hand_overs: f.optional(
    f.array(1, 64, f.map({ body: f.bytes(0, 512), signature: f.signature, next_signature: f.signature })),
  ),
});

const scoredLimit = { max_scored_per_router: f.uint(0, 2 ** 30) };

const input = f.oneOf('requests', 'signals');
const MEASURES = ['success', 'latency', 'quality', 'cost', 'speed'];

const measureCaps = f.map(Object.fromEntries(OPTIONAL_MEASURES.map((name) => [name, f.optional(f.uint(1, MILLION))])));
const pairMinimum = f.map({
  routers: f.uint(2, 100),
  requests: f.uint(1, MILLION),
  measures: f.optional(measureCaps),
  hides_counts: f.optional(f.oneOf(true)),
});

function signedPairs(value, path) {
  f.map({
    models: f.sorted(1, 65_536, f.text(1, 200)),
    tasks: f.sorted(1, 65_536, f.text(1, 200, /^[^:]+$/)),
    max_requests: f.uint(1, MILLION),
    proofs: f.bool,
    minimum: f.optional(pairMinimum),
    quota: f.optional(f.uint(800, 1_280_000)),
    max_scores: f.optional(f.uint(1, MILLION - 1)),
    counts_clipping: f.optional(f.oneOf(true)),
    carry: f.optional(f.oneOf(true)),
  })(value, path);
  checkPairLimits(value, path);
  const checkValid = createCheck('invalid', path);
  checkValid(value.tasks.includes('general'), 'tasks must include general');
  checkValid(value.models.length * value.tasks.length <= 65_536, 'expected at most 65536 pairs');
  for (const key of listSignedKeys(value)) {
    layoutKey(key, path);
    checkValid(!hasReservedTask(key), 'reserved tasks are not allowed');
  }
}

const signedFields = f.map({
  version: f.optional(f.oneOf(2)),
  input,
  measures: f.array(1, 5, f.oneOf(...MEASURES), (name) => MEASURES.indexOf(name)),
  max_latency_ms: f.optional(f.uint(1, 14_400_000)),
  max_cost_nano_usd_per_token: f.optional(f.uint(1, 1e9)),
  units_per_request: f.optional(f.uint(100, 12_800)),
  pairs: f.optional(signedPairs),
});

function signedTerms(value, path) {
  signedFields(value, path);
  check(!value.version || value.pairs !== undefined, 'invalid', `${path}.version: requires pairs`);
  check(!value.pairs?.minimum || value.version === 2, 'invalid', `${path}.pairs.minimum: requires version 2`);
  const allowsSpeed = value.version === 2 && value.input === 'requests';
  check(
    allowsSpeed || !value.measures.includes('speed'),
    'invalid',
    `${path}.measures: speed requires version 2 and requests`,
  );
  check(
    !value.pairs?.max_scores || (value.input === 'requests' && value.measures.includes('quality')),
    'invalid',
    `${path}.pairs.max_scores: requires quality and requests`,
  );
  checkSignedCounts(value, path);
}

const clusterPolicyFields = f.map({
  cluster: f.cluster,
  members: f.sorted(0, 20_000, f.name),
  privacy_units: f.array(1, 2, f.unit),
  layout: f.optional(signedTerms),
  periods: f.optional(
    f.map({ min_ms: f.uint(1, 366 * 86_400_000), tasks: f.optional(f.array(0, 65_536, f.text(1, 256))) }),
  ),
  min_participants_per_group: f.uint(1, MILLION),
  min_assumed_colluders: f.uint(0, MILLION),
  max_groups: f.uint(1, 1024),
  max_round_rho_units: f.units,
  budget_rho_units: f.units,
  budget_window_days: f.uint(0, 36_500),
  budget_protects: f.optional(f.oneOf('window', 'event')),
  min_delta_inverse: f.uint(2, Number.MAX_SAFE_INTEGER),
  unsafe_no_noise: f.bool,
  quarantine_rounds: f.optional(f.uint(1, 10_000)),
  verified_inputs: f.optional(f.map({ max_requests_per_router: f.uint(1, 2 ** 30), ...scoredLimit })),
});

const clusterPolicy = (value, path) => {
  clusterPolicyFields(value, path);
  checkCarryTerm(value, path);
  check(!value.periods || value.layout !== undefined, 'invalid', `${path}.periods: requires a layout`);
  check(
    !value.layout ||
      (value.layout.measures[0] === 'success' &&
        !value.verified_inputs &&
        value.privacy_units.every((unit) => unit === 'request')),
    'invalid',
    `${path}.layout: requires the measure success and the privacy unit request, without verified inputs`,
  );
  check(
    value.budget_protects !== 'event' || value.privacy_units.every((unit) => unit === 'request'),
    'invalid',
    `${path}.budget_protects: event cannot be combined with the privacy unit router or example`,
  );
  check(
    value.verified_inputs === undefined || value.privacy_units.every((unit) => unit === 'request'),
    'invalid',
    `${path}.verified_inputs: cannot be combined with the privacy unit router or example`,
  );
};

const policy = message(16 * MIB, {
  ...documentHead,
  clusters: f.array(1, 1024, clusterPolicy),
  committee: f.map({
    candidates: f.sorted(0, 1024, f.name),
    size: f.uint(1, 30),
    threshold: f.uint(1, 30),
    max_epoch_ms: f.uint(1, 366 * DAY_MS),
    max_per_organisation: f.optional(f.uint(1, 30)),
  }),
  protocol_versions: f.optional(f.array(1, 16, f.uint(1, 1000))),
  suites: f.array(1, 4, f.suite),
  sealing_suites: f.array(1, 4, f.sealingSuite),
  misbehaviour: f.optional(f.oneOf('record', 'exclude')),
  readers: f.optional(f.oneOf('members')),
  freshness: f.optional(f.map({ max_age_ms: f.uint(1000, 366 * DAY_MS), grace_ms: f.uint(0, 366 * DAY_MS) })),
  clock_tolerance_ms: f.uint(1000, DAY_MS),
});

const epoch = message(128 * KIB, {
  v: f.version,
  fleet: f.name,
  epoch: f.counter,
  policy_version: f.counter,
  roster_version: f.counter,
  threshold: f.uint(1, 30),
  sealing_suite: f.sealingSuite,
  not_after_ms: f.time,
  members: f.array(1, 30, f.map({ id: f.name, kem_key: f.bytes(0, 2048), vote_key: f.bytes(32) }), (entry) => entry.id),
});

const epochCertificate = message(160 * KIB, { body: f.bytes(0, 128 * KIB), signatures: f.array(1, 30, f.signature) });

function layoutKey(value, path) {
  f.text(3, 200)(value, path);
  const checkValid = createCheck('invalid', path);
  const colon = value.lastIndexOf(':');
  checkValid(colon > 0 && colon < value.length - 1, 'expected the form model:task');
  checkValid(!HOSTILE_IN_KEYS.test(value), 'control characters are not allowed');
}

const FIELD_NAMES = [
  'samples',
  'successes',
  'latency',
  'quality',
  'quality_samples',
  'cost',
  'cost_samples',
  'latency_samples',
];

const fieldUnits = {
  scale: f.uint(1, 2 ** 44),
  bound_units: f.uint(1, 2 ** 44),
  centre_units: f.uint(0, 2 ** 44),
};
const fieldSpec = f.map({ name: f.oneOf(...FIELD_NAMES), ...fieldUnits });

function layoutFields(value, path) {
  f.array(3, 8, fieldSpec, (spec) => FIELD_NAMES.indexOf(spec.name))(value, path);
  const checkValid = createCheck('invalid', path);
  const names = value.map((spec) => spec.name);
  checkValid(names.slice(0, 3).join() === FIELD_NAMES.slice(0, 3).join(), 'a mandatory field is missing');
  for (const optional of ['quality', 'cost']) {
    checkValid(
      names.includes(optional) === names.includes(`${optional}_samples`),
      `${optional} and ${optional}_samples must be used together`,
    );
  }
  for (const spec of value) {
    const unbounded = spec.name === 'latency' || spec.name === 'cost';
    checkValid(unbounded || spec.bound_units === spec.scale, `bound_units of ${spec.name} must equal its scale`);
    const isCount = spec.name.endsWith('samples');
    checkValid(spec.centre_units <= (isCount ? 0 : spec.bound_units), `centre_units of ${spec.name} is out of range`);
  }
}

const layoutLimits = { max_participants: f.uint(1, MILLION), word_bits: f.uint(4, 48) };

const catalogueLayout = f.map({
  keys: f.sorted(1, 65_536, layoutKey),
  fields: layoutFields,
  max_requests_per_router: f.uint(1, 2 ** 30),
  ...layoutLimits,
});

const signedField = (value, path) =>
  f.map({
    name: f.oneOf(...FIELD_NAMES, 'presence', 'latency_knot', 'cost_knot', 'speed_knot', ...COUNT_NAMES),
    ...fieldUnits,
    comparison_scale: f.optional(f.uint(2, 2 ** 44)),
    ...(['latency_knot', 'speed_knot'].includes(value?.name) && { successes_only: f.optional(f.oneOf(true)) }),
    ...(value?.name === 'presence' && { carries: f.optional(f.oneOf(true)) }),
    ...(value?.name === 'quality_samples' && {
      max_scores: f.optional(f.uint(1, MILLION - 1)),
      as_presence: f.optional(f.oneOf(true)),
    }),
  })(value, path);

// The fields need no further rules here, because they must equal those that the policy determines.
const signedLayoutFields = f.map({
  version: f.optional(f.oneOf(2)),
  keys: f.sorted(1, 65_536, layoutKey),
  input,
  fields: f.array(2, 58, signedField),
  pair_minimum: f.optional(pairMinimum),
  max_requests_per_pair: f.optional(f.uint(1, MILLION)),
  max_requests_per_router: f.uint(1, 2 ** 30),
  ...layoutLimits,
});

function signedLayout(value, path) {
  signedLayoutFields(value, path);
  const checkValid = createCheck('invalid', path);
  checkValid(!value.version || value.max_requests_per_pair !== undefined, 'version requires max_requests_per_pair');
  checkValid(
    value.max_requests_per_pair !== undefined || value.fields.every((spec) => !spec.max_scores),
    'max_scores requires max_requests_per_pair',
  );
  checkValid(!value.pair_minimum || value.version === 2, 'pair_minimum requires version 2');
  checkValid(
    value.version === 2 || value.fields.every(({ name }) => name !== 'speed_knot'),
    'speed requires version 2',
  );
  const hasPresence = value.fields.some(({ name }) => name === 'presence');
  checkValid(hasPresence === 'pair_minimum' in value, 'pair_minimum and the field presence require each other');
  checkAnnouncedCounts(value, path);
}

const vectorLayout = f.map({
  keys: f.array(0, 0),
  fields: f.array(0, 0),
  vector: f.map({
    length: f.uint(1, 100_000),
    bound_nanos: f.counter,
    bound_units: f.uint(1, 2 ** 44),
    max_examples: f.optional(f.uint(1, 10_000_000)),
  }),
  max_requests_per_router: f.uint(1, 1),
  ...layoutLimits,
});

const announcement = message(2 * MIB, {
  v: f.uint(1, 5),
  fleet: f.name,
  cluster: f.cluster,
  round: f.counter,
  start_ms: f.optional(f.time),
  carried: f.optional(carried),
  round_time_ms: f.time,
  send_from_ms: f.time,
  deadline_ms: f.time,
  coordinator: f.name,
  epoch: f.counter,
  epoch_hash: f.digest,
  policy_version: f.counter,
  roster_version: f.counter,
  suite: f.suite,
  layout: (value, path) => (value?.vector ? vectorLayout : value?.input ? signedLayout : catalogueLayout)(value, path),
  privacy: f.map({
    unit: f.unit,
    clip_norm: f.uint(1, 2 ** 47),
    noise_variance_numerator: f.uint(0, Number.MAX_SAFE_INTEGER),
    noise_variance_denominator: f.uint(1, 2 ** 16),
    assumed_colluders: f.uint(0, MILLION),
    delta_inverse: f.uint(2, Number.MAX_SAFE_INTEGER),
    sampling_ppm: f.optional(f.uint(10_000, MILLION)),
  }),
  groups: f.uint(1, 1024),
  combination: f.oneOf('sum', 'median', 'trimmed-mean'),
  min_participants_per_group: f.uint(1, MILLION),
  max_participants: f.uint(1, MILLION),
  verified_inputs: f.optional(f.map(scoredLimit)),
});

const header = message(4096, {
  v: f.version,
  fleet: f.name,
  cluster: f.cluster,
  round: f.counter,
  group: f.group,
  config_hash: f.digest,
  epoch_hash: f.digest,
  router: f.name,
  timestamp_ms: f.time,
  ciphertext_digest: f.digest,
  commitments_digest: f.digest,
  box_digests: f.array(1, 30, f.digest),
  proof: f.optional(f.map({ part_digests: f.array(3, 3, f.digest), share_digests: f.array(1, 30, f.digest) })),
});

const inRound = {
  v: f.version,
  fleet: f.name,
  cluster: f.cluster,
  round: f.counter,
  epoch_hash: f.digest,
  config_hash: f.digest,
};

const report = message(130 * KIB, {
  ...inRound,
  member: f.member,
  headers_root: f.digest,
  count: f.uint(0, MILLION),
  usable: f.bytes(0, 125_000),
  disputes: f.optional(
    f.array(1, 128, f.map({ index: f.uint(0, MILLION - 1), seeds: f.bytes(0, 8192) }), (entry) => entry.index),
  ),
});

const readyVote = f.map({
  ...inRound,
  kind: f.oneOf('ready'),
  groups: f.array(
    1,
    1024,
    f.map({ group: f.group, set_root: f.digest, size: f.uint(1, MILLION) }),
    (entry) => entry.group,
  ),
  reports_hash: f.digest,
});

const reason = f.oneOf('insufficient_participants', 'policy', 'no_valid_proposal', 'coordinator_restored');
const abortVote = f.map({ ...inRound, kind: f.oneOf('abort'), reason });

const vote = {
  limit: 128 * KIB,
  kind: (value, path) => (value?.kind === 'abort' ? abortVote : readyVote)(value, path),
};

const decision = message(128 * KIB + 8192, {
  body: f.bytes(0, 128 * KIB),
  votes: f.array(1, 30, f.map({ member: f.member, signature: f.signature, reason: f.optional(reason) })),
});

const answer = message(24 * MIB, {
  ...inRound,
  member: f.member,
  decision_hash: f.digest,
  hashes: f.array(0, 1024 * 256, f.map({ group: f.group, piece: f.piece, hash: f.digest })),
});

export const SHAPES = {
  signed,
  certificate,
  handOver,
  roster,
  policy,
  epoch,
  epochCertificate,
  announcement,
  header,
  report,
  vote,
  decision,
  answer,
};

export function parse(shape, bytes, what) {
  const { limit, kind } = SHAPES[shape];
  check(bytes.length <= limit, 'too_large', `${what}: expected at most ${limit} bytes, got ${bytes.length}`);
  const value = decodeCbor(bytes, what);
  kind(value, what);
  return value;
}

export const getDimension = ({ layout }) => layout.vector?.length ?? layout.keys.length * layout.fields.length;

// Parses a signed message. Returns its fields, and the envelope whose signature the caller must check.
export function parseSigned(shape, bytes, what) {
  const envelope = parse('signed', bytes, what);
  return [parse(shape, envelope.body, what), envelope];
}
