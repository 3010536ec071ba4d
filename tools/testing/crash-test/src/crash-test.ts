/** Runs the crash test, starting one fleet after another until all planned kills are done. */
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { UnsafeDraw } from '@secagg/sandbox/random';
import { type FleetKind } from '@secagg/testbed/crashes/terms';
import { epochMessage } from '@secagg/schema';
import { FleetChurn } from '@secagg/testbed/crashes/fleet-churn';
import { runRound } from '@secagg/testbed/crashes/run-round';
import { retryUntil } from '@secagg/testbed/crashes/fixture';
import { formatQuarters, growth } from '@secagg/testbed/growth';
import { request } from 'undici';
import { matrixOrders, type Orders, randomOrders } from './kills/order';
import { Tally } from './kills/tally';
import { type CrashTestCommand } from './options';
import { type CrashPoint, crashPoints } from './points';
import { canTrace } from './power/strace';
import { type RunPlan, type FleetReport, runFleet } from './run-fleet';
import { type CrashFixture, type Scripts } from './create-fixture';

export type CrashTestReport = ReturnType<typeof buildReport>;

/** A fleet is replaced after this many random kills. Each fleet starts empty and ends with the full set of checks. */
const KILLS_PER_FLEET = 60;

export interface ToolContext {
  readonly scripts: Scripts;
  readonly print: (text: string) => void;
}

export async function crashTest(command: CrashTestCommand, { scripts, print }: ToolContext): Promise<CrashTestReport> {
  if (command.powerLoss && !canTrace())
    throw new Error('--power-loss requires strace and permission to trace processes');
  const startedMs = Date.now();
  const root = mkdtempSync(join(tmpdir(), 'secagg-crash-test-'));
  const reports: FleetReport[] = [];
  const logProgress = (text: string) =>
    print(`[${((Date.now() - startedMs) / 1000).toFixed(1).padStart(6)} s] ${text}`);
  const tally = new Tally((text) => command.verbose && logProgress(`killed ${text}`));
  const run = async (kind: FleetKind, orders: Orders, firstStartPoints: readonly CrashPoint[] = [], plan?: RunPlan) => {
    const number = reports.length;
    const report = await runFleet({
      kind,
      orders,
      births: firstStartPoints,
      scripts,
      tally,
      logProgress,
      ...(plan ? { plan } : {}),
      powerLoss: command.powerLoss,
      keep: command.keep,
      seed: `${command.seed}/${number}`,
      folder: join(root, `fleet-${number}`),
    });
    reports.push(report);
    logProgress(
      `fleet ${number} (${kind}): ${tally.kills} kills so far, rounds ${JSON.stringify(report.outcomes)}, ${report.problems.length} failures`,
    );
  };
  print(`seed ${command.seed}`);
  if (command.matrix) await runMatrix(command, tally, run);
  if (command.soak !== undefined)
    await run(
      'exact',
      matrixOrders([], () => undefined),
      [],
      soak(command.soak),
    );
  const before = tally.kills;
  for (let number = 0; tally.kills - before < command.kills && noFailure(reports); number++) {
    const target = Math.min(command.kills, (number + 1) * KILLS_PER_FLEET) + before;
    await run(
      number % 2 === 0 ? 'exact' : 'noisy',
      randomOrders(new UnsafeDraw(`${command.seed}/kills/${number}`), () => tally.kills >= target),
    );
  }
  const report = buildReport(command, tally, reports, (Date.now() - startedMs) / 1000);
  if (report.failures === 0 && !command.keep) rmSync(root, { recursive: true, force: true });
  else print(`databases and logs are in ${root}`);
  return report;
}

const noFailure = (reports: readonly FleetReport[]): boolean => reports.every(({ problems }) => problems.length === 0);

/** Kills a process once at every named crash point. Points that need an undecided round get their own fleet. */
async function runMatrix(
  command: CrashTestCommand,
  tally: Tally,
  run: (kind: FleetKind, orders: Orders, firstStartPoints?: readonly CrashPoint[]) => Promise<void>,
): Promise<void> {
  const wanted = crashPoints.filter(({ role, name }) => `${role} ${name}`.includes(command.only ?? ''));
  const orders = (points: readonly CrashPoint[]) =>
    matrixOrders(points, ({ role, name }) => tally.unreached.push(`${role} ${name}`));
  const firstStartPoints = wanted.filter(({ need }) => need === 'birth');
  const undecided = wanted.filter(({ need }) => need === 'undecided');
  const others = wanted.filter(({ need }) => need !== 'birth' && need !== 'undecided');
  // Split the points over several fleets, so that a failure is not buried in hundreds of rounds. Uploaded signals need
  // an exact fleet, whereas ledger checks need a noisy one.
  const signals = others.filter(({ need }) => need === 'signal');
  const rest = others.filter(({ need }) => need !== 'signal');
  const third = Math.ceil(rest.length / 3);
  if (firstStartPoints.length + signals.length + third > 0)
    await run('exact', orders([...signals, ...rest.slice(0, third)]), firstStartPoints);
  if (rest.length > third) await run('noisy', orders(rest.slice(third, 2 * third)));
  if (rest.length > 2 * third) await run('noisy', orders(rest.slice(2 * third)));
  if (undecided.length > 0) await run('undecided', orders(undecided));
}

