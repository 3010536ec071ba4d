/** Tests the round store and the journal on both databases. See postgres-store.spec.ts for the replica features. */
import { DatabaseSync, type StatementSync } from 'node:sqlite';
import { type RoundParticipation } from '@secagg/coordinator-api/coordinator/round-details';
import { type Bytes, type PartyId } from '@secagg/schema';
import { whenUnlocked } from '@secagg/journal/sqlite';
import { lockedBy } from '@secagg/test-support/lock';
import { type JournalTransaction, type UsedNonce } from '../src/store/journal-log';
import { PRUNE_RECORDS } from '../src/store/round-store';
import { openSqlite } from '../src/store/sqlite';
import {
  type Opened,
  all,
  append,
  bytes,
  contribution,
  entry,
  kinds,
  onFile,
  path,
  replay,
  useDatabase,
} from './support/stores';

describe.each(kinds)('the store on %s', (name, place, open) => {
  const opened = useDatabase(place, open);

  it('replaces the record of a round that was decided late', async () => {
    const record = { key: 'a/9', cluster: 'a', round: 9, contributions: 1, finishedAtMs: 1 };
    await opened.store.finishRound({ ...record, phase: 'undecided' });
    const decision = bytes(20);
    await opened.store.finishRound({ ...record, phase: 'aborted', decision }, { transcript: bytes(1) });
    expect(await opened.store.finishedRound('a/9')).toEqual({ ...record, phase: 'aborted', decision });
    await opened.store.finishRound(
      { ...record, key: 'a/10', round: 10, phase: 'published' },
      { transcript: bytes(1), signal: 'ten' },
    );
    await opened.store.finishRound(
      { ...record, key: 'a/8', round: 8, phase: 'published' },
      { transcript: bytes(1), signal: 'eight' },
    );
    expect(await opened.store.latestSignal('a')).toBe('ten');
    expect(await opened.store.latestSignal('b')).toBeUndefined();
    expect(await opened.store.finishedRound('a/7')).toBeUndefined();
  });

  it("ignores a replica's outdated view of who took part", async () => {
    const { store } = opened;
    const attestedBy = (count: number): RoundParticipation => ({ attested: { count } }) as RoundParticipation;
    await store.finishRound({
      key: 'a/1',
      cluster: 'a',
      round: 1,
      phase: 'published',
      contributions: 3,
      finishedAtMs: 1,
    });
    await store.participation.write('a/1', 'undecided', attestedBy(0));
    expect(await store.participation.read('a/1')).toBeUndefined();
    for (const count of [1, 2, 1]) await store.participation.write('a/1', 'published', attestedBy(count));
    expect(await store.participation.read('a/1')).toEqual(attestedBy(2));
  });

  it('prefers and retains the latest non-empty signal', async () => {
    const finish = (round: number, signal: string, isEmpty: boolean) =>
      opened.store.finishRound(
        { key: `a/${round}`, cluster: 'a', round, phase: 'published', contributions: 1, finishedAtMs: round },
        { transcript: bytes(1), signal, isEmpty },
      );
    await finish(1, 'nothing', true);
    await finish(2, 'nothing again', true);
    expect(await opened.store.latestSignal('a')).toBe('nothing again');
    expect(await opened.store.latestEmptySignal('a', 0)).toBe('nothing again');
    await finish(3, 'three', false);
    await finish(4, 'nothing once more', true);
    expect(await opened.store.latestEmptySignal('a', 0)).toBe('nothing once more');
    expect(await opened.store.latestSignal('a')).toBe('three');
    expect(await opened.store.pruneRecords(9)).toBe(3);
    expect(await opened.store.latestSignal('a')).toBe('three');
    await finish(5, 'five', false);
    expect(await opened.store.latestSignal('a')).toBe('five');
  });

  it("prunes expired records except each cluster's latest signal", async () => {
    const finish = (cluster: string, round: number, signal?: string) =>
      opened.store.finishRound(
        {
          key: `${cluster}/${round}`,
          cluster,
          round,
          phase: signal === undefined ? 'aborted' : 'published',
          contributions: 1,
          finishedAtMs: round,
        },
        signal === undefined ? undefined : { transcript: bytes(1), signal },
      );
    for (let round = 1; round <= 5; round++) await finish('a', round, round === 5 ? undefined : `a${round}`);
    await finish('b', 1);
    await finish('b', 9, 'b9');
    expect(await opened.store.pruneRecords(6)).toBe(5);
    expect(await opened.store.latestSignal('a')).toBe('a4');
    expect(await opened.store.latestSignal('b')).toBe('b9');
    expect(await opened.store.finishedRound('a/3')).toBeUndefined();
    expect(await opened.store.finishedRound('a/4')).toMatchObject({ round: 4 });
    expect(await opened.store.pruneRecords(6)).toBe(0);
  });

  it('prunes a backlog of records in steps', async () => {
    const rows = Array.from({ length: 3 * PRUNE_RECORDS }, (_, i) => ({
      round_key: `a/${i + 1}`,
      cluster: 'a',
      round: i + 1,
      phase: 'aborted' as const,
      contributions: 0,
      finished_at_ms: 1,
    }));
    await opened.db.insertInto('finished_rounds').values(rows).execute();
    expect(await opened.store.pruneRecords(2, () => true)).toBe(PRUNE_RECORDS);
    expect(await opened.store.pruneRecords(2)).toBe(2 * PRUNE_RECORDS);
  });

  it('stores no record if its write fails', async () => {
    const record = { key: 'a/2', cluster: 'a', round: 2, phase: 'published', finishedAtMs: 1 } as const;
    const writing = opened.store.finishRound({ ...record, contributions: null as never }, { transcript: bytes(1) });
    await expect(writing).rejects.toThrow(name === 'PostgreSQL' ? 'the database is unavailable' : /NOT NULL/);
    await opened.reopen();
    expect(await opened.store.finishedRound('a/2')).toBeUndefined();
  });

  it('replays the journal in order after reopening', async () => {
    const entries = [
      entry(1, 'fleet-updated'),
      entry(2, 'round-announced', 'a/1'),
      entry(3, 'x', 'a/1', bytes(70_000)),
    ];
    await Promise.all([append(opened.log, entries.slice(0, 2)), append(opened.log, entries.slice(2))]);
    await opened.reopen();
    const given = name === 'PostgreSQL' ? entries.map(({ id, type, body }) => ({ id, type, body })) : entries;
    expect(await replay(opened.log)).toEqual(given);
  });

  it('commits a transaction atomically', async () => {
    await append(opened.log, [entry(1, 'fleet-updated')]);
    const twice = opened.log.runTransaction(1, async (transaction) => {
      await transaction.append([entry(2, 'x')]);
      await transaction.append([entry(1, 'y')]);
    });
    await expect(twice).rejects.toThrow(/unique/i);
    expect((await replay(opened.log)).map(({ id }) => id)).toEqual([1]);
  });

  it('deletes entries by round or epoch key and stores the snapshot', async () => {
    const keys = ['a/1', 'epoch/1', 'epoch/2', 'epoch/12', 'a/2'];
    await append(
      opened.log,
      keys.map((key, i) => entry(i + 1, key, key)),
    );
    await opened.log.runTransaction(0, async (transaction) => {
      await transaction.removeEntries(['a/1', 'epoch/1', 'epoch/2']);
      await transaction.putSnapshot(bytes(5));
    });
    await opened.reopen();
    expect((await replay(opened.log)).map(({ type }) => type)).toEqual(['epoch/12', 'a/2']);
    expect(await opened.log.everything(async (_, snapshot) => snapshot)).toHaveLength(5);
  });

  it('deletes superseded fleet documents that no remaining round needs', async () => {
    const [first, second, ...others] = Array.from({ length: 9 }, () => bytes(5));
    const documents = (id: number, body: Bytes) => entry(id, 'fleet-updated', undefined, body);
    await append(opened.log, [
      documents(1, first),
      entry(2, 'epoch-started', 'epoch/1'),
      documents(3, second),
      entry(4, 'round-announced', 'a/1'),
      ...others.map((body, i) => documents(i + 5, body)),
    ]);
    const kept = async () => {
      await opened.log.runTransaction(0, (transaction) => transaction.removeReplaced([]));
      const rows = await replay(opened.log);
      return rows.flatMap(({ id, type, body }) => (type === 'fleet-updated' ? [[id, body]] : []));
    };
    const last = [8, 9, 10, 11].map((id) => [id, others[id - 5]]);
    // The first entry now holds the documents that the oldest round was announced under.
    expect(await kept()).toEqual([[1, second], [3, second], ...last]);
    await opened.log.runTransaction(0, (transaction) => transaction.removeEntries(['a/1']));
    expect(await kept()).toEqual([[1, others[3]], ...last]);
    expect(await kept()).toEqual([[1, others[3]], ...last]);
  });

  it('retains fleet documents that evidence was verified against', async () => {
    const all = Array.from({ length: 7 }, () => bytes(5));
    await append(opened.log, [
      entry(1, 'fleet-updated', undefined, all[0]),
      entry(2, 'fleet-updated', undefined, all[1]),
      entry(3, 'misbehaviour-proven'),
      ...all.slice(2).map((body, i) => entry(i + 4, 'fleet-updated', undefined, body)),
    ]);
    await opened.log.runTransaction(0, (transaction) => transaction.removeReplaced([]));
    const bodies = (await replay(opened.log)).flatMap(({ type, body }) => (type === 'fleet-updated' ? [body] : []));
    expect(bodies).toEqual([all[1], all[1], ...all.slice(3)]);
  });

  it('deletes answered certificate requests once replicas have seen them', async () => {
    const [waiting, answered, recent] = [1, 2, 3].map((id) => entry(id, 'enrolment-asked'));
    await append(opened.log, [waiting, answered, entry(1000, 'x'), { ...recent, id: 1001 }, entry(1003, 'y')]);
    await opened.log.runTransaction(0, (transaction) => transaction.removeReplaced([waiting.body]));
    expect((await replay(opened.log)).map(({ id }) => id)).toEqual([1, 1000, 1001, 1003]);
  });

  it('stores nonces durably and deletes expired ones', async () => {
    const [early, late] = [1000, 2000].map((expiresAtMs) => ({ operator: 'o', nonce: bytes(16), expiresAtMs }));
    const other: UsedNonce = { ...early, operator: 'p' };
    const used = (
      nonces: UsedNonce[],
      act: (transaction: JournalTransaction) => Promise<void> = async () => undefined,
    ) =>
      opened.log.runTransaction(0, async (transaction) => {
        const found = await transaction.used(nonces);
        await act(transaction);
        return found;
      });
    await used([], (transaction) => transaction.useNonces([early], 1000));
    await opened.reopen();
    expect(await used([early, late, other])).toEqual([early]);
    // A temporary clock jump must not make the latest nonces reusable.
    await used([], (transaction) => transaction.useNonces([late], 1e9));
    expect(await used([early, late])).toEqual([early, late]);
    const later = Array.from({ length: 16 }, (_, i): UsedNonce => ({
      ...late,
      nonce: bytes(16),
      expiresAtMs: 3000 + i,
    }));
    await used([], (transaction) => transaction.useNonces(later, 1001));
    await used([], (transaction) => transaction.useNonces([{ ...late, nonce: bytes(16) }], 1001));
    expect(await used([early, late])).toEqual([late]);
  });
});

