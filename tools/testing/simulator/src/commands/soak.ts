/** Soak test: runs one fleet for many rounds and checks that its resource usage stays bounded. */
import { writeJson } from '@secagg/sandbox/report';
import { sum } from '@secagg/sandbox/statistics';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { formatQuarters, growth } from '@secagg/testbed/growth';
import { median } from '@secagg/testbed/measure';
import { type SimulatorCommand } from '../options';
import { shortRetention } from '../platform/short-retention';
import { runWorkers } from '../session';
import { type Sizes } from '../stage';

/** The default length. In a shorter run, tables are still filling up to their limits during the second quarter. */
const ROUNDS = 200;
const PAUSE_MS = 60_000;
/** A table may gain this many rows without being reported as growing. */
const FEW_ROWS = 10;
const OBSERVATIONS = 'router-nodes: observation';

/** Fault rates are low enough that most rounds publish a result. */
const mix = {
  trouble: 0.01,
  delayMs: 20,
  crashes: 2,
  deathAtPoint: 0.0001,
  partitions: 0.5,
  fullDisks: 0,
  clockMs: 20,
  idleReaders: 0.001,
};

/** @returns the exit status */
export async function soak(command: SimulatorCommand): Promise<number> {
  const { seed = 1, rounds = ROUNDS, verified, policy, json, trace } = command;
  const order = { seed, rounds, mix, verified, policy, pauseMs: PAUSE_MS, isLong: true };
  const [outcome] = await runWorkers({ workers: 1, trace, measures: true, patches: shortRetention }, (run) =>
    run(order),
  );
  const { sizes, problems, rounds: outcomes, crashes, virtualMs } = outcome;
  const failures = [...problems, ...(rounds < ROUNDS ? [] : findGrowth(sizes))];
  const report = {
    rounds: sum(Object.values(outcomes)),
    completed: outcomes.published ?? 0,
    failures: failures.length,
    epochs: sizes.at(-1)?.epoch ?? 0,
    crashes,
    virtual_hours: virtualMs / HOUR_MS,
    problems: failures,
    sizes,
  };
  console.log(`rounds       ${report.rounds}, ${report.completed} with a result, in ${report.epochs} epochs`);
  console.log(`crashes      ${crashes} in ${report.virtual_hours.toFixed(1)} hours of virtual time`);
  for (const line of formatQuarters(sizes.map(sumSizes))) console.log(line);
  if (rounds < ROUNDS) console.log(`growth was not checked, because that needs at least ${ROUNDS} rounds`);
  for (const failure of failures) console.log(`FAILED: ${failure}`);
  writeJson(json, report);
  return failures.length === 0 ? 0 : 1;
}

const sumSizes = ({ heap_mb, descriptors, disk_kb, start_kb }: Sizes) => ({
  'MB of heap': heap_mb,
  descriptors,
  'KB on disk': sum(Object.values(disk_kb)),
  'KB read at startup': sum(Object.values(start_kb)),
});

export const findGrowth = (sizes: readonly Sizes[]): string[] => [
  ...growth(
    sizes.map((size) => ({
      ...sumSizes(size),
      ...prefixKeys('KB on disk for', size.disk_kb),
      ...prefixKeys('KB read at startup by', size.start_kb),
    })),
  ),
  ...growth(
    sizes.map(({ rows }) => prefixKeys('rows in', { ...rows, [OBSERVATIONS]: 0 })),
    FEW_ROWS,
  ),
  ...findLeakedObservations(sizes),
];

/**
 * Compares the stored observations with the backlog instead of an earlier quarter, because the backlog varies with
 * batch sizes, aborted rounds and absent nodes. The median ignores rounds that a fault kept a node from settling.
 */
function findLeakedObservations(sizes: readonly Sizes[]): string[] {
  const lastQuarter = sizes.slice(-Math.ceil(sizes.length / 4));
  const surplus = median(lastQuarter.map(({ rows, backlog }) => rows[OBSERVATIONS] - backlog));
  return surplus > 0 ? [`rows in ${OBSERVATIONS} exceeded the backlog by ${surplus} in the last quarter`] : [];
}

const prefixKeys = (what: string, figures: Readonly<Record<string, number>>): Record<string, number> =>
  Object.fromEntries(Object.entries(figures).map(([name, figure]) => [`${what} ${name}`, figure]));
