/** Runs one round, from submitting observations to checking the result, while processes may crash at any time. */
import {
  type FederatedRewardSignal,
  type FieldSpec,
  type OpenRound,
  type RoundStatus,
  signalFromObservations,
  signalKey,
} from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type RoundOverrides } from '@secagg/schema/internal/messages/operator';
import { type PublishedResult } from '@secagg/protocol';
import { listEligibleRouters } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { sealingSuite } from '@secagg/crypto';
import { computePairSignal } from '@secagg/fixtures/recommended';
import { hasMissedPeriod, isDatedBefore, type Period } from './periods';
import { submit, verifyOpenRound } from './inject';
import { attributeCarried } from './carried';
import { checkOpenings, listOpenRequests } from './openings';
import { awaitSettled, postBatches } from './post';
import { type StartedRound, startRound } from './operator';
import { readRound } from './read-round';
import {
  acceptsSignals,
  DURATION_MS,
  type FleetKind,
  fleetTerms,
  getSlotKey,
  isCount,
  isRecommended,
  LATENCY_BOUND_S,
  SHARED_PAIR,
} from './terms';
import { type FinishedRound, retryUntil, subject, type Fixture } from './fixture';
import { random } from '@secagg/test-support/random';
import { type Backlog, type Batch } from './backlog';

export type RoundKind = 'ordinary' | 'abort' | 'transfer' | 'observe' | 'signal' | 'undecided' | 'drain' | 'attack';

const ROUND_LIMIT_MS = 150_000;
const MAX_DRAIN_ROUNDS = 8;
/** Makes missed slots rare on a busy machine. The round still closes as soon as it is full. */
export const SLOW_ROUND: RoundOverrides = { send_delay_ms: 4000, duration_ms: 15_000 };

/** Returns overrides that make a round abort, because they require the saboteur, which sends nothing. */
function requireEveryRouter({ fleet }: Fixture, durationMs: number): RoundOverrides {
  const routers = listEligibleRouters(fleet.view, { members: [] }).length;
  return { min_participants_per_group: routers, max_participants: routers, duration_ms: durationMs };
}

/** The coordinator announces a round with a period only if enough routers poll, so the saboteur polls first. */
async function requireSaboteur(fixture: Fixture): Promise<RoundOverrides> {
  const { fleet, saboteurClient } = fixture;
  await saboteurClient.openRound(fleet.cluster, { after: 0, router: fleet.saboteur.id, waitMs: 0 });
  return requireEveryRouter(fixture, DURATION_MS);
}

const getOverrides = (fixture: Fixture, kind: RoundKind): Parameters<typeof startRound>[1] => {
  const { fleet } = fixture;
  const { leastParticipants } = fleetTerms(fleet.kind);
  const all = fleet.routers.length;
  switch (kind) {
    case 'abort':
      if (isRecommended(fleet.kind)) return () => requireSaboteur(fixture);
      return requireEveryRouter(fixture, DURATION_MS);
    case 'transfer':
    case 'attack':
      return { max_participants: all + 1 };
    case 'observe':
      // Periods raise the minimum again. The slowest node then finds the round full, and misses its period.
      return { min_participants_per_group: leastParticipants, max_participants: all - 1 };
    default:
      return undefined;
  }
};

/**
 * Runs a round and checks its result. Throws if the round does not finish in time.
 * @param during runs while the round is in progress
 * @param overrides replaces the overrides that belong to `kind`
 */
export async function runRound(
  fixture: Fixture,
  kind: RoundKind,
  during?: (started: StartedRound) => Promise<void>,
  overrides?: RoundOverrides,
): Promise<void> {
  const { fleet, backlog, rounds, fail } = fixture;
  const late = await awaitSettled(fixture);
  if (kind !== 'drain') await postBatches(fixture, kind === 'signal');
  const due = backlog.waiting();
  for (const batch of due) if (late.has(batch.router)) batch.mayBeHeld = true;
  const started = await startRound(fixture, overrides ?? getOverrides(fixture, kind));
  const { round } = started;
  if (kind === 'transfer' && started.open) await sabotage(fixture, started.open);
  if (kind === 'undecided') await starve(fixture, round);
  await during?.(started);
  const status = await untilFinal(fixture, round);
  const finished = await readRound(fixture, status, started.config ?? fixture.witness.configs.get(round));
  rounds.set(round, finished);
  if (finished.result && finished.config) {
    const { result, presence, config } = finished;
    const published = { ...result, presence };
    for (const batch of due) if (awaitsSignalRound(fixture, batch, finished)) batch.mayBeHeld = true;
    const routers = listEligibleRouters(fleet.view, { members: [] }).length;
    const { batches: carried, problems: inSpans } = attributeCarried(backlog, config, result.participants, routers);
    const period = { ...config, carriedSlots: carried.slots };
    const { included, problems } = attribute(fleet.kind, backlog, fleet.routers, round, published, due, period);
    const observations = listOpenRequests(included, carried).filter(
      ({ model, task }) => !presence || signalKey(model, task) in result.signal.reward_signals,
    );
    const header = { aggregation_round: round, cluster_hash: fleet.cluster, timestamp: result.signal.timestamp };
    const truth = (acceptsSignals(fleet.kind) ? signalFromObservations : computePairSignal)(observations, header);
    const inOpenings = checkOpenings(fleet.kind, published, included, carried);
    for (const problem of [...inSpans, ...problems, ...inOpenings, ...differences(result, truth, config.layout.fields)])
      fail(`round ${round}: ${problem}`);
  }
  if (finished.outcome === 'undecided')
    for (const batch of due) if (batch.isSignal || !hasSignal(due, batch)) batch.undecidedIn.push(round);
  // A node may have reserved the batch for this round, and will hold it back until it has settled the round.
  for (const batch of due) if (batch.publishedIn === undefined && !batch.isExpired) batch.mayBeHeld = true;
}

