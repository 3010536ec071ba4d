/**
 * Maintains a summary of a cluster's past rounds, which the scheduler uses to decide whether to defer the next round
 * (docs/reference/rounds.md). The summary is derived from events and outlives the rounds, which are evicted from
 * memory soon after they finish.
 */
import { WordSum } from '@secagg/crypto/internal/pad/words';
import { DEFAULT_WITHHOLD_BELOW } from '@secagg/schema/internal/layout/decode';
import { carriesTotals } from '@secagg/schema/internal/layout/fields';
import { implausibility } from '../../accountability/plausibility';
import { listRouters } from '../round/periods';
import { chargeEndMs, noiseVariance, withNoise } from '../round/privacy';
import { advanceSchedule } from '../round/span-schedule';
import { addSampledRound } from '../../stored-rounds/sampled-ledger';
import { summariseTraffic } from './pair-traffic';
import { type CoordinatorState, type Fruitless, type PastRounds, type RoundState } from './state';

/** Limits the list of pending vector rounds, because an undecided round may never leave it. */
const MAX_PENDING = 64;
const MAX_ABSENT_IDS = 20;

export const pastRounds = ({ pastRounds: all }: CoordinatorState, cluster: string): PastRounds =>
  all.get(cluster) ?? { announced: 0, announcedAtMs: 0, ended: 0, fruitless: 0 };

/**
 * Records an announcement. Each round counts only once, because events may be replayed on top of a snapshot that
 * already includes them.
 */
export function noteAnnounced(
  state: CoordinatorState,
  { verified: { config, epoch } }: Pick<RoundState, 'verified'>,
): void {
  const before = pastRounds(state, config.cluster);
  if (config.round <= before.announced) return;
  const { round: announced, round_time_ms: announcedAtMs } = config;
  const first = before.announced === 0 ? { firstAtMs: announcedAtMs, awaitsFirstResult: true as const } : {};
  const sampled = addSampledRound(before.sampled, config, chargeEndMs(epoch.body));
  const { vectors = { published: 0, pending: [], endedAtMs: 0 } } = before;
  const pending = [...vectors.pending, announced].slice(-MAX_PENDING);
  state.pastRounds.set(config.cluster, {
    ...before,
    ...first,
    ...(sampled && { sampled }),
    ...(config.layout.vector && { vectors: { ...vectors, pending } }),
    announced,
    announcedAtMs,
  });
}

/** Records a published or aborted vector round exactly once, even if rounds finish out of order or are replayed. */
export function noteVectorOutcome(
  state: CoordinatorState,
  round: RoundState,
  endedAtMs = round.decidedAtMs ?? 0,
): void {
  if (round.phase !== 'published' && round.phase !== 'aborted') return;
  const { cluster, round: number } = round.verified.config;
  const before = pastRounds(state, cluster);
  if (!before.vectors?.pending.includes(number)) return;
  const published = before.vectors.published + (round.phase === 'published' ? 1 : 0);
  const pending = before.vectors.pending.filter((other) => other !== number);
  state.pastRounds.set(cluster, { ...before, vectors: { published, pending, endedAtMs } });
}

/** Updates the summary if the round has finished. Call it after applying each round event. */
export function noteOutcome(state: CoordinatorState, round: RoundState): void {
  const { cluster, round: number } = round.verified.config;
  noteExact(state, round);
  notePeriod(state, round);
  noteTraffic(state, round);
  noteSpans(state, round);
  const before = pastRounds(state, cluster);
  if (number < before.ended || !isFinished(round)) return;
  const why = getFruitlessReason(round);
  // A round that was given up as undecided may still be decided later and produce a usable result.
  if (number === before.ended && (why !== undefined || before.why === undefined)) return;
  const { why: _, participants: _earlier, aborted: _aborted, awaitsFirstResult, ...others } = before;
  const outcome = why === undefined ? { fruitless: 0 } : { fruitless: before.fruitless + 1, why, awaitsFirstResult };
  state.pastRounds.set(cluster, {
    ...others,
    ended: number,
    ...outcome,
    ...countParticipants(round),
    ...describeAbort(round, before),
  });
}

const countParticipants = ({ phase, proposal }: RoundState): Pick<PastRounds, 'participants'> =>
  phase === 'published' && proposal
    ? { participants: proposal.set.groups.reduce((sum, { members }) => sum + members.length, 0) }
    : {};

function describeAbort(round: RoundState, before: PastRounds): Pick<PastRounds, 'aborted'> {
  if (round.phase !== 'aborted') return {};
  const { min_participants_per_group: minimum, groups, deadline_ms: deadlineMs } = round.verified.config;
  // The members may have found some of the accepted contributions unusable.
  const limit = round.abortReason === 'insufficient_participants' ? minimum * groups - 1 : Infinity;
  const contributions = Math.min(round.headers.length, limit);
  const followsFailure = before.why === 'no_decision';
  return { aborted: { atMs: round.decidedAtMs ?? deadlineMs, contributions, followsFailure, ...listAbsent(round) } };
}

