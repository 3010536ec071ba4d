/** Checks the account and its symptoms against what the test has reported to a real store. */
import { join } from 'node:path';
import { listAccountLines } from '@secagg/conditions/layout';
import { NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { Database } from '@secagg/journal/sqlite';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { renderAccount } from '../../src/monitoring/account-summary';
import { checkLastRejection } from '../../src/monitoring/problems';
import { listSymptoms } from '../../src/monitoring/symptoms';
import { AccountTable } from '../../src/store/observations/claims/account-table';
import { type ClaimOutcome } from '../../src/store/observations/claims/claims';
import { observationMigrations, OBSERVATIONS_FILE } from '../../src/store/observations/observation-migrations';
import { ObservationTable } from '../../src/store/observations/rows/observations';
import { createPayload, createSpan, wrapSpans } from '../support/named-calls';
import { SharingStore } from '../support/sharing-store';
import { createLayout, sumRound } from '../support/summed-rounds';
import { useTestFolder } from '../support/test-directory';

const PERIOD_MS = 60_000;
const PAIR_LIMIT = 400;
const SETTINGS = { cluster: 'ab'.repeat(8) as never };
const NO_ROUNDS = { participations: [], last_refusal: null };
const layout = createSignedLayout({ pairs: { models: ['a', 'b'], maxRequests: PAIR_LIMIT } });
const directory = useTestFolder();
let store: SharingStore;
let startMs: number;
let missed: KnownRound[];

beforeEach(async () => {
  store = new SharingStore(directory(), { layout, privacy_units: ['request'], periods: { min_ms: PERIOD_MS } });
  startMs = store.nowMs;
  missed = [];
  await store.open(SETTINGS);
  await store.service.setSignedPairs(layout.pairs);
  await store.service.setPeriodTerms({ minMs: PERIOD_MS, layout });
});
afterEach(() => store.service.close());

async function report(requestsByModel: Record<string, number>, atMs = store.nowMs): Promise<void> {
  for (const [model, length] of Object.entries(requestsByModel))
    await store.report(Array.from({ length }, () => createPayload(model, model, atMs)));
}

const reportStale = (requests: number): Promise<void> => report({ a: requests }, store.nowMs - 2 * PERIOD_MS);

async function joinRound(outcome: ClaimOutcome = 'published'): Promise<void> {
  store.nowMs += PERIOD_MS;
  await store.runRound({ startMs, keys: ['a:general'], minParticipantsPerGroup: 3 }, outcome);
  if (outcome !== 'unused') startMs = store.nowMs;
}

/** Returns a function that settles the round. */
async function joinUndecidedRound(): Promise<(outcome: ClaimOutcome) => Promise<void>> {
  const settle = jest.spyOn(store.service, 'settleClaim').mockResolvedValueOnce();
  await joinRound();
  const [[claim]] = settle.mock.calls;
  settle.mockRestore();
  return (outcome) => store.service.settleClaim({ ...claim, outcome });
}

const verifyMissedRounds = (): Promise<void> =>
  store.service.learnRounds({ added: missed, kept: missed.map(({ cluster, round }) => roundKey(cluster, round)) });

function missRound(round: number): void {
  store.nowMs += PERIOD_MS;
  const period = { startMs, endMs: store.nowMs };
  missed.push({ ...sumRound(createLayout(), [], round), isOurs: false, timeMs: store.nowMs + 1000, period });
  startMs = store.nowMs;
}

const readAccount = async () =>
  renderAccount(await store.service.describeAccount(), { nextRoundMs: undefined, obstacle: undefined });

/** Returns the current period first. */
async function listOutcomes(): Promise<object[]> {
  const { current, periods } = await readAccount();
  return [current, ...periods].map(({ outcomes }) => outcomes);
}

async function readSymptoms(): Promise<Record<string, string>> {
  const schedule = { periodMs: PERIOD_MS, verifiedRound: undefined, nowMs: store.nowMs };
  const symptoms = listSymptoms(await store.service.describeAccount(), NO_ROUNDS, schedule);
  return Object.fromEntries(symptoms.map(({ reason, severity }) => [reason, severity]));
}

describe('with requests of several kinds', () => {
  const omitted = { unlisted: 30, unsampled: 5, stale: 1 };
  beforeEach(async () => {
    await report({ a: PAIR_LIMIT + 5, private: 30 });
    await reportStale(1);
  });

  it('retains every reason after a round and a restart', async () => {
    await joinRound();
    await reportStale(2);
    await store.restart(SETTINGS);
    expect(await listOutcomes()).toEqual([{ stale: 2 }, { published: PAIR_LIMIT, ...omitted }]);
    expect((await readAccount()).periods[0].summary).toBe(
      '436 requests. 400 were published, 30 had an unlisted model, 5 were outside the random sample and 1 was ' +
        'reported more than a period late.',
    );
    expect(await readSymptoms()).toEqual({});
  });

  it('returns them to the current period if the round aborts', async () => {
    const settle = await joinUndecidedRound();
    await reportStale(2);
    expect(await listOutcomes()).toEqual([{ stale: 2 }, { in_round: PAIR_LIMIT, ...omitted }]);
    await settle('unused');
    expect(await listOutcomes()).toEqual([{ waiting: PAIR_LIMIT, ...omitted, stale: 3 }]);
  });

  it('reports a round that is abandoned after a later one', async () => {
    const settle = await joinUndecidedRound();
    await report({ a: 10 });
    await joinRound();
    await settle('abandoned');
    expect(await listOutcomes()).toEqual([{}, { published: 10 }, { abandoned: PAIR_LIMIT, ...omitted }]);
    expect(await readSymptoms()).toEqual({ requests_lost: 'due' });
  });

  it('counts only listed requests as expired', async () => {
    store.nowMs += 169 * HOUR_MS;
    await store.service.deleteExpired();
    expect(await listOutcomes()).toEqual([{ expired: PAIR_LIMIT + 5, unlisted: 30, stale: 1 }]);
    expect(await readSymptoms()).toHaveProperty('requests_lost');
  });

  it('forgets a period after 28 days', async () => {
    await joinRound();
    await store.service.deleteExpired(store.nowMs + 27 * 24 * HOUR_MS);
    expect(await listOutcomes()).toHaveLength(2);
    await store.service.deleteExpired(store.nowMs + 29 * 24 * HOUR_MS);
    expect(await listOutcomes()).toEqual([{}]);
  });

  it('starts again after a restore', async () => {
    await joinRound();
    await reportStale(1);
    await store.service.clear();
    expect(await listOutcomes()).toEqual([{}]);
  });
});

it('records a claim once although its release takes several transactions', async () => {
  await report({ a: 1, private: 2100 });
  await joinRound();
  expect(await listOutcomes()).toEqual([{}, { published: 1, unlisted: 2100 }]);
});

it('counts a batch once if its first write fails', async () => {
  const call = { 'gen_ai.request.model': 'a', 'gen_ai.usage.output_tokens': '5' };
  const spans = ['chat', 'converse'].map((name) => createSpan({ ...call, 'gen_ai.operation.name': name }, store.nowMs));
  const write = jest.spyOn(AccountTable.prototype, 'recordArrival').mockImplementationOnce(() => {
    throw new Error('disk I/O error');
  });
  expect(await store.report(wrapSpans(spans), 'traces')).toHaveProperty('problem');
  write.mockRestore();
  await store.report(wrapSpans(spans), 'traces');
  expect(await listOutcomes()).toEqual([{ waiting: 1 }]);
  expect((await store.service.status()).unknownNames.unknown_operations).toEqual({ converse: 1 });
});

it('does not settle with counts from an incompletely assigned claim', async () => {
  await joinRound();
  await report({ a: 20, private: 7 });
  missRound(8);
  await verifyMissedRounds();
  const assign = jest.spyOn(ObservationTable.prototype, 'assignChunk').mockImplementation(() => {
    throw new Error('database or disk is full');
  });
  const settle = await joinUndecidedRound();
  await readAccount();
  assign.mockRestore();
  await settle('published');
  expect(await listOutcomes()).toEqual([{}, {}, { missed_round: 20, unlisted: 7 }, {}]);
});

it('settles, expires and reports although a stored period is corrupted', async () => {
  await joinRound();
  await store.service.close();
  const database = Database.open(join(directory(), OBSERVATIONS_FILE), observationMigrations);
  database.run("UPDATE account_settlement SET body = 'corrupted'");
  database.close();
  await store.open(SETTINGS);
  await report({ a: 3 });
  await joinRound();
  await store.service.deleteExpired();
  expect(await listOutcomes()).toEqual([{}, { published: 3 }]);
});

describe('after the clock was a year ahead', () => {
  async function runAhead(action: () => Promise<void>): Promise<void> {
    const { nowMs } = store;
    store.nowMs += 365 * 24 * HOUR_MS;
    await action();
    store.nowMs = nowMs;
    await store.service.deleteExpired();
  }

  it('settles the counts of that time with the next round', async () => {
    await runAhead(() => reportStale(20));
    await joinRound();
    expect(await listOutcomes()).toEqual([{}, { stale: 20 }]);
  });

  it('detects missed rounds if the node was restored meanwhile', async () => {
    await runAhead(() => store.service.clear());
    await report({ a: 20 });
    missRound(8);
    await verifyMissedRounds();
    expect(await listOutcomes()).toEqual([{}, { missed_round: 20 }]);
  });
});

describe('when the node misses rounds', () => {
  it.each(['before', 'after'])('loses only the limit, if verified %s its next round', async (order) => {
    await joinRound();
    await report({ a: PAIR_LIMIT + 50, b: 7 });
    missRound(8);
    const lost = { missed_round: PAIR_LIMIT + 7, unsampled: 50 };
    if (order === 'before') await verifyMissedRounds();
    await joinRound();
    await verifyMissedRounds();
    expect(await listOutcomes()).toContainEqual(lost);
  });

  it('shows each round immediately, and recovers with its next round', async () => {
    await report({ a: 20, private: 7 });
    missRound(8);
    await report({ a: 3 });
    missRound(9);
    await report({ a: 1 });
    await verifyMissedRounds();
    const lost = [{ missed_round: 3 }, { missed_round: 20, unlisted: 7 }];
    expect(await listOutcomes()).toEqual([{ waiting: 1 }, ...lost]);
    expect(await readSymptoms()).toEqual({ requests_lost: 'due' });
    await joinRound();
    expect(await listOutcomes()).toEqual([{}, { published: 1 }, ...lost]);
    expect(await readSymptoms()).toEqual({});
  });

  it('has no symptom for few listed requests', async () => {
    await report({ a: 19, private: 100 });
    missRound(8);
    await verifyMissedRounds();
    expect(await readSymptoms()).toEqual({});
  });

  it('corrects the reason if it verifies the round late', async () => {
    await joinRound();
    await report({ a: 20 });
    missRound(8);
    await joinRound();
    await verifyMissedRounds();
    expect((await readAccount()).periods[1].summary).toBe('20 requests missed round 8.');
  });

  it('only notes a period that began before the node existed', async () => {
    startMs -= 1;
    await report({ a: 50 });
    missRound(8);
    await verifyMissedRounds();
    expect(await listOutcomes()).toEqual([{}, { before_first_period: 50 }]);
    expect(await readSymptoms()).toEqual({ before_first_period: 'note' });
  });
});

describe("when requests precede a new fleet's first period", () => {
  it('still shows them after the first round', async () => {
    await report({ a: 5 });
    startMs = store.nowMs += PERIOD_MS;
    await report({ a: 30 });
    await joinRound();
    expect(listAccountLines({ account: await readAccount() })).toEqual([
      "Earlier: 5 requests arrived before this node's first full period.",
      'Last period: 30 requests were published.',
      'This period: No requests.',
    ]);
  });
});

describe('when the fleet restarts its period after an abort', () => {
  it.each([
    [60, 'due'],
    [61, undefined],
  ])('weighs 20 lost requests against %i published ones', async (published, severity) => {
    await report({ a: 20 });
    await joinRound('unused');
    startMs = store.nowMs;
    await report({ a: published });
    await joinRound();
    expect(await listOutcomes()).toEqual([{}, { published }, { period_restarted: 20 }]);
    expect((await readSymptoms()).requests_lost).toBe(severity);
    await joinRound();
    expect(await readSymptoms()).not.toHaveProperty('requests_lost');
  });
});

describe('when most of a period expires', () => {
  beforeEach(async () => {
    await store.restart({ ...SETTINGS, observationRetentionHours: 1 });
    await report({ a: 71 });
    store.nowMs += HOUR_MS + PERIOD_MS;
    await store.service.deleteExpired();
    await report({ a: 48 });
  });

  it('reports the loss until a later round includes the node', async () => {
    await joinRound();
    expect(await listOutcomes()).toEqual([{}, { published: 48, expired: 71 }]);
    expect((await readSymptoms()).requests_lost).toBe('due');
    await report({ a: 1 });
    missRound(8);
    await verifyMissedRounds();
    expect((await readSymptoms()).requests_lost).toBe('due');
    await joinRound();
    expect(await readSymptoms()).not.toHaveProperty('requests_lost');
  });

  it.each([
    [true, ['node_owner']],
    [false, ['node_owner', 'operator']],
  ])('advises the owner first if is_retention_too_short is %s', async (isTooShort, actors) => {
    const { counts: expired } = (await store.service.status()).expiry;
    const periods = { min_ms: PERIOD_MS, mark: '', is_retention_too_short: isTooShort, expired, last_expired_at: null };
    const schedule = { periodMs: PERIOD_MS, verifiedRound: undefined, nowMs: store.nowMs };
    const [{ remedies }] = listSymptoms(await store.service.describeAccount(), { ...NO_ROUNDS, periods }, schedule);
    expect(remedies.map(({ actor }) => actor)).toEqual(actors);
  });
});

describe('when the store replaces a lost one', () => {
  beforeEach(() => store.service.recordLostStore());

  it('reports the loss until a round includes the node', async () => {
    await joinRound('unused');
    await joinRound('abandoned');
    await store.restart(SETTINGS);
    expect(await readSymptoms()).toEqual({ store_lost: 'due' });
    await joinRound();
    expect(await readSymptoms()).toEqual({});
  });

  it('expects a skipped round only before its first full period', async () => {
    const status: Parameters<typeof checkLastRejection>[0] = {
      participations: [{ round: 4, state: 'included', observations: 0 }],
      last_refusal: { round: 5, code: 'policy', check: 'period.mark', problem: 'its store was created later' },
    };
    const findSeverity = async (): Promise<string> =>
      checkLastRejection(
        status,
        { wasLate: false, hadWrongClock: false, wasSuperseded: false },
        await store.service.describeAccount(),
      )[0].severity;
    expect(await findSeverity()).toBe('note');
    await joinRound();
    expect(await findSeverity()).toBe('due');
  });
});

describe('when a member has always had a private model', () => {
  it('ignores the rate of a burst before the first period', async () => {
    await report({ a: 200 });
    startMs = store.nowMs += 1000;
    await report({ a: 200, private: 200 });
    await joinRound();
    expect(await readSymptoms()).toEqual({});
  });

  it('does not consider it new after an empty first period', async () => {
    await joinRound();
    await report({ a: 200, private: 200 });
    await joinRound();
    await report({ private: 200 });
    await joinRound();
    expect(await readSymptoms()).toEqual({});
  });
});

describe('after a period with a listed and a private model', () => {
  const findSeverity = async (): Promise<string | undefined> => (await readSymptoms()).names_stopped_matching;
  beforeEach(async () => {
    await report({ a: 200, private: 200 });
    await joinRound();
    store.nowMs += PERIOD_MS / 2;
  });

  it.each<[Record<string, number>, string | undefined]>([
    [{ renamed: 200 }, 'due'],
    [{ renamed: 199 }, undefined],
    [{ east: 100, west: 100 }, 'due'],
    [{ east: 100, private: 100 }, undefined],
    [{ private: 200 }, undefined],
    [{ b: 200 }, undefined],
    [{ a: 50, batch: 200 }, undefined],
  ])('judges the traffic %j', async (traffic, severity) => {
    await report(traffic);
    expect(await findSeverity()).toBe(severity);
  });

  it('detects a renaming in mid-period', async () => {
    await report({ a: 200, renamed: 200 });
    await joinRound();
    await report({ renamed: 200 });
    store.nowMs += PERIOD_MS;
    expect(await findSeverity()).toBe('due');
  });

  it('reports a renaming across rounds, until an alias maps it', async () => {
    await report({ renamed: 200 });
    await joinRound();
    await joinRound();
    expect(await findSeverity()).toBe('due');
    await store.restart(SETTINGS, { ...NO_ALIASES, models: { renamed: 'a' } });
    expect(await findSeverity()).toBeUndefined();
  });

  it('notes a silent gateway until its next report', async () => {
    await store.restart(SETTINGS);
    expect(await readSymptoms()).toEqual({ gateway_silent: 'note' });
    await report({ a: 1 });
    expect(await readSymptoms()).toEqual({});
  });
});

it.each([
  [['aborted', 'included'], 0, 'note'],
  [['sent', 'aborted', 'undecided'], 0, 'due'],
  [['included', 'aborted', 'aborted'], 0, undefined],
  [['aborted', 'aborted'], 3, undefined],
] as const)('judges the rounds %j if the last result is from round %i', (states, verifiedRound, severity) => {
  const participations = states.map((state, index) => ({ round: states.length - index, state, observations: 0 }));
  const schedule = { periodMs: PERIOD_MS, verifiedRound, nowMs: 0 };
  expect(listSymptoms(undefined, { ...NO_ROUNDS, participations }, schedule).at(0)?.severity).toBe(severity);
});