/**
 * Runs fault-free rounds until every acknowledged observation is published.
 * @param laterOverrides applies to every round after the first
 */
export async function drainBacklog(fixture: Fixture, laterOverrides?: RoundOverrides): Promise<void> {
  for (let left = MAX_DRAIN_ROUNDS; left > 0 && fixture.problems.length === 0; left--)
    if (fixture.backlog.waiting().length > 0)
      await runRound(fixture, 'drain', undefined, left < MAX_DRAIN_ROUNDS ? laterOverrides : undefined);
}

const FINAL: readonly string[] = ['published', 'aborted', 'undecided'];

const untilFinal = ({ coordinator, fleet, subjects }: Fixture, round: number): Promise<RoundStatus> =>
  retryUntil(`round ${round} to finish`, ROUND_LIMIT_MS, async () => {
    const status = await coordinator.roundStatus(fleet.cluster, round, { waitMs: 2000 });
    return status && FINAL.includes(status.phase) ? status : undefined;
  }).catch((error: unknown) => {
    const last = subjects.get('coordinator')?.readLogTail() ?? '';
    throw new Error(`${error instanceof Error ? error.message : String(error)}\n${last}`);
  });

/** Takes down enough members to prevent a decision, until the coordinator gives up on the round. */
async function starve(fixture: Fixture, round: number): Promise<void> {
  const away = fixture.fleet.members.slice(0, 2);
  fixture.starved.add(round);
  await Promise.all(away.map((id) => subject(fixture, id).kill()));
  try {
    await untilFinal(fixture, round);
  } finally {
    await Promise.all(away.map((id) => subject(fixture, id).start()));
  }
}

/** A deviation of more standard errors than this is a bug. The chance of it occurring randomly is below 10^-14. */
const MAX_STANDARD_ERRORS = 8;
/** Maximum rounding error of a mean when the same numbers are added in a different order. */
const ROUNDING = 1e-9;

const fieldByMeasure = { success_rate: 'successes', avg_latency: 'latency' } as const;

/**
 * Lists the means that differ from the truth by more than the field's resolution plus eight standard errors. Counts are
 * checked separately, by `attribute`.
 */
export function differences(
  { signal, details, withheld }: PublishedResult,
  truth: FederatedRewardSignal,
  fields: readonly FieldSpec[],
): string[] {
  // Without noise, the maximum error of a mean is half a unit of its field.
  const resolution = Object.fromEntries(fields.map(({ name, scale }) => [name, 0.5 / scale]));
  const hasKnots = 'latency_knot' in resolution;
  // A histogram's unit is a fraction of the distance between two knots, which is at most half of the largest latency.
  if (hasKnots) resolution.latency = (resolution.latency_knot * LATENCY_BOUND_S) / 2;
  const problems: string[] = [];
  for (const [key, exact] of Object.entries(truth.reward_signals)) {
    for (const measure of ['success_rate', 'avg_latency'] as const) {
      if (hasKnots && measure === 'avg_latency') {
        const isWithheld = withheld.some((entry) => entry.key === key && entry.measure === measure);
        // Noise can hide every knot of a batch. Otherwise, only a batch without successes has no latency.
        if (isWithheld && (signal.noise_scale || exact.success_rate === 0)) continue;
      }
      const standardError = details[key]?.standard_errors[measure] ?? 0;
      // Compare the unclamped value, because noisy values are clamped to their range before publication.
      const value = standardError > 0 ? details[key]?.unclamped[measure] : signal.reward_signals[key]?.[measure];
      const allowed = resolution[fieldByMeasure[measure]] + ROUNDING + MAX_STANDARD_ERRORS * standardError;
      if (value === undefined || Math.abs(value - exact[measure]) > allowed)
        problems.push(`${key} ${measure}: expected ${exact[measure]}, got ${value}`);
    }
  }
  return problems;
}

