/** Compares the log and its in-memory index with a plain list, under seeded random operations. */
import { hash } from 'node:crypto';
import { join } from 'node:path';
import { Database } from '@secagg/journal/sqlite';
import { UnsafeDraw } from '@secagg/test-support/random';
import { useTestFolder } from '../../../../test/support/test-directory';
import { NameIndex } from './name-index';
import { NameLog } from './name-log';
import { observationMigrations, OBSERVATIONS_FILE } from '../observation-migrations';

interface ModelRow {
  readonly observation: number;
  readonly atMs: number;
  readonly names: readonly string[];
}

const directory = useTestFolder();
const createName = (i: number): string => `~${hash('sha256', String(i), 'base64url').slice(0, 22)}`;
/** The index reads only the end of a name, so groups of four names have the same bucket and fingerprint. */
const NAMES = Array.from({ length: 120 }, (_, i) => `~${i % 4}${createName(i >> 2).slice(2)}`);
/** These names fill the index's blocks, so that expiry frees some. */
const FILLER = Array.from({ length: 400 }, (_, i) => createName(1000 + i));

it.each([1, 2, 3])('finds the latest stored row of each name (seed %i)', (seed) => {
  const random = new UnsafeDraw(`names ${seed}`);
  const database = Database.open(join(directory(), OBSERVATIONS_FILE), observationMigrations);
  let log = new NameLog(database);
  let model: readonly ModelRow[] = [];
  let [nowMs, latest] = [10_000, 100];

  function append(): void {
    // The clock sometimes steps in either direction.
    nowMs += random.chance(0.1) ? random.below(80) - 40 : 1;
    const rows = new Map<number, string[]>();
    for (let i = random.below(4); i >= 0; i--)
      rows.set(random.chance(0.2) ? latest - random.below(20) : ++latest, [random.pick(NAMES), random.pick(NAMES)]);
    rows.set(++latest, FILLER);
    const entries = Array.from(rows, ([observation, names]) => ({ observation, names, atMs: nowMs }));
    log.append(entries);
    model = [...model, ...entries];
  }
  function move(): void {
    const [from, to] = [latest - random.below(20), latest - random.below(20)];
    log.move(from, to);
    model = model.map((row) => (row.observation === from ? { ...row, observation: to } : row));
  }
  function expire(): void {
    const [beforeMs, beforeId] = [nowMs + 5 - random.below(60), latest - random.below(150)];
    while (!log.deleteChunkOlderThan(beforeMs, 5));
    while (log.takeChunkBefore(beforeId, 5).length > 0);
    const expired = new Set(model.filter(({ atMs }) => atMs < beforeMs).map(({ observation }) => observation));
    model = model.filter(({ observation }) => !expired.has(observation) && observation >= beforeId);
  }
  function compare(): void {
    log.trimIndex();
    const min = random.chance(0.3) ? latest - 15 : 0;
    const visible = model.filter(({ observation, names }) => observation >= min && names !== FILLER).reverse();
    expect(log.find(NAMES, min)).toEqual(
      NAMES.map((name) => visible.find(({ names }) => names.includes(name))?.observation),
    );
  }

  try {
    for (let step = 0; step < 80; step++) {
      const committed = model;
      database.run('BEGIN');
      for (let i = random.below(4); i >= 0; i--) random.pick([append, append, append, move, expire])();
      compare();
      // After a rollback, SQLite gives the same row ids to other names.
      const rollsBack = random.chance(0.3);
      database.run(rollsBack ? 'ROLLBACK' : 'COMMIT');
      if (rollsBack) model = committed;
      if (random.chance(0.05)) log = new NameLog(database);
      compare();
    }
  } finally {
    database.close();
  }
});

describe('the index', () => {
  it('returns row ids that are far apart or exceed 32 bits', () => {
    const rows = [1, 32_768, 32_769, 2, 2 ** 40, 2 ** 40 - 32_767, 7];
    const index = new NameIndex(2);
    rows.forEach((row, i) => index.add(createName(i), row));
    expect(rows.map((_, i) => index.find(createName(i), () => true))).toEqual(rows);
  });

  it('frees only the blocks whose rows have all expired', () => {
    const names = Array.from({ length: 10_000 }, (_, row) => createName(row));
    const index = new NameIndex(1024);
    names.forEach((name, row) => index.add(name, row));
    index.dropBefore(8191);
    const found = names.filter((name, row) => index.find(name, (candidate) => candidate === row) !== undefined);
    expect(found).toEqual(names.slice(4096));
  });
});
