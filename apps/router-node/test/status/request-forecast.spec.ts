/** Compares the requests that a node's status promises to count with those that the next round counts. */
import { type RouterNodeStatus } from '@secagg/client';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { renderAccount } from '../../src/monitoring/account-summary';
import { assessNextRound, type NextRoundFacts } from '../../src/monitoring/next-round';
import { summariseRequests } from '../../src/monitoring/request-summary';
import { PeriodTable } from '../../src/store/observations/claims/periods';
import { createPayload } from '../support/named-calls';
import { SharingStore } from '../support/sharing-store';
import { createLayout, sumRound } from '../support/summed-rounds';
import { useTestFolder } from '../support/test-directory';

const PERIOD_MS = 60_000;
const layout = createSignedLayout({ pairs: { models: ['a', 'b'], maxRequests: 5 } });
const directory = useTestFolder();
let store: SharingStore;
let startMs: number;
afterEach(() => store.service.close());

async function open(settings: object = {}): Promise<void> {
  store = new SharingStore(directory(), { layout, privacy_units: ['request'], periods: { min_ms: PERIOD_MS } });
  startMs = store.nowMs;
  await store.open({ cluster: 'ab'.repeat(8) as never, ...settings });
  await store.service.setSignedPairs(layout.pairs);
  await store.service.setPeriodTerms({ minMs: PERIOD_MS, layout });
}

const report = (model: string, length: number, atMs = store.nowMs): Promise<unknown> =>
  store.report(Array.from({ length }, () => createPayload(model, model, atMs, { end_user: 'one' })));

type Facts = Parameters<typeof summariseRequests>[1] & Partial<NextRoundFacts>;

async function summarise(facts: Facts = {}): Promise<RouterNodeStatus['requests']> {
  const { names } = await store.service.status();
  const forecast = await store.service.forecast({ markMs: startMs });
  const { obstacle } = assessNextRound({ problems: [], isPartial: forecast.isPartial, ...facts });
  return summariseRequests(forecast, { names: { ...names }, ...facts, obstacle });
}

async function countInRound(): Promise<number> {
  store.nowMs += PERIOD_MS;
  const prepare = jest.spyOn(store.service, 'prepare');
  await store.runRound({ startMs, keys: ['a:general'], minParticipantsPerGroup: 3 });
  return (await (prepare.mock.results[0].value as ReturnType<typeof store.service.prepare>)).observations;
}

it.each([
  [{}, 7],
  [{ maxRequestsPerRound: 6 }, 6],
  [{ requestsPerRequester: 4 }, 4],
])('accounts for every request with %j', async (settings, counted) => {
  await open(settings);
  await report('a', 9);
  await report('b', 2);
  await report('other', 3);
  await report('a', 1, store.nowMs - 3 * PERIOD_MS);
  expect(await summarise()).toMatchObject({
    summary: `This node received 15 requests in this period. ${counted} are waiting for the next round.`,
    not_counted: [
      { reason: 'unlisted', requests: 3 },
      { reason: 'stale', requests: 1 },
      { reason: 'unsampled', requests: 11 - counted },
    ],
  });
  expect(await countInRound()).toBe(counted);
  expect(await summarise()).toMatchObject({ received: 0, not_counted: [] });
});

describe('with three reported requests', () => {
  beforeEach(async () => {
    await open();
    await report('a', 3);
  });

  it('omits them once a later period has begun', async () => {
    startMs = store.nowMs += PERIOD_MS;
    await report('a', 1);
    expect(await summarise()).toMatchObject({ received: 1, counted: await countInRound() });
  });

  it('reports that signals replace them', async () => {
    const signals = { requests: 8, counted: 5, withheld: [], warnings: [], notes: [] };
    const not_counted = [
      { reason: 'displaced', requests: 3 },
      { reason: 'signal', requests: 3 },
    ];
    expect(await summarise({ signals })).toMatchObject({ received: 11, counted: 5, not_counted });
  });

  it('promises nothing to a node that joined during the period', async () => {
    expect((await summarise({ hasJoinedLate: true }))?.summary).toMatch(/3 would count, but .*first round comes later/);
  });

  it.each([
    ['coordinator_unreachable', 'cannot take part'],
    ['clock_off', 'cannot take part'],
    ['terms_weakened', 'until you consent'],
    ['budget_ends', 'budget is exhausted'],
    ['quarantined', 'quarantined'],
  ])('promises nothing while %s is broken', async (reason, cause) => {
    const requests = await summarise({ problems: [{ reason, severity: 'broken' }] });
    expect(requests?.summary).toMatch(new RegExp(`3 would count, but .*${cause}`));
  });

  it('promises nothing after the budget has rejected a round', async () =>
    expect((await summarise({ rejection: 'budget_exhausted' }))?.summary).toContain('3 would count, but'));

  it('shows the next round as the deadline for consent', async () => {
    const outlook = assessNextRound({ problems: [{ reason: 'terms_weakened', severity: 'broken' }], nextRoundMs: 0 });
    expect(renderAccount(await store.service.describeAccount(), outlook).current.summary).toMatch(
      /^3 requests are waiting for your consent\. The deadline is the round at 1970-01-01 00:00 UTC/,
    );
  });
});

describe.each([
  ['included', true],
  ['omitted', false],
])('after a new round, when the latest verified round %s the node', (_, isOurs) => {
  const SKIP = 'may have to skip one round';

  beforeEach(async () => {
    await open();
    await joinRound();
    const verified = { ...sumRound(createLayout(), [], 1), isOurs, timeMs: store.nowMs };
    await store.service.learnRounds({ added: [verified], kept: [roundKey(verified.cluster, 1)] });
  });
  afterEach(() => jest.restoreAllMocks());

  /** Moves the mark to the round's time, and returns the summary of the next period. */
  async function joinRound(outcome?: 'abandoned'): Promise<string | undefined> {
    store.nowMs += PERIOD_MS;
    await store.runRound({ startMs, keys: ['a:general'], minParticipantsPerGroup: 3 }, outcome);
    startMs = store.nowMs;
    await report('a', 3);
    return (await summarise())?.summary;
  }

  it('predicts no skip before the round is settled', async () => {
    jest.spyOn(store.service, 'settleClaim').mockResolvedValueOnce();
    expect(await joinRound()).toContain('3 are waiting');
  });

  it("predicts no skip before the settlement's last step", async () => {
    jest.spyOn(PeriodTable.prototype, 'settle').mockReturnValueOnce(undefined);
    expect(await joinRound()).toContain('3 are waiting');
  });

  it('predicts no skip before the store has the result', async () => {
    expect(await joinRound()).toContain('3 are waiting');
  });

  it('predicts a skip if the node abandoned the round', async () => {
    expect(await joinRound('abandoned')).toContain(SKIP);
  });

  it('predicts a skip if the mark has moved beyond the round', async () => {
    await joinRound();
    startMs = store.nowMs += 1000;
    await report('a', 3);
    expect((await summarise())?.summary).toContain(SKIP);
  });
});
