/** Runs a range of seeds and reports failures and coverage. */
import { writeFileSync } from 'node:fs';
import { type SimulatorCommand } from '../options';
import { runSimulations, type Session } from '../session';
import { type Outcome } from '../simulation';
import { addCoverage, emptyCoverage, NEVER } from '../coverage';

const PROBLEMS_SHOWN = 5;
const EVENTS_SHOWN = 20;
const PROGRESS_EVERY = 50;

/** @returns the exit status */
export async function runSeeds(
  { seeds, seed: first, json, without, mix, trace, rounds, changes, scene, verified }: SimulatorCommand,
  session: Session,
  print: (text: string) => void,
): Promise<number> {
  const report = emptyReport();
  const startedMs = performance.now();
  const chosen = { rounds, changes, scene, verified };
  const more = Object.fromEntries(Object.entries(chosen).filter(([, value]) => value !== undefined));
  const given = Object.entries(more).map(([name, value]) => (value === true ? ` --${name}` : ` --${name} ${value}`));
  let next = first;
  const printFailure = ({ seed, problems, events }: Outcome) => {
    if (!trace) for (const line of events.slice(-EVENTS_SHOWN)) print(line);
    for (const problem of problems.slice(0, PROBLEMS_SHOWN)) print(`FAILED: ${problem}`);
    const less = without.length > 0 ? ` --without ${without.join(',')}` : '';
    print(`to reproduce: npm run simulator -- --seed ${seed}${less}${given.join('')} --trace`);
  };
  await runSimulations(
    { ...session, trace },
    () => (next < first + seeds ? { seed: next++, mix, ...more } : undefined),
    (outcome) => {
      addOutcome(report, outcome);
      if (outcome.problems.length > 0) printFailure(outcome);
      const { seeds: done, crashes, failures } = report;
      const seconds = Math.round((performance.now() - startedMs) / 1000);
      if (done % PROGRESS_EVERY === 0)
        print(`${done} seeds, ${crashes} crashes, ${failures} failures after ${seconds} s`);
    },
  );
  const single = seeds === 1 ? { digest: report.digests[first] } : {};
  if (single.digest !== undefined) print(`digest       ${single.digest}`);
  for (const line of summary(report)) print(line);
  if (json !== undefined) writeFileSync(json, `${JSON.stringify({ ...report, ...single }, null, 2)}\n`);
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
/** The final report of a simulator run. */
export type Report = ReturnType<typeof emptyReport>;

function addOutcome(report: Report, outcome: Outcome): void {
  const { seed, problems, crashes, rounds, virtualMs, cpuMs, digest, coverage, epochChanges } = outcome;
  report.seeds += 1;
  report.crashes += crashes;
  report.cpu_s += cpuMs / 1000;
  report.virtual_hours += virtualMs / 3_600_000;
  for (const [name, count] of Object.entries(rounds)) {
    report.outcomes[name] = (report.outcomes[name] ?? 0) + count;
    report.rounds += count;
  }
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
  const size = (counts: object) => Object.keys(counts).length;
  const rows: [string, string][] = [
    [
      'seeds',
      `${seeds}, ${hours.toFixed(1)} hours of virtual time, ${(cpu / seeds).toFixed(1)} s of CPU time per seed`,
    ],
    ['crashes', `${crashes}, at ${size(coverage.deaths)} of ${size(coverage.points)} crash points and between them`],
    [
      'rounds',
      `${rounds} (${Object.entries(outcomes)
        .map(([name, count]) => `${count} ${name}`)
        .join(', ')})`,
    ],
    ['epochs', `at least ${report.least_epoch_changes} changes per seed while faults were active`],
    ['messages', `${size(coverage.troubles)} combinations of message type and network fault`],
    ['attacks', `${Object.values(coverage.attacks).reduce((sum, times) => sum + times, 0)} on verified inputs`],
    ['transitions', `${transitions.length - missing.length} of ${transitions.length} reachable transitions covered`],
    ['failures', String(failures)],
  ];
  return [
    ...rows.map(([name, value]) => `${name.padEnd(12)} ${value}`),
    ...missing.map(([transition]) => `not covered: ${transition}`),
    ...Object.entries(NEVER).map(([transition, why]) => `unreachable: ${transition}: ${why}`),
  ];
}
