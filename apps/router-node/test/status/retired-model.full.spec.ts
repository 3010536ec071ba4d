/** Checks the problem of a retired model over months of rounds, against a real store. */
import { type Condition } from '@secagg/conditions/condition';
import { NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { MIN_QUOTA } from '@secagg/schema/internal/layout/quotas';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { listSymptoms } from '../../src/monitoring/symptoms';
import { createPayload } from '../support/named-calls';
import { SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

jest.setTimeout(120_000);

type Traffic = Record<string, number>;

const BATCH_SIZE = 500;
const PAIR_LIMIT = 400;
const SETTINGS = { cluster: 'ab'.repeat(8) as never };
const directory = useTestFolder();
let store: SharingStore;
let periodMs: number;
let layout: ReturnType<typeof createSignedLayout>;

async function openStore(periodDays: number, terms: { quota?: number } = {}): Promise<void> {
  periodMs = periodDays * DAY_MS;
  layout = createSignedLayout({ pairs: { models: ['a', 'b'], maxRequests: PAIR_LIMIT, ...terms } });
  store = new SharingStore(directory(), { layout, privacy_units: ['request'], periods: { min_ms: periodMs } });
  await store.open(SETTINGS);
  await store.service.setSignedPairs(layout.pairs);
  await store.service.setPeriodTerms({ minMs: periodMs, layout });
}
afterEach(() => store.service.close());

async function report(traffic: Traffic): Promise<void> {
  for (const [model, requests] of Object.entries(traffic))
    for (let sent = 0; sent < requests; sent += BATCH_SIZE) {
      const length = Math.min(BATCH_SIZE, requests - sent);
      await store.report(Array.from({ length }, () => createPayload(model, model, store.nowMs)));
    }
}

/** Reports this traffic in each period, runs its round, and deletes expired data before and after the round. */
async function passDays(days: number, traffic: Traffic): Promise<void> {
  for (const endMs = store.nowMs + days * DAY_MS; store.nowMs < endMs;) {
    const startMs = store.nowMs;
    store.nowMs += periodMs - DAY_MS / 2;
    await store.service.deleteExpired(store.nowMs);
    await report(traffic);
    store.nowMs = startMs + periodMs;
    store.startEpoch();
    await store.runRound({ startMs, keys: ['a:general'], minParticipantsPerGroup: 3 });
    await store.service.deleteExpired(store.nowMs);
  }
}

async function findProblem(): Promise<Condition | undefined> {
  const schedule = { periodMs, verifiedRound: undefined, nowMs: store.nowMs };
  const rounds = { participations: [], last_refusal: null };
  const symptoms = listSymptoms(await store.service.describeAccount(), rounds, schedule);
  return symptoms.find(({ reason }) => reason === 'names_stopped_matching');
}

const findSeverity = async (): Promise<string | undefined> => (await findProblem())?.severity;

it('accepts a private model that has always had most requests', async () => {
  await openStore(4);
  await passDays(8, { a: 200, private: 400 });
  await passDays(12, { private: 400 });
  expect(await findSeverity()).toBeUndefined();
});

describe('when a successor has replaced the listed model', () => {
  beforeEach(async () => {
    await openStore(4);
    await passDays(4, { a: 200 });
    await passDays(4, { successor: 200, b: 50 });
  });

  it.each<[number, Record<string, number>, string | undefined]>([
    [8, { successor: 200, b: 50 }, 'due'],
    [8, { successor: 200, b: 200 }, 'note'],
    [8, { successor: PAIR_LIMIT + 50, b: PAIR_LIMIT + 100 }, 'note'],
    [8, { successor: 2 * PAIR_LIMIT + 50, b: 2 * PAIR_LIMIT }, 'due'],
    [64, { successor: 200, b: 50 }, 'due'],
    [36, { b: 50 }, undefined],
  ])('judges %i more days of %j', async (days, traffic, severity) => {
    await passDays(days, traffic);
    await store.restart(SETTINGS);
    expect(await findSeverity()).toBe(severity);
  });

  it('ends when the listed model returns after a month', async () => {
    await passDays(32, { successor: 200 });
    await passDays(4, { a: 50, successor: 200 });
    expect(await findSeverity()).toBeUndefined();
  });

  it.each([
    ['successor', 'note'],
    ['a', undefined],
  ])('accepts an alias to %s after a month', async (target, severity) => {
    await passDays(32, { successor: 200 });
    await store.restart(SETTINGS, { ...NO_ALIASES, models: { successor: target } });
    expect(await findSeverity()).toBe(severity);
  });

  it('ends when the operator lists the successor after a month', async () => {
    await passDays(32, { successor: 200 });
    const pairs = { models: ['a', 'b', 'successor'], maxRequests: PAIR_LIMIT };
    await store.service.setSignedPairs(createSignedLayout({ pairs }).pairs);
    expect(await findSeverity()).toBeUndefined();
  });

  it('stays a note after an alias to another unlisted name', async () => {
    await store.restart(SETTINGS, { ...NO_ALIASES, models: { successor: 'own' } });
    await passDays(8, { successor: 200 });
    expect(await findSeverity()).toBe('note');
  });

  it.each([4, 32])('follows a second successor that arrives after %i days', async (days) => {
    await passDays(days, { successor: 200 });
    await passDays(36, { third: 200, b: 50 });
    await store.restart(SETTINGS);
    expect(await findProblem()).toMatchObject({
      severity: 'due',
      remedies: expect.arrayContaining([expect.objectContaining({ command: ['cluster', 'add-model', 'third'] })]),
    });
  });

  it('does not blame a private model that starts alongside the successor', async () => {
    await passDays(12, { successor: 200, private: 400 });
    expect(await findSeverity()).toBe('note');
  });

  it('survives the replacement of a less busy model', async () => {
    await passDays(8, { successor: 500, b: 200 });
    await passDays(36, { successor: 500, small: 200 });
    expect(await findSeverity()).toBe('due');
  });

  it("names the operator's command and the owner's alias", async () => {
    expect((await findProblem())?.remedies.slice(1)).toMatchObject([
      { actor: 'operator', command: ['cluster', 'add-model', 'successor'] },
      { actor: 'node_owner', text: expect.stringContaining('{"models":{"successor":"successor"}}') },
    ]);
  });
});

it('accepts an alias to another unlisted name before the next round', async () => {
  await openStore(4);
  await passDays(4, { a: 200 });
  await store.restart(SETTINGS, { ...NO_ALIASES, models: { successor: 'own' } });
  await passDays(12, { successor: 200 });
  expect(await findSeverity()).toBe('note');
});

describe('with daily rounds', () => {
  beforeEach(async () => {
    await openStore(1);
    await passDays(1, { a: 400, b: 30 });
  });

  it.each<Traffic>([{}, { b: 30 }, { a: 25, successor: 30 }])('outlasts a weekend of %j', async (weekend) => {
    await passDays(30, { successor: 400, b: 30 });
    await passDays(2, weekend);
    expect(await findSeverity()).toBe('due');
    await passDays(2, { successor: 400, b: 30 });
    expect(await findSeverity()).toBe('due');
  });

  it.each<Traffic>([{ b: 30 }, { a: 80 }])('notices a replacement after a weekend of %j', async (weekend) => {
    await passDays(2, weekend);
    await passDays(8, { successor: 400, b: 30 });
    expect(await findSeverity()).toBe('due');
  });
});

it('reports a migration that takes three weeks', async () => {
  await openStore(4);
  for (const successor of [0, 40, 120, 200, 280, 340]) await passDays(4, { a: 400 - successor, successor });
  await passDays(36, { successor: 400 });
  expect(await findSeverity()).toBe('due');
});

it.each([6, 14])('lasts in a quiet fleet with a round every %i days', async (days) => {
  await openStore(days);
  await passDays(days, { a: 200 });
  await passDays(3 * days, { successor: 200, b: 50 });
  expect(await findSeverity()).toBe('due');
});

it.each([
  [{ successor: 4000, b: 3000 }, 'due'],
  [{ successor: 3000, b: 4000 }, 'note'],
])('counts the requests beyond the quotas in %j', async (traffic, severity) => {
  await openStore(4, { quota: MIN_QUOTA });
  await passDays(4, { a: 2000 });
  await passDays(8, traffic);
  expect(await findSeverity()).toBe(severity);
});
