/** Checks the invariants in the header of retained-names.ts. */
import { join } from 'node:path';
import { Database } from '@secagg/journal/sqlite';
import { UnsafeDraw } from '@secagg/test-support/random';
import { useTestFolder } from '../../../../test/support/test-directory';
import { observationMigrations, OBSERVATIONS_FILE } from '../observation-migrations';
import { requesterHash } from '../rows/requester-hash';
import { NameHasher } from './name-hasher';
import { type NameEntry } from './name-log';
import { RetainedNames } from './retained-names';

const directory = useTestFolder();
const hash = requesterHash(new Uint8Array(32));
const hasher = new NameHasher(hash);
let database: Database;
let retained: RetainedNames;

beforeEach(() => {
  database = Database.open(join(directory(), OBSERVATIONS_FILE), observationMigrations);
  retained = new RetainedNames(database, hash, 0);
});
afterEach(() => database.close());

/** A request's id is also its time of arrival. */
const toEntry = (id: number, ...names: string[]): NameEntry => ({
  observation: id,
  atMs: id,
  names: names.map((name) => hasher.hashName(name)),
});
const storeRow = (id: number) =>
  database.run("INSERT INTO observation (id, key, body, received_at_ms) VALUES (?, 'a:b', '', 0)", id);
const evictRow = (id: number) => database.run('DELETE FROM observation WHERE id = ?', id);
const countEntries = () => database.get('SELECT count(*) FROM retained_names')?.[0];

it.each([1, 2, 3])('finds exactly the stored row of the latest request (seed %i)', (seed) => {
  const random = new UnsafeDraw(`retained names ${seed}`);
  const names = Array.from({ length: 30 }, (_, i) => `id:${i}`);
  const latestByName = new Map<string, number>();
  const stored = new Set<number>();
  let [nextId, expiredBefore] = [1, 0];

  function forgetRequests(): void {
    const entries = Array.from({ length: 1 + random.below(6) }, () => {
      const [id, own] = [nextId++, [random.pick(names), random.pick(names)]];
      for (const name of own) latestByName.set(name, id);
      if (random.chance(0.5)) {
        storeRow(id);
        stored.add(id);
      }
      return toEntry(id, ...own);
    });
    retained.add(entries);
  }
  function evict(): void {
    const id = nextId - random.below(30);
    evictRow(id);
    stored.delete(id);
  }
  function expire(): void {
    expiredBefore = Math.max(expiredBefore, nextId - random.below(100));
    while (!retained.deleteExpiredChunk(expiredBefore));
    retained.trimIndex();
  }
  function restart(): void {
    retained = new RetainedNames(database, hash, 0);
  }

  for (let step = 0; step < 200; step++) {
    random.pick([forgetRequests, forgetRequests, evict, evict, evict, expire, restart])();
    const found = names.map((name) => retained.find([name]).filter((id) => stored.has(id)));
    const latest = names.map((name) => latestByName.get(name) ?? 0);
    expect(found).toEqual(latest.map((id) => (stored.has(id) && id >= expiredBefore ? [id] : [])));
  }
});

it('returns each request that one of the names refers to', () => {
  [1, 2].forEach(storeRow);
  retained.add([toEntry(1, 'id:a'), toEntry(2, 'id:b', 'id:c')]);
  evictRow(1);
  expect(retained.find(['id:a', 'id:b', 'id:c'])).toEqual([1, 2]);
});

it('retains only the names that a score can use', () => {
  storeRow(1);
  retained.add([{ ...toEntry(1, 'id:a', 'link:b'), scoreNames: 1 }]);
  expect([retained.find(['id:a']), retained.find(['link:b'])]).toEqual([[1], []]);
});

it('follows a request that is merged into another', () => {
  [1, 2].forEach(storeRow);
  retained.add([toEntry(1, 'id:a')]);
  retained.move(1, 2);
  expect(retained.find(['id:a'])).toEqual([2]);
});

describe('a request without a row', () => {
  it('is not added if it hides no earlier entry', () => {
    retained.add([toEntry(1, 'id:a')]);
    expect(countEntries()).toBe(0);
  });

  it('is deleted once no entry with a row precedes it', () => {
    [1, 3].forEach(storeRow);
    retained.add([toEntry(1, 'id:a'), toEntry(2, 'id:a'), toEntry(3, 'id:b')]);
    retained.deleteExpiredChunk(0);
    expect(countEntries()).toBe(3);
    evictRow(1);
    retained.deleteExpiredChunk(0);
    expect(countEntries()).toBe(1);
  });

  it('is deleted in chunks, until the method reports that none remain', () => {
    const ids = Array.from({ length: 5001 }, (_, i) => i + 1);
    storeRow(1);
    retained.add(ids.map((id) => toEntry(id, 'id:a')));
    evictRow(1);
    expect([retained.deleteExpiredChunk(0), retained.deleteExpiredChunk(0), countEntries()]).toEqual([false, true, 0]);
  });
});
