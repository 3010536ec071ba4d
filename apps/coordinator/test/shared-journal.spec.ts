import { randomBytes } from 'node:crypto';
import { createTasks } from '@secagg/fixtures/tasks';
import { PASSWORD, TestPostgres } from '@secagg/fixtures/postgres';
import { Changes } from '@secagg/http/changes';
import { startEpoch } from '@secagg/protocol/internal/core/coordinator/epochs';
import { acceptedContribution } from '@secagg/protocol/internal/core/coordinator/round-helpers';
import { type CoordinatorEvent } from '@secagg/protocol/internal/core/coordinator/state';
import { signRoster } from '@secagg/protocol/internal/core/fleet/authority';
import { updateFleet } from '@secagg/protocol/internal/core/fleet/update-fleet';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type Bytes, SecaggError } from '@secagg/schema';
import pg from 'pg';
import { pino } from 'pino';
import { type Config } from '../src/config';
import { openReplica } from '../src/replicas';
import { openPool } from '../src/replicas/connect';
import { PostgresLog } from '../src/replicas/postgres-log';
import { RolledBack } from '../src/store/checkpoint';
import { recordRound } from './support/round-events';

type Replica = Awaited<ReturnType<typeof openReplica>>;

const now = Date.UTC(2026, 0, 1);
const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the shared journal tests');
const getErrorCode = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'done',
    (error: unknown) => (error instanceof SecaggError ? error.code : String(error)),
  );
const nothing = () => ({ events: [], reply: undefined });