function buildReport({ seed }: CrashTestCommand, tally: Tally, reports: readonly FleetReport[], wallSeconds: number) {
  const outcomes: Record<string, number> = {};
  for (const report of reports)
    for (const [outcome, count] of Object.entries(report.outcomes))
      outcomes[outcome] = (outcomes[outcome] ?? 0) + count;
  const sum = (select: (report: FleetReport) => number) => reports.reduce((total, report) => total + select(report), 0);
  const problems = [
    ...reports.flatMap((report) => report.problems),
    ...tally.unreached.map((point) => `never reached: ${point}`),
  ];
  return {
    seed,
    kills: tally.kills,
    kills_at_points: tally.atPoints,
    kills_at_instants: tally.atInstants,
    /** Number of graceful shutdowns. */
    stops: tally.stops,
    /** Total number of named crash points. `points_killed_at` counts those at which a process was killed. */
    points: crashPoints.length,
    points_killed_at: tally.killed.size,
    unreached: tally.unreached,
    fleets: reports.length,
    rounds: Object.values(outcomes).reduce((total, count) => total + count, 0),
    outcomes,
    contributions: sum((report) => report.contributions),
    receipts: sum((report) => report.receipts),
    batches: sum((report) => report.batches),
    failures: problems.length,
    problems,
    wall_s: wallSeconds,
    /** Kill counts by role and crash point. */
    killed: Object.fromEntries([...tally.killed].sort()),
  };
}

/**
 * Soak test: runs rounds on twelve nodes for several minutes while applying years' worth of changes. Nodes join, are
 * revoked and rotate their keys, and policies and committees are replaced. Resource usage must stay bounded.
 */
const ROUTERS = 12;
const MINUTE_MS = 60_000;
const EPOCH_LIMIT_MS = 90_000;
/** Retention is short so that the coordinator's storage levels off quickly. */
const TRANSCRIPTS_MS = 120_000;
const MB = 2 ** 20;
/** The size of a full write-ahead log: the 1000 pages at which SQLite checkpoints, plus a margin. */
const FULL_LOG_BYTES = 4.5 * MB;

type Sample = Readonly<Record<string, number>>;

const soak = (minutes: number): RunPlan => ({
  routers: ROUTERS,
  coordinator: { transcriptRetentionMs: TRANSCRIPTS_MS },
  // Epochs change during open rounds, and a busy machine can take several seconds to decide a round.
  nodes: { epochGraceMs: MINUTE_MS },
  async run(fixture) {
    const { draw, problems, rounds, fail, logProgress } = fixture;
    const life = new FleetChurn(fixture);
    const epochs = new Set<number>();
    const samples: Sample[] = [];
    const endMs = Date.now() + minutes * MINUTE_MS;
    let changes = 0;
    let changing: Promise<void> | undefined;
    const change = () =>
      life
        .change()
        .then(() => void (changes += 1))
        .catch((error: unknown) => fail(error instanceof Error ? error.message : String(error)))
        .finally(() => (changing = undefined));
    // A revoked node finds out only in the next round, so keep running rounds until the last change has completed.
    for (; (Date.now() < endMs || changing !== undefined) && problems.length === 0;) {
      if (Date.now() < endMs) changing ??= change();
      await runRound(fixture, draw.chance(0.9) ? 'ordinary' : draw.pick(['abort', 'transfer', 'signal']));
      epochs.add(await fetchEpoch(fixture));
      samples.push(...(await measure(fixture)));
      if (rounds.size % 25 === 0) logProgress(`${rounds.size} rounds, ${epochs.size} epochs, ${changes} changes`);
    }
    if (problems.length > 0) return;
    await life.rejoin();
    life.check();
    // These rounds were already checked when they finished.
    for (const finished of rounds.values()) finished.isReleased = true;
    for (const problem of growth(samples)) fail(problem);
    logProgress(`soak test with ${ROUTERS} nodes: ${rounds.size} rounds, ${epochs.size} epochs, ${changes} changes`);
    for (const line of formatQuarters(samples)) logProgress(line);
  },
});

const fetchEpoch = async ({ coordinator }: CrashFixture): Promise<number> =>
  epochMessage.decode((await retryUntil('the epoch', EPOCH_LIMIT_MS, () => coordinator.currentEpoch())).body).epoch;

/** Samples the fleet's resource usage. Returns no sample if a process is restarting. */
async function measure({ fleet, subjects }: CrashFixture): Promise<Sample[]> {
  const sums = { heap: [0, 0], descriptors: [0, 0], disk: [0, 0] };
  for (const [name, { url }] of subjects) {
    if (url === undefined) return [];
    const text = await request(`${url}/metrics`).then(
      ({ body }) => body.text(),
      () => undefined,
    );
    if (text === undefined) return [];
    const readMetric = (metric: string) => Number(new RegExp(`^${metric} (\\S+)$`, 'm').exec(text)?.[1]);
    const who = name === 'coordinator' ? 0 : 1;
    sums.heap[who] += readMetric('nodejs_heap_size_used_bytes') / MB;
    sums.descriptors[who] += readMetric('process_open_fds');
    sums.disk[who] += getDirectorySize(fleet.dataDir(name)) / MB;
  }
  const { heap, descriptors, disk } = sums;
  return [
    {
      'coordinator heap (MB)': heap[0],
      'node heaps (MB)': heap[1],
      'coordinator file descriptors': descriptors[0],
      'node file descriptors': descriptors[1],
      'coordinator disk (MB)': disk[0],
      'node disks (MB)': disk[1],
    },
  ];
}

/**
 * Returns the size of a directory. Write-ahead logs count as full from the start, because they take minutes to reach
 * their steady size.
 */
const getDirectorySize = (folder: string): number =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).reduce((sum, name) => {
    const size = statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0;
    return sum + (name.endsWith('-wal') ? Math.max(size, FULL_LOG_BYTES) : size);
  }, 0);