/** The member that is the first assignee of the most pieces. */
const VICTIM = 0;

/**
 * Submits a zero vector as the saboteur, with a box that one member cannot decrypt, so that the other members have to
 * transfer the seeds. Does nothing if the round has already closed.
 */
async function sabotage(fixture: Fixture, open: OpenRound): Promise<void> {
  const round = await verifyOpenRound(fixture, open);
  if (!round) return;
  const { body: epoch } = round.epoch;
  // Seal the victim's box to a throwaway key. The contribution still passes every public check.
  const { publicKey } = sealingSuite(epoch.sealing_suite).generateKeyPair(random);
  const members = epoch.members.map((member, index) => (index === VICTIM ? { ...member, kem_key: publicKey } : member));
  const altered = { ...round, epoch: { ...round.epoch, body: { ...epoch, members } } };
  const vector = new Float64Array(round.dimension);
  await submit(fixture, round, buildContribution(altered, fixture.fleet.saboteur, vector, random, Date.now()).bytes);
}

/** The batches that a published round contains, inferred from its result, and any inconsistencies found. */
interface Attribution {
  readonly included: readonly Batch[];
  readonly problems: readonly string[];
}

/**
 * Determines which batches a round contains, and records them as published. Also records those that it has expired.
 * @param due the batches that were acknowledged before the round was announced
 */
export function attribute(
  kind: FleetKind,
  backlog: Backlog,
  routers: readonly string[],
  round: number,
  result: PublishedResult & Pick<FinishedRound, 'presence'>,
  due: readonly Batch[],
  period?: Period & { readonly carriedSlots?: readonly Batch[] },
): Attribution {
  const included: Batch[] = [];
  const problems: string[] = [];
  const countRequests = (key: string): number =>
    (result.presence ? result.presence[key] : result.signal.reward_signals[key]?.total_samples) ?? 0;
  for (const router of routers) {
    // A node counts a batch as `general` if the policy no longer lists its task.
    const unattributed = countRequests(signalKey(router, GENERAL_TASK));
    const isShared = result.presence !== undefined && router === SHARED_PAIR.model;
    if (!isShared && !isCount(kind, unattributed, 0))
      problems.push(`round ${round} contains ${unattributed} observations of ${router} that belong to no slot`);
    for (let slot = 0; slot < backlog.slots; slot++) {
      const { model, task } = getSlotKey(router, slot);
      const count = countRequests(signalKey(model, task));
      const carried = period?.carriedSlots?.find((earlier) => earlier.router === router && earlier.slot === slot);
      if (carried && !isCount(kind, count, carried.size))
        problems.push(`round ${round} carries ${count} observations of batch ${carried.id}, expected ${carried.size}`);
      if (carried || isCount(kind, count, 0)) continue;
      const batch = backlog.waitingIn(router, slot);
      const size = batch?.size ?? 0;
      if (!batch)
        problems.push(
          `round ${round} contains ${count} observations of ${router} in slot ${slot} ` +
            'that were already published or abandoned',
        );
      else if (!isCount(kind, count, size))
        problems.push(`round ${round} contains ${count} observations of batch ${batch.id}, expected ${size} or none`);
      else if (!result.participants.includes(router))
        problems.push(`batch ${batch.id} is in round ${round}, in which ${router} did not take part`);
      else if (isDatedBefore(batch, period?.start_ms))
        problems.push(`batch ${batch.id} is in round ${round}, but was acknowledged before its period`);
      else included.push(batch);
    }
  }
  for (const batch of included) batch.publishedIn = round;
  const omitted = due.filter((batch) => batch.publishedIn === undefined && result.participants.includes(batch.router));
  for (const batch of omitted) batch.isExpired = period !== undefined && hasMissedPeriod(batch, period);
  const missing = omitted.filter((batch) => !batch.isExpired && !batch.mayBeHeld && !hasSignal(included, batch));
  for (const batch of missing)
    problems.push(
      `batch ${batch.id} was acknowledged before round ${round} but is missing, ` +
        `although ${batch.router} took part`,
    );
  return { included, problems };
}

/** Returns whether a node that has contributed signals sees new pairs. Such a round uses signals, even if none waits. */
function awaitsSignalRound({ backlog, rounds }: Fixture, { router }: Batch, { config }: FinishedRound): boolean {
  const signals = backlog.batches.filter((batch) => batch.isSignal && batch.router === router);
  if (!signals.some(({ publishedIn }) => publishedIn !== undefined)) return false;
  const previous = [...rounds.values()].filter(({ participants }) => participants.includes(router)).at(-2);
  return previous?.config?.layout.keys.join() !== config?.layout.keys.join();
}

/** An uploaded signal is contributed on its own, so the node's observations wait for the next round. */
const hasSignal = (batches: readonly Batch[], batch: Batch): boolean =>
  batches.some(({ isSignal, router }) => isSignal && router === batch.router);
