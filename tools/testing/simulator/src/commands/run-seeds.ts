/** Runs a range of seeds and reports failures and coverage. */
import { addCounts, formatCounts, writeJson } from '@secagg/sandbox/report';
import { sum } from '@secagg/sandbox/statistics';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { formatCommand, type SimulatorCommand } from '../options';
import { runWorkers } from '../session';
import { type Outcome } from '../simulation';
import { addCoverage, emptyCoverage, NEVER } from '../coverage';

const PROBLEMS_SHOWN = 5;
const EVENTS_SHOWN = 20;
const PROGRESS_EVERY = 50;

/** @returns the exit status */
export async function runSeeds({ order, seeds, workers, json, trace }: SimulatorCommand): Promise<number> {
  const report = emptyReport();
  const startedMs = performance.now();
  const printFailure = ({ seed, problems, events }: Outcome) => {
    if (!trace) for (const line of events.slice(-EVENTS_SHOWN)) console.log(line);
    for (const problem of problems.slice(0, PROBLEMS_SHOWN)) console.log(`FAILED: ${problem}`);
    console.log(`to reproduce: ${formatCommand({ ...order, seed })}`);
  };
  let next = order.seed;
  await runWorkers({ workers, trace }, async (run) => {
    while (next < order.seed + seeds) {
      const outcome = await run({ ...order, seed: next++ });
      addOutcome(report, outcome);
      if (outcome.problems.length > 0) printFailure(outcome);
      const seconds = Math.round((performance.now() - startedMs) / 1000);
      if (report.seeds % PROGRESS_EVERY === 0)
        console.log(`${report.seeds} seeds, ${report.crashes} crashes, ${report.failures} failures after ${seconds} s`);
    }
  });
  const digest = seeds === 1 ? report.digests[order.seed] : undefined;
  if (digest !== undefined) console.log(`digest       ${digest}`);
  console.log(summary(report).join('\n'));
  writeJson(json, { ...report, digest });
  return report.failures === 0 ? 0 : 1;
}

const emptyReport = () => ({
  seeds: 0,
  crashes: 0,
  /** Number of finished rounds, by outcome. */
  outcomes: {} as Record<string, number>,
  rounds: 0,
  /** The lowest number of epoch changes that any seed had while faults were active. */
  least_epoch_changes: undefined as number | undefined,
  failures: 0,
  virtual_hours: 0,
  cpu_s: 0,
  failed: [] as { readonly seed: number; readonly problems: readonly string[] }[],
  /** Digest of the full event log, by seed. */
  digests: {} as Record<number, string>,
  coverage: emptyCoverage(),
});
export type Report = ReturnType<typeof emptyReport>;

function addOutcome(report: Report, outcome: Outcome): void {
  const { seed, problems, crashes, rounds, virtualMs, cpuMs, digest, coverage, epochChanges } = outcome;
  report.seeds += 1;
  report.crashes += crashes;
  report.cpu_s += cpuMs / 1000;
  report.virtual_hours += virtualMs / HOUR_MS;
  addCounts(report.outcomes, rounds);
  report.rounds += sum(Object.values(rounds));
  report.least_epoch_changes = Math.min(report.least_epoch_changes ?? Infinity, epochChanges);
  if (problems.length > 0) {
    report.failures += 1;
    report.failed.push({ seed, problems });
  }
  report.digests[seed] = digest;
  addCoverage(report.coverage, coverage);
}

function summary(report: Report): string[] {
  const { seeds, crashes, rounds, outcomes, failures, virtual_hours: hours, cpu_s: cpu, coverage } = report;
  const transitions = Object.entries(coverage.transitions).filter(
    ([transition, times]) => times > 0 || !(transition in NEVER),
  );
  const missing = transitions.filter(([, times]) => times === 0);
  const cpuPerSeed = (cpu / seeds).toFixed(1);
  const size = (counts: object) => Object.keys(counts).length;
  return [
    `seeds        ${seeds}, ${hours.toFixed(1)} hours of virtual time, ${cpuPerSeed} s of CPU time per seed`,
    `crashes      ${crashes}, at ${size(coverage.deaths)} of ${size(coverage.points)} crash points and between them`,
    `rounds       ${rounds} (${formatCounts(outcomes)})`,
    `epochs       at least ${report.least_epoch_changes} changes per seed while faults were active`,
    `messages     ${size(coverage.troubles)} combinations of message type and network fault`,
    `attacks      ${sum(Object.values(coverage.attacks))}`,
    ...Object.entries(coverage.attacks).map(([attack, times]) => `${String(times).padStart(12)} ${attack}`),
    `transitions  ${transitions.length - missing.length} of ${transitions.length} reachable transitions covered`,
    `failures     ${failures}`,
    ...missing.map(([transition]) => `not covered: ${transition}`),
    ...Object.entries(NEVER).map(([transition, why]) => `unreachable: ${transition}: ${why}`),
  ];
}