describe('the embedded database', () => {
  let file: string;
  let opened: Opened;
  beforeEach(async () => {
    file = path();
    opened = await onFile(file);
  });
  afterEach(() => opened.close());

  it('stores contributions in the journal and deletes them with their round', async () => {
    const { log, store } = opened;
    const many = Array.from({ length: 50 }, (_, i) => contribution(i + 1, 'a/1', `r${String(i).padStart(2, '0')}`));
    const elsewhere = contribution(51, 'b/1', 'r00');
    await append(log, [...many, elsewhere]);
    expect(await replay(log)).toEqual([...many, elsewhere]);
    const expected = many.map((each) => each.contribution);
    const [first, second] = await Promise.all([all(store.contributions('a/1')), all(store.contributions('a/1'))]);
    expect([first, second]).toEqual([expected, expected]);
    expect(await all(store.contributions('a/1', ['r07', 'absent', 'r03'] as PartyId[]))).toEqual([
      expected[7],
      expected[3],
    ]);
    await log.runTransaction(0, (transaction) => transaction.removeEntries(['a/1']));
    expect(await replay(log)).toEqual([elsewhere]);
    expect(await all(store.contributions('a/1'))).toEqual([]);
    expect(await all(store.contributions('b/1'))).toHaveLength(1);
  });

  it('avoids retaining large values in cached statements', async () => {
    const { log } = opened;
    const prepare = jest.spyOn(DatabaseSync.prototype, 'prepare');
    const prepared = (table: string) =>
      prepare.mock.calls.filter(([sql]) => /^insert/i.test(sql) && sql.includes(table));
    try {
      let id = 0;
      for (let size = 1; size <= 20; size++)
        await append(
          log,
          Array.from({ length: size }, () => contribution(++id, 'a/1', `r${id}`)),
        );
      expect(prepared('contributions')).toHaveLength(1);
      await append(log, [entry(++id, 'answer-received', 'a/1', bytes(2 ** 20 + 1))]);
      const retained = prepare.mock.results.map(({ value }) => (value as StatementSync).expandedSQL.length);
      expect(prepared('INTO journal')).toHaveLength(1);
      expect(Math.max(...retained)).toBeLessThan(2 ** 20);
    } finally {
      prepare.mockRestore();
    }
  });

  it("waits asynchronously for another process's lock, up to a timeout", async () => {
    const { log, store } = opened;
    await append(log, [entry(1, 'fleet-updated')]);
    const release = await lockedBy(file);
    expect(await replay(log)).toHaveLength(1);
    const transactions = [append(log, [entry(2, 'x')]), append(log, [entry(3, 'y')])];
    let tries = 0;
    const inVain = whenUnlocked(() => {
      tries += 1;
      throw Object.assign(new Error('database is locked'), { code: 'SQLITE_BUSY' });
    }, 100);
    await expect(inVain).rejects.toMatchObject({ code: 'unavailable' });
    expect(tries).toBeGreaterThan(1);
    await release();
    await Promise.all(transactions);
    await store.check();
    expect((await replay(log)).map(({ type }) => type)).toEqual(['fleet-updated', 'x', 'y']);
  });

  it('rejects a second process', async () => {
    await expect(openSqlite(file)).rejects.toThrow('in use by another process');
  });
});
