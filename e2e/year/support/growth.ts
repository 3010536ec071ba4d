/** Finds the tables that still grow at the end of a year. */
import { RETAINED_ROUNDS } from '@secagg/regressions/track';
import { type Sample } from './long-run';
import { type TableUsage } from './storage-usage';

/** By this day, every table with a retention of up to 120 days has been steady for months. */
const LAST_THIRD_DAY = 270;
const TOLERANCE = { rows: 2, bytes: 1024, factor: 1.1 };

/**
 * The limits on the rows of tables that are not limited by age, or not within the run. The journals are compacted
 * periodically. The run has too few rounds to fill `decided_round`, so `npm run soak` tests it with a lower limit.
 */
const MAX_ROWS: Readonly<Record<string, number>> = {
  'router.db/event': 520,
  'committee.db/event': 520,
  // Its size depends on whether a round or an epoch is in progress at the compaction.
  'committee.db/snapshot': 1,
  'observations.db/round_summary': RETAINED_ROUNDS,
  'router.db/decided_round': 1000,
  // One policy and one roster for each version that a decided round used.
  'router.db/fleet_document': 8,
  journal: 300,
  // `LongRun.expectRetention` checks these rows exactly.
  finished_rounds: 4 * 366,
};

function findPeak(samples: readonly Sample[], service: string, table: string): TableUsage {
  const usages = samples.map(({ services }) => services[service].tables[table]);
  return { rows: Math.max(...usages.map(({ rows }) => rows)), bytes: Math.max(...usages.map(({ bytes }) => bytes)) };
}

/** Describes each table that exceeds its limit, or is larger in the last third of the run than it ever was before. */
export function listGrowingTables(samples: readonly Sample[]): string[] {
  const early = samples.filter(({ day }) => day < LAST_THIRD_DAY);
  const late = samples.slice(early.length);
  return Object.entries(samples[0].services).flatMap(([service, { tables }]) =>
    Object.keys(tables).flatMap((table) => {
      const [before, after] = [early, late].map((part) => findPeak(part, service, table));
      const isLevel =
        table in MAX_ROWS
          ? Math.max(before.rows, after.rows) <= MAX_ROWS[table]
          : after.rows <= before.rows + TOLERANCE.rows &&
            after.bytes <= TOLERANCE.factor * before.bytes + TOLERANCE.bytes;
      return isLevel ? [] : [`${table} of ${service} grew from ${JSON.stringify(before)} to ${JSON.stringify(after)}`];
    }),
  );
}