(server ? describe : describe.skip)('shared journal', () => {
  const fleet = new LocalFleet({ routers: 4, committee: { size: 4, threshold: 2 }, random: randomBytes, nowMs: now });
  const { documents } = fleet.coordinator.state.view;
  const published = recordRound(fleet, now);
  const opened: Replica[] = [];
  let url: string;

  const open = async (say: (line: string) => void = () => undefined): Promise<Replica> => {
    const replica = await openReplica(
      {
        config: {} as Config,
        authorityKey: fleet.authority.publicKey,
        documents,
        validateFleet: () => Promise.resolve(),
        changes: new Changes(),
        tasks: createTasks(),
        logger: pino({ level: 'trace' }, { write: say }),
        now: () => now,
        onFailure: (error) => {
          throw error;
        },
      },
      url,
    );
    opened.push(replica);
    return replica;
  };
  const query = async <T extends object>(text: string): Promise<T[]> => {
    const client = new pg.Client(url);
    await client.connect();
    try {
      return (await client.query<T>(text)).rows;
    } finally {
      await client.end();
    }
  };
  const epochs = async ({ journal }: Replica): Promise<number[]> => {
    await journal.fresh();
    return [...journal.state.epochs.keys()];
  };

  const countRecoveries = async (): Promise<number> =>
    (await query("SELECT FROM journal WHERE type = 'restored'")).length;

  beforeEach(() => {
    url = (server as TestPostgres).createDatabase();
  });
  afterEach(async () => {
    await Promise.all(opened.splice(0).map(({ close }) => close()));
  });
  afterAll(() => server?.stop());

  it('serialises concurrent steps and delivers each event once, in order', async () => {
    const replicas = await Promise.all([open(), open(), open()]);
    const heard: number[][] = replicas.map(() => []);
    replicas.forEach(({ journal }, i) =>
      journal.onEvent((event) => {
        if (event.type === 'epoch-started') heard[i].push(event.terms.epoch);
      }),
    );
    const steps = Array.from({ length: 60 }, (_, i) =>
      replicas[i % 3].journal.commit((state) => startEpoch(state, 1000, now)),
    );
    const numbers = (await Promise.all(steps)).map(({ epoch }) => epoch);
    const all = Array.from({ length: 60 }, (_, i) => i + 1);
    expect([...numbers].sort((a, b) => a - b)).toEqual(all);
    for (const [i, replica] of replicas.entries()) {
      expect(await epochs(replica)).toEqual(all);
      expect(heard[i]).toEqual(all);
    }
    expect(await query('SELECT count(*)::int AS n, max(id)::int AS max FROM journal')).toEqual([{ n: 61, max: 61 }]);
  });

  it("propagates a step's error without writing anything for it", async () => {
    const { journal } = await open();
    const refused = journal.commit(() => {
      throw new SecaggError('policy', 'not this');
    });
    const beside = journal.commit((state) => startEpoch(state, 1000, now));
    expect(await getErrorCode(refused)).toBe('policy');
    expect((await beside).epoch).toBe(1);
    expect(await query('SELECT type FROM journal ORDER BY id')).toEqual([
      { type: 'fleet-updated' },
      { type: 'epoch-started' },
    ]);
  });

  it('rolls back a failed commit and sends no reply based on it', async () => {
    const [replica, other] = await Promise.all([open(), open()]);
    const { journal } = replica;
    const settled = journal.reading();
    const failing = journal.commit((state) => {
      server?.endTransactions(url);
      return startEpoch(state, 1000, now);
    });
    const beside = journal.commit((state) => startEpoch(state, 1000, now));
    expect(await Promise.all([failing, beside].map(getErrorCode))).toEqual(['unavailable', 'unavailable']);
    // A reader that started before the failure may have seen state that was rolled back.
    expect(await getErrorCode(settled())).toBe('unavailable');
    expect(await epochs(replica)).toEqual([]);
    expect(await getErrorCode(journal.reading()())).toBe('done');
    expect((await other.journal.commit((state) => startEpoch(state, 1000, now))).epoch).toBe(1);
    expect(await epochs(replica)).toEqual([1]);
  });

  it('logs database errors without the password', async () => {
    const lines: string[] = [];
    const { journal } = await open((line) => lines.push(line));
    for (let i = 0; i < 3; i++) {
      expect(
        await getErrorCode(
          journal.commit((state) => {
            server?.endTransactions(url);
            return startEpoch(state, 1000, now);
          }),
        ),
      ).toBe('unavailable');
    }
    expect(lines.filter((line) => line.includes('the database is unavailable')).length).toBeGreaterThan(0);
    expect(lines.join('')).not.toContain(PASSWORD);
    expect(url).toContain(PASSWORD);
  });

  it('becomes unavailable on an entry from a newer release', async () => {
    const { journal } = await open();
    await query("INSERT INTO journal (id, type, body) VALUES (2, 'from-the-future', '\\xa0')");
    expect(await getErrorCode(journal.fresh())).toBe('unavailable');
    expect(await getErrorCode(journal.commit((state) => startEpoch(state, 1000, now)))).toBe('unavailable');
    await query('DELETE FROM journal WHERE id = 2');
    expect((await journal.commit((state) => startEpoch(state, 1000, now))).epoch).toBe(1);
  });

  it('applies a step once if its commit acknowledgement was lost', async () => {
    const replica = await open();
    const delivered: [type: string, elsewhere: boolean][] = [];
    replica.journal.onEvent(({ type }, elsewhere) => delivered.push([type, elsewhere]));
    const carryOut = PostgresLog.prototype.runTransaction;
    const spy = jest.spyOn(PostgresLog.prototype, 'runTransaction').mockImplementationOnce(async function lost(
      this: PostgresLog,
      ...args: unknown[]
    ) {
      await carryOut.apply(this, args as never);
      throw new Error('Connection terminated unexpectedly');
    });
    expect(await getErrorCode(replica.journal.commit((state) => startEpoch(state, 1000, now)))).toBe('unavailable');
    spy.mockRestore();
    expect(await epochs(replica)).toEqual([1]);
    expect(delivered).toEqual([['epoch-started', false]]);
    expect((await replica.journal.commit((state) => startEpoch(state, 1000, now))).epoch).toBe(2);
  });

  it('delivers no event of a transaction that COMMIT rejects', async () => {
    const replica = await open();
    const onEvent = jest.fn();
    replica.journal.onEvent(onEvent);
    await query(`CREATE FUNCTION reject() RETURNS trigger AS $$ BEGIN RAISE 'rejected'; END $$ LANGUAGE plpgsql;
      CREATE CONSTRAINT TRIGGER reject AFTER INSERT ON journal INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION reject()`);
    expect(await getErrorCode(replica.journal.commit((state) => startEpoch(state, 1000, now)))).toBe('unavailable');
    await query('DROP TRIGGER reject ON journal');
    expect(await epochs(replica)).toEqual([]);
    expect(onEvent).not.toHaveBeenCalled();
    expect((await replica.journal.commit((state) => startEpoch(state, 1000, now))).epoch).toBe(1);
  });

  it('fences off a replica that stalls while holding the lock', async () => {
    const { journal } = await open();
    const pool = openPool(url, 1);
    let goOn: () => void = () => undefined;
    const taken = new Promise<void>((resolve) => {
      goOn = resolve;
    });
    let isIn: () => void = () => undefined;
    const inTransaction = new Promise<void>((resolve) => {
      isIn = resolve;
    });
    const still = getErrorCode(
      new PostgresLog(pool).runTransaction(1, async (transaction) => {
        isIn();
        await taken;
        await transaction.append([{ id: 2, type: 'epoch-started', body: new Uint8Array(1) }]);
      }),
    );
    await inTransaction;
    let outcome: string;
    do outcome = await getErrorCode(journal.commit((state) => startEpoch(state, 1000, now)));
    while (outcome === 'unavailable');
    expect(outcome).toBe('done');
    goOn();
    expect(await still).not.toBe('done');
    expect(await query('SELECT id::int, type FROM journal ORDER BY id')).toEqual([
      { id: 1, type: 'fleet-updated' },
      { id: 2, type: 'epoch-started' },
    ]);
    await journal.fresh();
    expect([...journal.state.epochs.keys()]).toEqual([1]);
    await pool.end();
  });

  it("accepts an operator's nonce once across replicas", async () => {
    const [one, two] = await Promise.all([open(), open()]);
    const nonce = (value: number) => ({
      operator: 'o',
      nonce: new Uint8Array([value]) as Bytes,
      expiresAtMs: Date.now() + 60_000,
    });
    const outcomes = await Promise.all([
      getErrorCode(one.journal.commit(nothing, nonce(1))),
      getErrorCode(one.journal.commit(nothing, nonce(1))),
      getErrorCode(two.journal.commit(nothing, nonce(1))),
      getErrorCode(two.journal.commit(nothing, nonce(2))),
    ]);
    expect(outcomes.sort()).toEqual(['done', 'done', 'duplicate', 'duplicate']);
    // A rejected step does not consume the nonce.
    const refused = one.journal.commit(() => {
      throw new SecaggError('policy', 'not this');
    }, nonce(3));
    expect(await getErrorCode(refused)).toBe('policy');
    expect(await getErrorCode(two.journal.commit(nothing, nonce(3)))).toBe('done');
  });

  it('leaves a round open if the clock moves back before its deadline', async () => {
    const { key, events } = published;
    const { journal } = await open();
    const announced = events.findIndex(({ type }) => type === 'round-announced');
    for (const event of events.slice(0, announced + 1)) await journal.record(() => [event]);
    // Only the decision before the transaction, which reads the database's clock again, finds the round due.
    const closing = events.filter(({ type }) => type === 'round-closed');
    await journal.recordIfDue(() => closing.splice(0));
    expect(journal.state.rounds.get(key)?.phase).toBe('collecting');
  });

  it("restores a released round's ledger on a replica that missed it", async () => {
    const { key, events } = published;
    const [active, idle] = await Promise.all([open(), open()]);
    // Keep the second replica from following the journal until the round is released.
    const follow = jest.spyOn(PostgresLog.prototype, 'newer').mockRejectedValue(new Error('held up'));
    // Use the replicas' format, in which contributions are listed in the journal only when the round closes.
    const accepted = events.flatMap((event) => (event.type === 'contribution-accepted' ? [event] : []));
    const headers = accepted.map(({ bytes }) => acceptedContribution(bytes).checked.signed);
    for (const event of events.filter(({ type }) => type !== 'contribution-accepted')) {
      const list: CoordinatorEvent[] =
        event.type === 'round-closed' ? [{ type: 'contributions-listed', key, headers }] : [];
      await active.journal.commit(() => ({ events: [...list, event], reply: undefined }));
    }
    await active.journal.commit(() => ({ events: [{ type: 'round-released', key }], reply: undefined }));
    expect(active.journal.state.rounds.has(key)).toBe(false);
    expect(await query(`SELECT count(*)::int AS n FROM journal WHERE round_key = '${key}'`)).toEqual([{ n: 0 }]);
    follow.mockRestore();
    await idle.journal.fresh();
    expect((await idle.journal.commit((state) => startEpoch(state, 1000, now))).epoch).toBe(2);
    const fresh = await open();
    for (const { journal } of [active, idle, fresh]) {
      expect(journal.state.rounds.size).toBe(0);
      expect(journal.state.latestRound).toEqual(fleet.coordinator.state.latestRound);
      expect(journal.state.ledgers).toEqual(fleet.coordinator.state.ledgers);
      expect(journal.state.epoch?.hash).toEqual(fleet.coordinator.state.epoch?.hash);
    }
    expect(await query("SELECT kind FROM tasks WHERE kind = 'prune'")).toEqual([{ kind: 'prune' }]);
    expect(await countRecoveries()).toBe(0);
  });

  describe('when the database loses its last commits', () => {
    const startNext = async ({ journal }: Replica): Promise<number> =>
      (await journal.commit((state) => startEpoch(state, 1000, now))).epoch;
    /** Stops the replicas' polls, so that the test chooses which query meets the rollback. */
    const holdPolls = () =>
      jest.spyOn(PostgresLog.prototype, 'newer').mockRejectedValue(new SecaggError('unavailable', 'held up'));
    afterEach(() => jest.restoreAllMocks());

    it('continues above the lost numbers, without a gap in the journal', async () => {
      const replica = await open();
      holdPolls();
      for (let i = 0; i < 3; i++) await startNext(replica);
      await query('DELETE FROM journal WHERE id > 2');
      expect(await startNext(replica)).toBeGreaterThan(3 + 4096);
      expect(await query('SELECT id::int, type FROM journal WHERE id > 2 ORDER BY id')).toEqual([
        { id: 3, type: 'restored' },
        { id: 4, type: 'epoch-started' },
      ]);
    });

    it('does not recover if only a stale read lacks the commits', async () => {
      const replica = await open();
      await startNext(replica);
      const replay = jest.spyOn(PostgresLog.prototype, 'everything').mockRejectedValueOnce(new RolledBack());
      jest.spyOn(PostgresLog.prototype, 'runTransaction').mockRejectedValueOnce(new RolledBack());
      expect(await startNext(replica)).toBe(2);
      expect(replay).toHaveBeenCalled();
      expect(await countRecoveries()).toBe(0);
    });

    it('continues above a lost recovery', async () => {
      const replica = await open();
      await startNext(replica);
      await query('DELETE FROM journal WHERE id > 1');
      const lost = await startNext(replica);
      await query('DELETE FROM journal WHERE id > 1');
      expect(await startNext(replica)).toBeGreaterThan(lost + 4096);
    });

    it('notices that another replica has reused the ids', async () => {
      const replica = await open();
      holdPolls();
      await startNext(replica);
      await query('DELETE FROM journal WHERE id > 1');
      await (await open()).journal.commit((state) => startEpoch(state, 2000, now));
      expect(await startNext(replica)).toBeGreaterThan(4096);
    });

    it('notices the loss after a commit has failed', async () => {
      const replica = await open();
      await startNext(replica);
      const failing = replica.journal.commit((state) => {
        server?.endTransactions(url);
        return startEpoch(state, 1000, now);
      });
      expect(await getErrorCode(failing)).toBe('unavailable');
      await query('DELETE FROM journal WHERE id > 1');
      expect(await startNext(replica)).toBeGreaterThan(4096);
    });

    it('recovers once for three replicas', async () => {
      const replicas = await Promise.all([open(), open(), open()]);
      await startNext(replicas[0]);
      await Promise.all(replicas.map(epochs));
      await query('DELETE FROM journal WHERE id > 1');
      const numbers = await Promise.all(replicas.map(startNext));
      expect(new Set(numbers).size).toBe(3);
      expect(Math.min(...numbers)).toBeGreaterThan(4096);
      expect(await countRecoveries()).toBe(1);
    });

    it('notices a recovery after retention has deleted the reused id', async () => {
      const [active, idle] = await Promise.all([open(), open()]);
      holdPolls();
      await startNext(active);
      await startNext(idle);
      await active.journal.commit(nothing);
      await query('DELETE FROM journal WHERE id > 1');
      const epoch = await startNext(active);
      await active.journal.record(() => [{ type: 'epochs-released', epochs: [epoch] }]);
      expect(await startNext(idle)).toBeGreaterThan(4096);
      expect(await countRecoveries()).toBe(1);
    });

    it('stores a lost revocation again', async () => {
      const replica = await open();
      const { certificates, issued_at_ms: issuedAtMs, not_after_ms: notAfterMs } = fleet.view.roster;
      const roster = signRoster(fleet.authority, {
        version: 2,
        issuedAtMs,
        notAfterMs,
        certificates,
        revokedSerials: [5],
      });
      await replica.journal.record((state) => updateFleet(state.view, { ...documents, roster }));
      await query('DELETE FROM journal WHERE id > 1');
      await replica.journal.fresh();
      expect([...(await open()).journal.state.view.revoked]).toEqual([5]);
    });

    it('does not mistake a deleted entry for a loss', async () => {
      const [active, idle] = await Promise.all([open(), open()]);
      holdPolls();
      await startNext(active);
      await startNext(idle);
      await active.journal.record(() => [{ type: 'epochs-released', epochs: [2] }]);
      await idle.journal.commit(nothing);
      expect([...idle.journal.state.epochs.keys()]).toEqual([1]);
      expect(await countRecoveries()).toBe(0);
    });
  });
});
