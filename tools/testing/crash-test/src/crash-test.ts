/** Runs the crash test, starting one fleet after another until all planned faults are done. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { UnsafeDraw } from '@secagg/test-support/random';
import { createProgressPrinter } from '@secagg/sandbox/report';
import { DEFAULT_KIND, type FleetKind, getPairMinimum } from '@secagg/testbed/crashes/terms';
import { matrixOrders, randomOrders } from './kills/order';
import { type CrashTestCommand } from './options';
import { type CrashPoint, crashPoints, type Need } from './points';
import { addKill, type CrashTestReport, createReport } from './report';
import { runFleet, type Workload } from './run-fleet';
import { type Scripts } from './create-fixture';
import { soak } from './soak';

/** A fleet is replaced after this many random faults. Each fleet starts empty and ends with the full set of checks. */
const FAULTS_PER_FLEET = 60;
/** The fleets that receive random faults, in rotation. */
const KINDS: readonly FleetKind[] = [DEFAULT_KIND, 'noisy', 'recommended', 'exact'];

export interface ToolContext {
  readonly scripts: Scripts;
  readonly print: (text: string) => void;
}

export async function crashTest(command: CrashTestCommand, { scripts, print }: ToolContext): Promise<CrashTestReport> {
  const startedMs = Date.now();
  const root = mkdtempSync(join(tmpdir(), 'secagg-crash-test-'));
  const report = createReport(command.seed);
  const logProgress = createProgressPrinter(print);
  const onKill = (text: string, point?: CrashPoint): void => {
    addKill(report, point);
    if (command.verbose) logProgress(`killed ${text}`);
  };
  const run = (workload: Workload): Promise<void> => {
    const seed = `${command.seed}/${report.fleets}`;
    const folder = join(root, `fleet-${report.fleets}`);
    return runFleet({ ...workload, command, scripts, report, onKill, logProgress, seed, folder });
  };
  const createOrders = (points: readonly CrashPoint[]) =>
    matrixOrders(points, ({ role, name }) => report.unreached.push(`${role} ${name}`));
  print(`seed ${command.seed}`);
  for (const { kind, points, births } of command.matrix ? planMatrix(command.only) : [])
    await run({ kind, orders: createOrders(points), births });
  if (command.soak !== undefined) await run({ kind: DEFAULT_KIND, orders: createOrders([]), plan: soak(command.soak) });
  const before = report.kills;
  for (let number = 0; report.kills - before < command.kills && report.problems.length === 0; number++) {
    const target = Math.min(command.kills, (number + 1) * FAULTS_PER_FLEET) + before;
    const orders = randomOrders(new UnsafeDraw(`${command.seed}/kills/${number}`), () => report.kills >= target);
    await run({ kind: KINDS[number % KINDS.length], orders });
  }
  for (let number = 0; number * FAULTS_PER_FLEET < command.storeFaults && report.problems.length === 0; number++) {
    const storeFaults = Math.min(FAULTS_PER_FLEET, command.storeFaults - number * FAULTS_PER_FLEET);
    await run({ kind: KINDS[number % KINDS.length], orders: createOrders([]), storeFaults });
  }
  report.problems.push(...report.unreached.map((point) => `never reached: ${point}`));
  if (report.problems.length === 0 && !command.keep) rmSync(root, { recursive: true, force: true });
  else print(`databases and logs are in ${root}`);
  const killed = Object.fromEntries(Object.entries(report.killed).sort());
  return { ...report, failures: report.problems.length, wall_s: (Date.now() - startedMs) / 1000, killed };
}

/** Plans one kill at every named crash point. Only the points that the recommended policy excludes use another. */
function planMatrix(only = '') {
  // A lattice suite has no proofs, and therefore only one opening.
  const reachable = crashPoints.filter(({ need }) => need !== 'presence' || getPairMinimum(DEFAULT_KIND));
  const wanted = reachable.filter(({ role, name }) => `${role} ${name}`.includes(only));
  const select = (...needs: Need[]) => wanted.filter(({ need }) => needs.includes(need));
  // Split the points over several fleets, so that a failure is not buried in hundreds of rounds.
  const rest = wanted.filter(({ need }) => !['birth', 'undecided', 'signal', 'observe'].includes(need));
  const third = Math.ceil(rest.length / 3);
  const fleets: { kind: FleetKind; points: CrashPoint[]; births?: CrashPoint[] }[] = [
    { kind: DEFAULT_KIND, points: rest.slice(0, third), births: select('birth') },
    // This fleet checks exact sums, and the others check the ledgers.
    { kind: 'recommended', points: rest.slice(third, 2 * third) },
    { kind: DEFAULT_KIND, points: rest.slice(2 * third) },
    { kind: 'undecided', points: select('undecided') },
    // The recommended fleet accepts no signals, and periods forbid the low minimum that makes a node decline a round.
    { kind: 'exact', points: select('signal', 'observe') },
  ];
  return fleets.filter(({ points, births = [] }) => points.length + births.length > 0);
}
