/**
 * Load-tests one coordinator process with real, prebuilt contributions. The phases are:
 * - steady: `routers` contributions arrive within `seconds`. All must be accepted, and the sum must be correct.
 * - peak: measures the maximum rate of receipts over a fixed number of connections.
 * - overload: contributions arrive at `factor` times the steady rate, for a minute by default. Memory should stay
 *   bounded and throughput should stay near the peak.
 * - floor: sends bodies of the same size to an empty handler, and inserts them durably without the protocol.
 *
 * The committee is suspended during timed sections, because its seven members would run on other machines.
 */
import { closeSync, openSync, readSync, writeSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { outputFile, toolCommand, wholeNumber } from '@secagg/sandbox/command-line';
import { formatCounts, writeJson } from '@secagg/sandbox/report';
import { forEachConcurrently } from '@secagg/test-support/wait';
import { machine, machineLine, quantile } from '@secagg/testbed/measure';
import { shuffle } from '@secagg/test-support/random';
import { CoordinatorClient } from '@secagg/client';
import { BenchFleet, type Scripts } from '../fleet';
import { signalMembers, startBasicFleet } from '../http/basic-fleet';
import { announceRound, checkSum, prepareRound } from '../http/rounds';
import { inspectCoordinator, type MeasureLiveMemory, readMemoryMb } from '../memory';
import { diskFloor, httpFloor } from './floor';
import { prepareContributions } from '../http/contributions';
import { contributeUntilAccepted, createRequestCounts, type RequestCounts } from './simulated-router';

type Figures = Record<string, number>;

/** @returns the exit status, which is 0 if no acknowledged contribution was lost and every request got a response */
export async function load(options: LoadOptions, scripts: Scripts): Promise<number> {
  const measuredOn = machine();
  console.log(machineLine(measuredOn));
  try {
    const figures = await runLoad(options, scripts);
    writeJson(options.json, { machine: measuredOn, options, figures });
    return 0;
  } catch (error) {
    console.error(error instanceof Error ? error.message : String(error));
    return 1;
  }
}

/** A typical number of connections from a reverse proxy with a connection pool. */
const PEAK_CONNECTIONS = 32;
const MAX_PEAK_CONTRIBUTIONS = 2000;
const MAX_FLOOR_SECONDS = 5;
/** The socket limit for simulated routers. Each router holds a socket while it waits for its receipt. */
const MAX_SOCKETS = 8000;
/** A coordinator caches the most recently requested transcript for ten seconds. */
const TRANSCRIPT_KEPT_MS = 11_000;
/** Routers per round in the overload phase. */
const ROUND_SIZE = 10_000;

function runLoad(options: LoadOptions, scripts: Scripts): Promise<Figures> {
  const { routers, seconds, factor, overloadSeconds } = options;
  const total = Math.round((factor * routers * overloadSeconds) / seconds);
  // A small run also shortens the peak and floor phases.
  const peakContributions = Math.min(MAX_PEAK_CONTRIBUTIONS, 20 * routers);
  const floorSeconds = Math.min(MAX_FLOOR_SECONDS, seconds / 2);
  const size = Math.max(routers, peakContributions, Math.min(ROUND_SIZE, total));
  return new BenchFleet(scripts, { routers: size }).use(async (fleet) => {
    const measureLiveMemory = inspectCoordinator(fleet);
    await startBasicFleet(fleet);
    const client = new CoordinatorClient({ url: await fleet.coordinator.url, connections: MAX_SOCKETS });
    try {
      const steady = await steadyPhase(fleet, client, options, measureLiveMemory);
      const peak = await peakPhase(fleet, peakContributions);
      const overload = total === 0 ? {} : await overloadPhase(fleet, client, options, total, peak);
      return {
        ...steady,
        peak_per_s: peak,
        ...overload,
        ...(await floorPhase(fleet, steady.body_bytes, peak, floorSeconds)),
      };
    } finally {
      await client.close();
    }
  });
}

async function steadyPhase(
  fleet: BenchFleet,
  client: CoordinatorClient,
  { routers, seconds }: LoadOptions,
  measureLiveMemory: MeasureLiveMemory,
): Promise<Figures> {
  const { round, ...prepared } = await prepareRound(fleet, routers);
  const before = await measureLiveMemory();
  const counts = createRequestCounts();
  signalMembers(fleet, 'SIGSTOP');
  const startedMs = performance.now();
  const untilMs = startedMs + 1000 * (seconds + 120);
  await Promise.all(
    prepared.bodies.map(async (body) => {
      await pause(Math.random() * 1000 * seconds);
      return contributeUntilAccepted(client, fleet.cluster, round, () => body, untilMs, counts);
    }),
  );
  const figures = {
    steady_routers: routers,
    steady_accepted: counts.accepted,
    steady_told_to_retry: counts.toldToRetry,
    steady_seconds: (performance.now() - startedMs) / 1000,
    steady_receipt_p50_ms: quantile(counts.latenciesMs, 0.5),
    steady_receipt_p99_ms: quantile(counts.latenciesMs, 0.99),
    steady_peak_mb: readMemoryMb(fleet.coordinator, 'VmHWM'),
    body_bytes: prepared.bodies[0].length,
  };
  signalMembers(fleet, 'SIGCONT');
  await fleet.untilPublished(round);
  await checkSum(fleet, round, prepared, routers);
  await pause(TRANSCRIPT_KEPT_MS);
  const growth = (await measureLiveMemory()) - before;
  assertNoLosses(routers, counts);
  console.log(
    `steady: ${routers} routers within ${seconds} s: ${counts.accepted} accepted after ` +
      `${figures.steady_seconds.toFixed(1)} s, ${counts.toldToRetry} Retry-After responses, sum verified`,
  );
  console.log(
    `  receipt latency: ${figures.steady_receipt_p50_ms.toFixed(0)} ms (median), ` +
      `${figures.steady_receipt_p99_ms.toFixed(0)} ms (p99); ` +
      `memory growth: ${growth.toFixed(1)} MB, peak ${figures.steady_peak_mb.toFixed(0)} MB`,
  );
  return { ...figures, steady_memory_growth_mb: growth };
}

/** @returns acknowledged contributions per second */
async function peakPhase(fleet: BenchFleet, contributions: number): Promise<number> {
  // Leave at least one place free, so that the round does not close and start the committee's work during the
  // measurement.
  const { round, bodies } = await prepareRound(
    fleet,
    fleet.routers.length,
    Math.min(contributions, fleet.routers.length - 1),
  );
  const counts = createRequestCounts();
  signalMembers(fleet, 'SIGSTOP');
  const startedMs = performance.now();
  await forEachConcurrently(bodies, PEAK_CONNECTIONS, async (body) => {
    await contributeUntilAccepted(fleet.api, fleet.cluster, round, () => body, Infinity, counts);
  });
  const perSecond = bodies.length / ((performance.now() - startedMs) / 1000);
  await checkCounts(fleet, new Map([[round, bodies.length]]));
  console.log(`peak: ${perSecond.toFixed(0)} contributions per second over ${PEAK_CONNECTIONS} connections`);
  return perSecond;
}

async function overloadPhase(
  fleet: BenchFleet,
  client: CoordinatorClient,
  { routers, seconds, factor, overloadSeconds }: LoadOptions,
  total: number,
  peak: number,
): Promise<Figures> {
  signalMembers(fleet, 'SIGCONT');
  const bodies = new StoredBodies(fleet.at('bodies'));
  console.log(`overload: preparing ${total} contributions ...`);
  for (let left = total; left > 0; left -= ROUND_SIZE) {
    const size = Math.min(left, ROUND_SIZE - 1, fleet.routers.length - 1);
    await bodies.add(fleet, size);
  }
  signalMembers(fleet, 'SIGSTOP');
  const order = shuffle([...bodies.list], Math.random);
  const counts = createRequestCounts();
  const acceptedByRound = new Map<number, number>();
  const untilMs = performance.now() + 1000 * overloadSeconds;
  const memory: number[] = [];
  const memorySampler = setInterval(() => memory.push(readMemoryMb(fleet.coordinator, 'VmRSS')), 500);
  await Promise.all(
    order.map(async (body, i) => {
      await pause((1000 * overloadSeconds * i) / order.length);
      const read = () => bodies.read(body);
      if (await contributeUntilAccepted(client, fleet.cluster, body.round, read, untilMs, counts))
        acceptedByRound.set(body.round, (acceptedByRound.get(body.round) ?? 0) + 1);
    }),
  );
  clearInterval(memorySampler);
  bodies.close();
  await checkCounts(fleet, acceptedByRound, total);
  const within = counts.acceptedAtMs.filter((atMs) => atMs <= untilMs).length;
  const perSecond = within / overloadSeconds;
  const offered = (factor * routers) / seconds;
  // A fast machine may not be overloaded at all, in which case the offered rate is the limit.
  const share = perSecond / Math.min(peak, offered);
  const peakMb = Math.max(...memory);
  const failed = Object.values(counts.failed).reduce((sum, n) => sum + n, 0);
  console.log(
    `  ${offered.toFixed(0)} routers per second for ${overloadSeconds} s: ${counts.sent} requests, ` +
      `${within} accepted, ${counts.toldToRetry} Retry-After responses, ${failed} failed`,
  );
  for (const [what, n] of Object.entries(counts.failed)) console.log(`    ${n} x ${what}`);
  console.log(
    `  ${perSecond.toFixed(0)} contributions per second, ${(100 * share).toFixed(0)}% of the ` +
      `${offered < peak ? 'offered load' : 'peak'}; maximum memory ${peakMb.toFixed(0)} MB`,
  );
  return {
    overload_offered_per_s: offered,
    overload_requests: counts.sent,
    overload_accepted: within,
    overload_told_to_retry: counts.toldToRetry,
    overload_unanswered: failed,
    overload_per_s: perSecond,
    overload_share_of_peak: share,
    overload_peak_mb: peakMb,
  };
}

async function floorPhase(fleet: BenchFleet, bytes: number, peak: number, seconds: number): Promise<Figures> {
  const http = await httpFloor(fleet.launcher, bytes, PEAK_CONNECTIONS, seconds);
  const disk = diskFloor(fleet.at('floor.db'), bytes, PEAK_CONNECTIONS, seconds);
  const alone = diskFloor(fleet.at('floor.db'), bytes, 1, seconds);
  console.log(
    `floor, ${bytes} bytes each: ${http.toFixed(0)} requests per second to an empty handler, ` +
      `${disk.toFixed(0)} durable inserts per second in groups of ${PEAK_CONNECTIONS} (${alone.toFixed(0)} ungrouped)`,
  );
  console.log(
    `  at peak, HTTP accounts for ${((100 * peak) / http).toFixed(0)}% ` +
      `and the disk for ${((100 * peak) / disk).toFixed(0)}% of the time per contribution`,
  );
  return {
    floor_http_per_s: http,
    floor_disk_per_s: disk,
    floor_disk_single_per_s: alone,
    floor_share: peak / http + peak / disk,
  };
}

/** Throws unless every router got a receipt and every rejection included a retry delay. */
function assertNoLosses(routers: number, { accepted, failed }: RequestCounts): void {
  if (accepted < routers) throw new Error(`${routers - accepted} routers did not get a receipt`);
  if (Object.keys(failed).length > 0) throw new Error(`requests failed without Retry-After: ${formatCounts(failed)}`);
}

/**
 * Throws unless the coordinator stores every acknowledged contribution. If `sent` gives the number sent, the
 * coordinator may store more than were acknowledged, because responses can be lost.
 */
async function checkCounts(fleet: BenchFleet, acknowledged: ReadonlyMap<number, number>, sent?: number): Promise<void> {
  let held = 0;
  for (const [round, count] of acknowledged) {
    // Use a long timeout, because the coordinator may still be processing the last requests.
    const status = await fleet.api.roundStatus(fleet.cluster, round, { waitMs: 0 }, { timeoutMs: 120_000 });
    if (!status || status.contributions < count || (sent === undefined && status.contributions !== count)) {
      throw new Error(
        `round ${round} holds ${status?.contributions ?? 'no'} contributions, and ${count} were acknowledged`,
      );
    }
    held += status.contributions;
  }
  if (sent !== undefined && held > sent)
    throw new Error(`the coordinator stores ${held} contributions, but only ${sent} were sent`);
}

/**
 * The location of a prebuilt contribution. Contributions are stored in a file because they are too large for memory.
 */
interface StoredBody {
  readonly round: number;
  readonly offset: number;
  readonly length: number;
}

const CHUNK = 250;

class StoredBodies {
  readonly list: StoredBody[] = [];
  private readonly file: number;
  private end = 0;

  constructor(path: string) {
    this.file = openSync(path, 'w+', 0o600);
  }

  /** Announces a round and builds its contributions, yielding regularly so that connections stay alive. */
  async add(fleet: BenchFleet, size: number): Promise<void> {
    // Announce one extra place, so that no round closes during the measurement.
    const open = await announceRound(fleet, size + 1);
    const routers = fleet.routers.slice(0, size);
    for (let from = 0; from < routers.length; from += CHUNK) {
      for (const body of prepareContributions(fleet.view, open, routers.slice(from, from + CHUNK)).bodies) {
        writeSync(this.file, body, 0, body.length, this.end);
        this.list.push({ round: open.round, offset: this.end, length: body.length });
        this.end += body.length;
      }
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  read({ offset, length }: StoredBody): Uint8Array {
    const bytes = new Uint8Array(length);
    readSync(this.file, bytes, 0, length, offset);
    return bytes;
  }

  close(): void {
    closeSync(this.file);
  }
}

/** @throws CommanderError after printing the usage error */
export const parseLoadOptions = (args: readonly string[]) =>
  toolCommand('load', 'Measures one coordinator process under steady load, peak load and overload.')
    .option('--routers <n>', 'number of routers that contribute within --seconds', wholeNumber(4, 20_000), 1000)
    .option('--seconds <s>', 'duration over which the contributions are spread', wholeNumber(1, 600), 10)
    .option('--factor <k>', 'overload rate as a multiple of the steady rate (0 to skip)', wholeNumber(0, 100), 10)
    .option('--overload-seconds <s>', 'duration of the overload', wholeNumber(1, 600), 60)
    .option('--json <file>', 'write the results as JSON', outputFile)
    .parse([...args], { from: 'user' })
    .opts();
type LoadOptions = ReturnType<typeof parseLoadOptions>;
