/** Checks that the observation store's memory matches its database after a commit has failed. */
import { Database } from '@secagg/journal/sqlite';
import { DAY_MS } from '../../src/store/retention-limits';
import { AccountTable } from '../../src/store/observations/claims/account-table';
import { addOutcomes } from '../../src/store/observations/claims/outcomes';
import {
  abortRoundAfter,
  adopt,
  expireAfter,
  listOutcomes,
  open,
  report,
  runRound,
  score,
  sign,
  store,
} from '../quotas/quota-store';

let database: Database;

beforeEach(async () => {
  const openDatabase = jest.spyOn(Database, 'open');
  await open(sign(true));
  database = openDatabase.mock.results[0].value as Database;
  database.run('CREATE TEMP TABLE parent (id INTEGER PRIMARY KEY)');
  database.run('CREATE TEMP TABLE orphan (parent INTEGER REFERENCES parent DEFERRABLE INITIALLY DEFERRED)');
});

/** Expects `act` to fail, because SQLite rejects the COMMIT of a transaction that makes this change. */
async function failCommit(change: string, act: () => Promise<unknown>): Promise<void> {
  database.run(`CREATE TEMP TRIGGER failing AFTER ${change} BEGIN INSERT INTO orphan VALUES (1); END`);
  await expect(act()).rejects.toThrow('FOREIGN KEY');
  database.run('DROP TRIGGER failing');
}

describe('when the commit that returns the rows of an aborted round fails', () => {
  beforeEach(async () => {
    await report('c', 50);
    await failCommit('DELETE ON claim', () => abortRoundAfter(() => adopt(sign(true, ['a', 'b', 'c']))));
  });

  it('counts none of its evictions', async () => {
    expect(await store.service.status()).toMatchObject({ unlistedSkipped: 0 });
  });

  it('still drops the rows that match another pair in the retry', async () => {
    await store.service.cancelClaimsExcept([]);
    expect(addOutcomes(...(await listOutcomes()))).toEqual({ unlisted: 50 });
  });
});

describe('when the commit that settles a published round fails', () => {
  const settleAgain = async (): Promise<void> => {
    const [{ roundKey }] = (await store.service.status()).claims;
    await store.service.settleClaim({ roundKey, outcome: 'published' });
  };

  it('counts the expired requests once', async () => {
    await report('private', 10);
    await failCommit('DELETE ON claim', runRound);
    await settleAgain();
    expect(await store.service.status()).toMatchObject({ expired: 10, unlistedExpired: 10 });
  });

  it('forgets the settlement that it has cached', async () => {
    await report('a', 10);
    const close = jest.spyOn(AccountTable.prototype, 'closeClaim').mockImplementationOnce(function (
      this: AccountTable,
    ) {
      this.list();
    });
    await failCommit('DELETE ON claim', runRound);
    close.mockRestore();
    const [{ roundKey }] = (await store.service.status()).claims;
    await store.service.settleClaim({ roundKey, outcome: 'abandoned' });
    expect(addOutcomes(...(await listOutcomes()))).toEqual({ abandoned: 10 });
  });
});

it('counts a settlement once if the commit of its deletion fails', async () => {
  await report('a', 10);
  await runRound();
  await failCommit('DELETE ON account_settlement', () => expireAfter(30 * DAY_MS));
  await expireAfter(0);
  const { accepted } = await store.service.forecast({});
  expect(accepted.filter(([, reports]) => reports !== 0)).toEqual([['published', 10]]);
});

it("restores the reports' outcomes if a commit fails", async () => {
  await report('a', 10);
  await failCommit('INSERT ON observation', () => report('c', 5));
  await failCommit('DELETE ON observation', () => expireAfter(30 * DAY_MS));
  const { accepted } = await store.service.forecast({});
  expect(accepted.filter(([, reports]) => reports !== 0)).toEqual([['waiting', 10]]);
});

it('retains the earlier pairs if the commit of a policy fails', async () => {
  await failCommit('UPDATE OF signed_pairs ON period_state', () => adopt(sign(false, ['c'])));
  await report('a', 10);
  expect(await runRound()).toMatchObject({ 'a:general': { samples: 10 } });
});

it('still expects the request of a score if its commit fails', async () => {
  await score(0, 1);
  await failCommit('INSERT ON observation', () => report('a', 1));
  expect(await store.service.status()).toMatchObject({ waiting: 0, rowCounts: { unmatchedScores: 1 } });
});
