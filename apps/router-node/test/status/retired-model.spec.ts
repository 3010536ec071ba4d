/** Checks the problem of a retired model over months of rounds, against a real store. */
import { type Condition } from '@secagg/conditions';
import { NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { createSignedLayout, DAY_MS } from '@secagg/schema/internal';
import { listSymptoms } from '../../src/monitoring/symptoms';
import { createPayload } from '../support/named-calls';
import { SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

jest.setTimeout(120_000);

const PERIOD_MS = 4 * DAY_MS;
const PAIR_LIMIT = 400;
const SETTINGS = { cluster: 'ab'.repeat(8) as never };
const layout = createSignedLayout({ pairs: { models: ['a', 'b'], maxRequests: PAIR_LIMIT } });
const directory = useTestFolder();
let store: SharingStore;

beforeEach(async () => {
  store = new SharingStore(directory(), { layout, privacy_units: ['request'], periods: { min_ms: PERIOD_MS } });
  await store.open(SETTINGS);
  await store.service.setSignedPairs(layout.pairs);
  await store.service.setPeriodTerms({ minMs: PERIOD_MS, layout });
});
afterEach(() => store.service.close());

/** Reports this traffic in each period, runs its round, and deletes what has expired. */
async function passDays(days: number, traffic: Record<string, number>): Promise<void> {
  for (const endMs = store.nowMs + days * DAY_MS; store.nowMs < endMs;) {
    const startMs = store.nowMs;
    for (const [model, length] of Object.entries(traffic))
      await store.report(Array.from({ length }, () => createPayload(model, model, startMs)));
    store.nowMs += PERIOD_MS;
    store.startEpoch();
    await store.runRound({ startMs, keys: ['a:general'], minParticipantsPerGroup: 3 });
    await store.service.deleteExpired(store.nowMs);
  }
}

async function findProblem(): Promise<Condition | undefined> {
  const schedule = { periodMs: PERIOD_MS, verifiedRound: undefined, nowMs: store.nowMs };
  const rounds = { participations: [], last_refusal: null };
  const symptoms = listSymptoms(await store.service.describeAccount(), rounds, schedule);
  return symptoms.find(({ reason }) => reason === 'names_stopped_matching');
}

const findSeverity = async (): Promise<string | undefined> => (await findProblem())?.severity;

it('accepts a private model that has always had most requests', async () => {
  await passDays(8, { a: 200, private: 400 });
  await passDays(12, { private: 400 });
  expect(await findSeverity()).toBeUndefined();
});

describe('when a successor has replaced the listed model', () => {
  beforeEach(async () => {
    await passDays(4, { a: 200 });
    await passDays(4, { successor: 200, b: 50 });
  });

  it.each<[number, Record<string, number>, string | undefined]>([
    [8, { successor: 200, b: 50 }, 'due'],
    [8, { successor: 200, b: 200 }, 'note'],
    [4, { successor: PAIR_LIMIT + 50, b: PAIR_LIMIT + 100 }, 'note'],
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

  it("names the operator's command and the owner's alias", async () => {
    expect((await findProblem())?.remedies.slice(1)).toMatchObject([
      { actor: 'operator', command: ['cluster', 'add-model', 'successor'] },
      { actor: 'node_owner', text: expect.stringContaining('{"models":{"successor":"successor"}}') },
    ]);
  });
});
