import { type RoundConfig } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal';
import { SharingStore } from '../../test/support/sharing-store';
import { useTestFolder } from '../../test/support/test-directory';
import { PeriodService } from './period-service';

const PERIOD_MS = 60_000;
const directory = useTestFolder();
const terms = { min_ms: PERIOD_MS, tasks: [''] };
let store: SharingStore;
let periods: PeriodService;
let round: RoundConfig;

async function start(): Promise<void> {
  await store.open();
  const node = { config: { cluster: 'ab', observationRetentionHours: 168 }, now: () => store.nowMs };
  const policy = { clusters: [{ cluster: 'ab', periods: terms, layout: createSignedLayout() }] };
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

it('retains its period if a policy only reorders the tasks', async () => {
  terms.tasks = ['general', 'code'];
  await periods.sync();
  expect(periods.findPolledMark()).toBe(round.start_ms);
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