/** Lists the routers that sent nothing to a round that had too few contributions. */
export function listAbsent({
  abortReason,
  headers,
  verified,
}: RoundState): Pick<NonNullable<PastRounds['aborted']>, 'absent'> {
  if (abortReason !== 'insufficient_participants') return {};
  const present = new Set<string>(headers.map(({ header }) => header.router));
  const ids = listRouters(verified.view, verified.policy).filter((id) => !present.has(id));
  return ids.length > 0 ? { absent: { count: ids.length, ids: ids.sort().slice(0, MAX_ABSENT_IDS) } } : {};
}

function notePeriod(state: CoordinatorState, round: RoundState): void {
  const { cluster, start_ms: startMs, round_time_ms: endMs } = round.verified.config;
  const before = pastRounds(state, cluster);
  const { participants } = countParticipants(round);
  if (startMs !== undefined && participants !== undefined && endMs > (before.period?.endMs ?? 0))
    state.pastRounds.set(cluster, { ...before, period: { endMs, participants } });
}

function addGroups({ verified: { config, dimension } }: RoundState, groups: RoundState['result'] = []): Float64Array {
  const sum = new WordSum(dimension, config.layout.word_bits);
  for (const { words } of groups) sum.addPacked(words);
  return sum.toSigned();
}

function noteSpans(state: CoordinatorState, round: RoundState): void {
  const { config } = round.verified;
  const { spans: earlier, ...others } = pastRounds(state, config.cluster);
  const { participants } = countParticipants(round);
  if (participants === undefined || !round.result || (!earlier && !carriesTotals(config.layout.fields))) return;
  if (earlier?.rounds.some((entry) => entry.round === config.round)) return;
  const later = earlier?.rounds.filter((entry) => entry.round > config.round) ?? [];
  // A round that is published late makes its routers delete values of all the rounds before it.
  const spans =
    earlier && later.length > 0
      ? { ...earlier, rounds: later }
      : advanceSchedule(earlier, config, participants, addGroups(round, round.result));
  state.pastRounds.set(config.cluster, { ...others, ...(spans && { spans }) });
}

function noteTraffic(state: CoordinatorState, round: RoundState): void {
  const { config } = round.verified;
  const { traffic: earlier, ...others } = pastRounds(state, config.cluster);
  const { participants } = countParticipants(round);
  if (participants === undefined || !round.result || config.round_time_ms <= (earlier?.endMs ?? 0)) return;
  if (!earlier && !config.layout.pair_minimum) return;
  const [sums, counts] = [round.result, round.presence?.parts.sums ?? []].map((groups) => addGroups(round, groups));
  const traffic = summariseTraffic(earlier, config, participants, sums, counts);
  state.pastRounds.set(config.cluster, { ...others, ...(traffic && { traffic }) });
}

function noteExact(state: CoordinatorState, { phase, verified: { config } }: RoundState): void {
  const { cluster, round, round_time_ms: atMs } = config;
  const before = pastRounds(state, cluster);
  if (phase === 'published' && !withNoise(config) && round > (before.exact?.round ?? 0))
    state.pastRounds.set(cluster, { ...before, exact: { round, atMs } });
}

/**
 * A round that a restore has interrupted is ignored, because it predicts nothing about the next round. It ends as
 * undecided if the committee had already opened it.
 */
const isFinished = ({ phase, abortReason }: RoundState): boolean =>
  phase === 'published' || ((phase === 'undecided' || phase === 'aborted') && abortReason !== 'coordinator_restored');

function getFruitlessReason(round: RoundState): Fruitless | undefined {
  if (round.phase === 'published') return isAllWithheld(round) ? 'all_withheld' : undefined;
  return round.phase === 'aborted' && round.abortReason === 'insufficient_participants'
    ? 'too_few_routers'
    : 'no_decision';
}

/**
 * Returns whether every request count, summed over all groups, is too small relative to the noise to be published.
 * Implausible groups are skipped for robust combinations, which publish without them.
 */
function isAllWithheld({ verified: { config, dimension }, result = [], proposal }: RoundState): boolean {
  const { keys, fields, word_bits, vector } = config.layout;
  if (vector) return false;
  const samples = fields.findIndex(({ name }) => name === 'samples');
  const counts = new Float64Array(keys.length);
  const isRobust = config.combination !== 'sum';
  const sizes = new Map(proposal?.set.groups.map(({ group, members }) => [group, members.length]));
  let routers = 0;
  for (const { group, words } of result) {
    const size = sizes.get(group) ?? 0;
    const sum = new WordSum(dimension, word_bits);
    sum.addPacked(words);
    const values = sum.toSigned();
    if (isRobust && implausibility(config, { group, size, values })) continue;
    routers += size;
    for (let k = 0; k < keys.length; k++) counts[k] += values[k * fields.length + samples];
  }
  const threshold = DEFAULT_WITHHOLD_BELOW * Math.sqrt(noiseVariance(config, routers));
  const { scale } = fields[samples];
  return counts.every((count) => Math.round(count / scale) < 1 || count < threshold);
}
