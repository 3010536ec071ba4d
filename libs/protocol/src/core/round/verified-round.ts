/**
 * Verifies an announcement against the fleet documents and the epoch, and derives the round parameters that all roles
 * share (docs/design/protocol.md, "Announcement").
 */
import { type RouterPad } from '@secagg/crypto/internal/pad/keystream';
import { suiteHasRoom, vectorCipher } from '@secagg/crypto/internal/suites/suite';
import { type KeystreamSum, type VectorCipher } from '@secagg/crypto/internal/suites/vector-cipher';
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import { type InputProofs } from '@secagg/crypto/internal/verified-inputs/proof-system';
import {
  type Bytes,
  type ClusterHash,
  type ClusterPolicy,
  type PartyId,
  type RoundConfig,
  type Signed,
} from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { layoutDimension, wordBitsFor } from '@secagg/schema/internal/layout/layout';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { checkGroups } from '../../stored-rounds/groups/check-groups';
import { ensure, openUnder, under } from '../checks/check';
import { type VerifiedEpoch } from '../epoch/verified-epoch';
import {
  allowsVersion,
  certificateOf,
  checkFleetCurrent,
  clusterPolicy,
  type FleetView,
  isRevokedSince,
  leastColluders,
} from '../fleet/fleet-view';
import { namedView, viewOfRound } from '../fleet/view-of-round';
import { checkInputTerms, createProofs } from '../verified-inputs/terms';
import { createPad } from '../wire/bindings';
import { sameBytes } from '../wire/documents';
import { checkPeriodTerms } from './periods';
import { checkClipNorm, createPolicyCheck, noiseStdDevUnits, withNoise, worstCaseRho } from './privacy';
import { allowsSampledRounds, checkSampling } from '../../stored-rounds/sampled-terms';
import { checkSignedLayout } from './signed-layout';

/** The round parameters that can be derived from an announcement and its epoch alone. */
export interface AnnouncedRound {
  readonly announcement: Signed;
  readonly config: RoundConfig;
  readonly configHash: Bytes;
  /** The key that identifies the round in each party's state. */
  readonly key: string;
  /** The details that identify the round in errors. */
  readonly at: { readonly round: number };
  readonly epoch: VerifiedEpoch;
  /** The number of words in a vector: model–task pairs times fields, or the declared length. */
  readonly dimension: number;
  /**
   * Returns the cipher that encrypts and adds the round's vectors. Throws `unsupported_suite` if the vectors exceed the
   * suite's capacity, which cannot happen for a valid announcement.
   */
  readonly cipher: () => VectorCipher<KeystreamSum>;
  /** Returns the proof system, or undefined if the round does not verify inputs. */
  readonly proofs: () => InputProofs | undefined;
  /** Returns the key derivation for a router's keystreams. */
  readonly pad: (router: PartyId) => RouterPad;
}

export interface VerifiedRound extends AnnouncedRound {
  /** The policy and roster that the round was announced under. */
  readonly view: FleetView;
  readonly policy: ClusterPolicy;
}

export const configHash = (body: Bytes): Bytes => {
  checkBytes('body', body);
  return domainHash('round-config', body);
};

/**
 * Verifies that an announcement is signed by the coordinator, names this epoch and complies with the fleet policy.
 * Validity is evaluated at the announced round time. The caller must compare that time with its own clock, using {@link
 * checkRoundTime}.
 * @throws SecaggError `policy`, `wrong_epoch`, `bad_signature` or an error from an underlying check.
 */
