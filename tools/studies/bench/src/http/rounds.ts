/** Drives the rounds of a basic fleet through the coordinator's HTTP API. This process acts as the routers. */
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { type BenchFleet } from '../fleet';
import { type MeasureLiveMemory } from '../memory';
import { prepareContributions, type Prepared } from './contributions';
import { Sender } from './sender';

interface RoundOptions {
  /** The coordinators that receive the contributions. Defaults to the first coordinator. */
  readonly through?: readonly ServiceProcess[];
  /** Processes that are suspended while contributions are timed. */
  readonly idle?: readonly ServiceProcess[];
  /** Returns the CPU time of each monitored party, in seconds. */
  readonly cpuSeconds?: () => readonly number[];
  readonly measureLiveMemory?: MeasureLiveMemory;
}

export interface HttpRound {
  /** Acknowledged contributions per second, after warm-up. */
  readonly ingestPerSecond: number;
  /** CPU time per contribution for each party, in the order of `cpuSeconds`. */
  readonly cpuMs: readonly number[];
  /** The size of one contribution. */
  readonly bytes: number;
  /** Time from sending the last contribution, which closes the round, until the result is seen to be published. */
  readonly closeToResultSeconds: number;
  /**
   * The coordinator's memory before the round closes or after publication, whichever is larger. It is 0 without
   * `measureLiveMemory`.
   */
  readonly neededMemoryMb: number;
}

const warmCoordinators = new WeakSet<ServiceProcess>();

/** Announces a round that closes after `n` contributions, even if other rounds are open. */
export function announceRound(fleet: BenchFleet, n: number): ReturnType<BenchFleet['startRound']> {
  const overrides = { max_participants: n, min_participants_per_group: Math.floor(n / 2) };
  return fleet.startRound({ force: true, overrides });
}

/** Announces a round and builds the contributions of the first `count` routers. */
export async function prepareRound(
  fleet: BenchFleet,
  n: number,
  count = n,
): Promise<Prepared & { readonly round: number }> {
  const open = await announceRound(fleet, n);
  return { round: open.round, ...prepareContributions(fleet.view, open, fleet.routers.slice(0, count)) };
}

/**
 * Runs a complete round with the first `n` routers.
 * @throws Error if the published sum differs from their vectors plus noise
 */
export async function runHttpRound(fleet: BenchFleet, n: number, options: RoundOptions = {}): Promise<HttpRound> {
  const { through = [fleet.coordinator], idle = [], cpuSeconds = () => [], measureLiveMemory } = options;
  const { round, ...prepared } = await prepareRound(fleet, n);
  const path = `/v1/clusters/${fleet.cluster}/rounds/${round}/contributions`;
  const sender = await Sender.to(await Promise.all(through.map(({ url }) => url)), path);
  try {
    // The last contribution closes the round, so it is sent after the timed section.
    const open = prepared.bodies.slice(0, -1);
    const timed = through.every((service) => warmCoordinators.has(service)) ? open : await sender.warmUp(open);
    for (const service of through) warmCoordinators.add(service);

    for (const service of idle) service.signal('SIGSTOP');
    const before = cpuSeconds();
    const startedMs = performance.now();
    await sender.post(timed);
    const seconds = (performance.now() - startedMs) / 1000;
    const after = cpuSeconds();
    for (const service of idle) service.signal('SIGCONT');
    const openMemoryMb = (await measureLiveMemory?.()) ?? 0;

    const closingMs = performance.now();
    await sender.post(prepared.bodies.slice(-1));
    await fleet.untilPublished(round);
    const closeToResultSeconds = (performance.now() - closingMs) / 1000;
    await checkSum(fleet, round, prepared, n);
    const publishedMemoryMb = (await measureLiveMemory?.()) ?? 0;
    return {
      ingestPerSecond: timed.length / seconds,
      cpuMs: after.map((spent, i) => (1000 * (spent - before[i])) / timed.length),
      bytes: prepared.bodies[0].length,
      closeToResultSeconds,
      neededMemoryMb: Math.max(openMemoryMb, publishedMemoryMb),
    };
  } finally {
    sender.close();
  }
}

/** Throws unless the round published the sum of the `n` contributions that were sent. */
export async function checkSum(
  fleet: BenchFleet,
  round: number,
  { sum }: Pick<Prepared, 'sum'>,
  n: number,
): Promise<void> {
  const audited = await fleet.audit(round);
  if (audited.kind !== 'opened' || audited.sums.length !== 1 || audited.sums[0].size !== n)
    throw new Error(`expected the round to open a single sum of ${n} contributions`);
  const { values } = audited.sums[0];
  if (sum.some((value, i) => value !== values[i]))
    throw new Error('the published sum is not the sum of the vectors and noise that were sent');
}
