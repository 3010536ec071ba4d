import { type RoundConfig } from '@secagg/schema';
import { createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { SharingStore } from '../../test/support/sharing-store';
import { useTestFolder } from '../../test/support/test-directory';
import { PeriodService } from './period-service';

const PERIOD_MS = 60_000;
const directory = useTestFolder();
const terms = { min_ms: PERIOD_MS, tasks: [''] };
let cluster: { cluster: string; periods?: typeof terms; layout: SignedLayout };
let store: SharingStore;
let periods: PeriodService;
let round: RoundConfig;

async function start(): Promise<void> {
  await store.open();
  const node = { config: { cluster: 'ab', observationRetentionHours: 168 }, now: () => store.nowMs };
  const policy = { clusters: [cluster] };
  const journal = { hasBegun: true, state: { view: { policy }, participations: new Map() } };
  periods = new PeriodService(node as never, journal as never, store.service);
  await periods.sync();
}

async function restart(): Promise<void> {
  await store.service.close();
  await start();
}

beforeEach(async () => {
  terms.tasks = ['code', 'general'];
  cluster = { cluster: 'ab', periods: terms, layout: createSignedLayout() };
  store = new SharingStore(directory());
  await start();
  round = { round: 1, start_ms: store.nowMs } as RoundConfig;
  store.nowMs += PERIOD_MS;
});
afterEach(() => store.service.close());

describe.each([
  ['adds', ['code', 'general', 'writing']],
  ['removes', ['general']],
])('when a policy %s a task', (_, tasks) => {
  beforeEach(() => {
    terms.tasks = tasks;
  });

  it('declines the current period without waiting for the store', () => {
    expect(() => periods.check(round, store.nowMs)).toThrow('signed tasks');
  });

  it('accepts the next period, however slow the store is', async () => {
    const changedAtMs = store.nowMs;
    expect(periods.findPolledMark()).toBe(changedAtMs);
    store.nowMs += PERIOD_MS;
    await periods.sync();
    await restart();
    expect(periods.findPolledMark()).toBe(changedAtMs);
    expect(() => periods.check({ ...round, start_ms: changedAtMs }, store.nowMs)).not.toThrow();
  });

  it('does not reveal the time of a status request', () => {
    periods.describe({ counts: {} as never, lastAtMs: null });
    store.nowMs += 1000;
    expect(periods.findPolledMark()).toBe(store.nowMs);
  });

  it('recovers after a fast clock is corrected', () => {
    store.nowMs += 100 * PERIOD_MS;
    periods.findPolledMark();
    store.nowMs -= 100 * PERIOD_MS;
    expect(periods.findPolledMark()).toBe(store.nowMs);
  });

  it('notices the change after a restart', async () => {
    await restart();
    expect(() => periods.check(round, store.nowMs)).toThrow('signed tasks');
  });
});

it('reports how long its own clock still needs for a period', () => {
  const markMs = periods.findPolledMark()!;
  const waitsMs = [10_000, PERIOD_MS].map((elapsedMs) => {
    store.nowMs = markMs + elapsedMs;
    return periods.findPolledWait(markMs);
  });
  expect(waitsMs).toEqual([44_000, -6000]);
});

it('retains its period if a policy only reorders the tasks', async () => {
  terms.tasks = ['general', 'code'];
  await periods.sync();
  expect(periods.findPolledMark()).toBe(round.start_ms);
});

it('declines a period whose first requests have passed their retention', () => {
  const limitMs = round.start_ms! + 168 * 3_600_000;
  expect(() => periods.check(round, limitMs)).not.toThrow();
  expect(() => periods.check(round, limitMs + 1)).toThrow('observationRetentionHours');
});

describe('when a policy signs pairs', () => {
  function sign(models: string[], tasks = ['code'], quotas = false): Promise<void> {
    cluster.layout = createSignedLayout({ pairs: { models, tasks, maxRequests: 10, quotas } });
    terms.tasks = cluster.layout.pairs!.tasks;
    store.nowMs += 1000;
    return periods.sync();
  }

  it('retains the period although the upgrade adds the task general', async () => {
    terms.tasks = ['code'];
    await periods.sync();
    const markMs = periods.findPolledMark();
    await sign(['a']);
    expect(periods.findPolledMark()).toBe(markMs);
    await restart();
    expect(periods.findPolledMark()).toBe(markMs);
  });

  it('retains the period if the models change', async () => {
    for (const models of [['a'], ['a', 'b'], ['b']]) await sign(models);
    expect(periods.findPolledMark()).toBe(round.start_ms);
  });

  it('starts a new period if another task is added', async () => {
    await sign(['a'], ['code', 'writing']);
    expect(periods.findPolledMark()).toBe(store.nowMs);
  });

  it.each([true, false])('starts a new period if quotas are switched to %s', async (quotas) => {
    await sign(['a'], ['code'], !quotas);
    await sign(['a'], ['code'], quotas);
    const switchedAtMs = store.nowMs;
    await sign(['a', 'b'], ['code'], quotas);
    expect(periods.findPolledMark()).toBe(switchedAtMs);
    await restart();
    expect(periods.findPolledMark()).toBe(switchedAtMs);
  });

  it('leaves the pairs in the store while the journal has no policy', async () => {
    await sign(['a'], ['code'], true);
    const setSignedPairs = jest.spyOn(store.service, 'setSignedPairs');
    const node = { config: { cluster: 'ab' }, now: () => store.nowMs };
    await new PeriodService(node as never, { hasBegun: false } as never, store.service).sync();
    expect(setSignedPairs).not.toHaveBeenCalled();
  });

  it('sends the pairs to the store even without periods', async () => {
    delete cluster.periods;
    await periods.sync();
    const setSignedPairs = jest.spyOn(store.service, 'setSignedPairs');
    await sign(['a']);
    expect(setSignedPairs).toHaveBeenCalledWith(cluster.layout.pairs);
  });
});

describe('after 20 attempts at a round', () => {
  beforeEach(() => {
    for (let attempt = 0; attempt < 20; attempt++) periods.admitAttempt(round, store.nowMs);
  });

  it('declines further attempts for one period', () => {
    expect(() => periods.admitAttempt(round, store.nowMs + PERIOD_MS - 1)).toThrow('20 rounds');
    expect(() => periods.admitAttempt(round, store.nowMs + PERIOD_MS)).not.toThrow();
  });

  it('does not limit rounds without a period', () => {
    expect(() => periods.admitAttempt({ round: 2 } as RoundConfig, store.nowMs)).not.toThrow();
  });
});