export function verifyAnnouncement(known: FleetView, epoch: VerifiedEpoch, announcement: Signed): VerifiedRound {
  const view = viewOfRound(known, roundConfigMessage.decode(announcement.body));
  const config = openAnnouncement(view, announcement);
  const at = { round: config.round };
  checkFleetCurrent(view, config.round_time_ms);
  const names = sameBytes(config.epoch_hash, epoch.hash) && config.epoch === epoch.body.epoch;
  ensure('round.epoch', names, 'wrong_epoch', 'the announcement names a different epoch', at);
  const isInEpoch = config.round_time_ms <= epoch.body.not_after_ms;
  ensure('epoch.lifetime', isInEpoch, 'wrong_epoch', 'the epoch has expired', at);
  const policy = clusterPolicy(view, config.cluster);
  checkPolicy(view, policy, config, epoch.body.not_after_ms);
  return deriveRound(view, epoch, announcement);
}

/**
 * Verifies only what an abort requires: the coordinator announced the round, in this epoch, and not in the future. The
 * policy is not checked, because an abort decrypts nothing and routers need one to recover their data from a round that
 * violates the policy. A revoked coordinator cannot request aborts, because it could use up its successor's round
 * numbers.
 * @throws SecaggError `bad_signature`, `wrong_epoch`, `policy` or `revoked`.
 */
export function roundToAbort(
  known: FleetView,
  epoch: VerifiedEpoch,
  announcement: Signed,
  nowMs: number,
): VerifiedRound {
  const claimed = roundConfigMessage.decode(announcement.body);
  const view = namedView(known, claimed) ?? known;
  const config = openAnnouncement(view, announcement);
  const { coordinator: party, round_time_ms } = config;
  const at = { round: config.round };
  const isCertified = !isRevokedSince(known, view, party);
  ensure('round.signed', isCertified, 'revoked', `the certificate of ${party} was revoked`, { party, ...at });
  const names = sameBytes(config.epoch_hash, epoch.hash);
  ensure('round.epoch', names, 'wrong_epoch', 'the announcement names a different epoch', at);
  const isPast = round_time_ms <= nowMs + known.policy.clock_tolerance_ms;
  ensure('round.times', isPast, 'policy', 'the round time is in the future', at);
  return deriveRound(known, epoch, announcement);
}

/**
 * Decodes an announcement after verifying that the coordinator it names has signed it.
 * @throws SecaggError `bad_signature`, or any error from {@link certificateOf}.
 */
export function openAnnouncement(view: FleetView, announcement: Signed): RoundConfig {
  const { coordinator, round_time_ms } = roundConfigMessage.decode(announcement.body);
  const { public_key } = certificateOf(view, coordinator, 'coordinator', round_time_ms);
  return openUnder('round.signed', roundConfigMessage, view.fleet, announcement, { key: public_key, id: coordinator });
}

/**
 * Derives the round parameters without verifying the announcement. Use only for an announcement that you created or
 * already verified.
 */
export function deriveRound(known: FleetView, epoch: VerifiedEpoch, announcement: Signed): VerifiedRound {
  const round = readAnnouncement(epoch, announcement);
  const view = namedView(known, round.config) ?? known;
  return { view, policy: clusterPolicy(view, round.config.cluster), ...round };
}

/**
 * Like {@link deriveRound}, but without fleet documents. The result is sufficient to build a contribution to a round
 * that was verified elsewhere.
 */
export function readAnnouncement(epoch: VerifiedEpoch, announcement: Signed): AnnouncedRound {
  const config = roundConfigMessage.decode(announcement.body);
  const hash = configHash(announcement.body);
  const dimension = layoutDimension(config.layout);
  let cipher: VectorCipher<KeystreamSum> | undefined;
  let proofs: InputProofs | undefined;
  const getProofs = () => (proofs ??= createProofs(config, epoch));
  return {
    announcement,
    config,
    configHash: hash,
    key: roundKey(config.cluster, config.round),
    at: { round: config.round },
    epoch,
    dimension,
    cipher: () => (cipher ??= getProofs()?.cipher ?? createCipher(config, hash, dimension)),
    proofs: getProofs,
    pad: createPad(config, hash),
  };
}

const createCipher = (config: RoundConfig, hash: Bytes, dimension: number): VectorCipher =>
  vectorCipher({
    suite: config.suite,
    dimension,
    bits: config.layout.word_bits,
    maxContributions: config.max_participants,
    epochHash: config.epoch_hash,
    configHash: hash,
  });

/** Throws `policy`, tagged with the name of the failed check, if a round violates the fleet policy. */
function checkPolicy(view: FleetView, policy: ClusterPolicy, config: RoundConfig, epochEndMs: number): void {
  const { privacy, layout, groups, min_participants_per_group: least, max_participants: most } = config;
  const { unit, assumed_colluders: colluders } = privacy;
  const rejectUnless = createPolicyCheck(config);
  rejectUnless('policy.protocol', allowsVersion(view, config.v), `protocol version ${config.v} is not allowed`);
  const isSampled = privacy.sampling_ppm !== undefined;
  rejectUnless('policy.protocol', !isSampled || allowsSampledRounds(view), 'sampled rounds require protocol version 2');
  rejectUnless('policy.protocol', config.fleet === view.fleet, 'belongs to a different fleet');
  rejectUnless('policy.protocol', view.policy.suites.includes(config.suite), `suite ${config.suite} is not allowed`);
  const inOrder =
    config.round_time_ms <= config.send_from_ms &&
    config.round_time_ms < config.deadline_ms &&
    config.send_from_ms < config.deadline_ms;
  rejectUnless('round.times', inOrder, 'the round time, send time and deadline are out of order');
  rejectUnless('round.times', config.deadline_ms <= epochEndMs, 'the deadline is after the end of the epoch');
  const isDelta = privacy.delta_inverse >= policy.min_delta_inverse;
  rejectUnless('policy.delta', isDelta, 'delta is larger than the policy allows');
  rejectUnless('policy.privacy_unit', policy.privacy_units.includes(unit), `privacy unit ${unit} is not allowed`);
  const areEnough = least >= policy.min_participants_per_group;
  rejectUnless(
    'policy.min_participants',
    areEnough,
    'the minimum number of routers is smaller than the policy requires',
  );
  checkGroups(policy, config);
  const required = policy.min_assumed_colluders;
  const few = `the policy requires at least ${required} assumed colluders, got ${colluders}`;
  rejectUnless('policy.colluders', colluders >= required, few);
  rejectUnless('policy.colluders', colluders < least, 'the assumed colluders leave no honest router');
  const isSame = most === layout.max_participants;
  rejectUnless('policy.capacity', isSame, 'the layout and the round disagree on the maximum number of participants');
  rejectUnless(
    'policy.capacity',
    most >= groups * least,
    'the participant limit is too low to reach the minimum number of routers',
  );
  const noise = noiseStdDevUnits(most, {
    numerator: privacy.noise_variance_numerator,
    denominator: privacy.noise_variance_denominator,
  });
  const wide = layout.word_bits >= wordBitsFor({ noiseStdDevUnits: noise, ...layout });
  rejectUnless('policy.word_width', wide, 'the word size is too small for the noise, so sums could wrap around');
  const dimension = layoutDimension(layout);
  const fitsSuite = suiteHasRoom(config.suite, dimension, layout.word_bits, most);
  rejectUnless(
    'policy.word_width',
    fitsSuite,
    `suite ${config.suite} does not support this word size or number of participants`,
  );
  checkSignedLayout(policy, config);
  checkPeriodTerms(view, policy, config);
  checkClipNorm(config);
  checkSampling(policy, config);
  checkInputTerms(policy, config);
  if (!withNoise(config)) {
    rejectUnless('policy.noise', policy.unsafe_no_noise, 'it has no noise, which the policy does not allow');
    return;
  }
  const corrupt = leastColluders(view.policy.committee, policy);
  const members = `its routers may include ${corrupt} corrupt committee members`;
  rejectUnless('policy.colluders', colluders >= corrupt, `it assumes ${colluders} colluders, but ${members}`);
  const rho = under('policy.noise_floor', () => worstCaseRho(config));
  const isCheap = rho <= policy.max_round_rho_units / 2 ** 40;
  rejectUnless('policy.noise_floor', isCheap, "the noise is below the policy's noise floor");
}

/**
 * Throws `policy` if the announced round time differs from this party's clock by more than the policy's clock
 * tolerance.
 */
export function checkRoundTime(view: FleetView, round: VerifiedRound, nowMs: number): void {
  const { round: number, round_time_ms, deadline_ms } = round.config;
  const toleranceMs = view.policy.clock_tolerance_ms;
  const ageMs = nowMs - round_time_ms;
  const seconds = (ms: number): string => `${Math.ceil(Math.abs(ms) / 1000)} s`;
  // If the round is still collecting by this clock, the likely cause is a late start and not a wrong clock.
  const isLateStart = ageMs > 0 && nowMs <= deadline_ms;
  const problem = isLateStart
    ? `too late to join round ${number}: it was announced ${seconds(ageMs)} ago, and a node can join only in the ` +
      `first ${seconds(toleranceMs)}; a node that has just started or reconnected joins the next round`
    : `the announced round time is too far from this clock: ${seconds(ageMs)} ${ageMs > 0 ? 'behind' : 'ahead'} ` +
      `(limit: ${seconds(toleranceMs)}); synchronise the clocks of this machine and the coordinator`;
  ensure('round.times', Math.abs(ageMs) <= toleranceMs, 'policy', problem, { ...round.at, isLateStart });
}

/**
 * Returns a router's group, an integer in [0, groups). The group is derived from a hash, so no party can choose it
 * (docs/design/protocol.md, "Announcement").
 */
export function groupOf(
  config: Pick<RoundConfig, 'cluster' | 'round' | 'groups' | 'epoch_hash'>,
  router: PartyId,
): number {
  if (config.groups === 1) return 0;
  const digest = domainHash('group', config.epoch_hash, config.cluster, config.round, router);
  // Reducing 48 bits modulo at most 1024 groups has a bias below 2^-38.
  return Buffer.from(digest).readUIntBE(0, 6) % config.groups;
}

/** Parses a {@link roundKey}. Cluster hashes never contain a slash. */
export function ofRoundKey(key: string): { cluster: string; round: number } {
  const slash = key.lastIndexOf('/');
  return { cluster: key.slice(0, slash), round: Number(key.slice(slash + 1)) };
}

export const roundKey = (cluster: ClusterHash | string, round: number): string => `${cluster}/${round}`;

/** Returns the fields that bind a statement to this round. */
export const roundBinding = ({ config, configHash }: VerifiedRound) => ({
  v: 1 as const,
  fleet: config.fleet,
  cluster: config.cluster,
  round: config.round,
  epoch_hash: config.epoch_hash,
  config_hash: configHash,
});

type RoundFields<T extends keyof VerifiedRound> = Pick<VerifiedRound, T>;

/** The round parameters that determine the set, along with the headers and reports. */
export interface SetRules {
  readonly config: VerifiedRound['config'];
  readonly epoch: Pick<VerifiedRound['epoch'], 'usableThreshold'>;
}

/** Returns whether this many "usable" reports are enough to include a contribution in the set. */
export const isUsable = ({ epoch }: Pick<SetRules, 'epoch'>, reports: number): boolean =>
  reports >= epoch.usableThreshold;

/** Returns whether a group with this many contributions may be opened. */
export const reachesMinimum = ({ config }: RoundFields<'config'>, size: number): boolean =>
  size >= config.min_participants_per_group;

/** Returns whether this many groups are enough to open the round, which requires more than half of them. */
export const areEnoughGroups = ({ config }: RoundFields<'config'>, groups: number): boolean =>
  groups >= Math.floor(config.groups / 2) + 1;

/**
 * Returns how many holders must sign the same hash for a piece. This is t, because at most t-1 members are malicious.
 */
export const agreement = ({ epoch }: RoundFields<'epoch'>): number => epoch.threshold;
