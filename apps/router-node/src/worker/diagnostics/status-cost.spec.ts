import { PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { type ObservationTables, openObservationTables } from '../../store/observations/observation-tables';
import { OpenPeriods } from '../account/open-periods';
import { RequestForecast } from '../account/request-forecast';
import { StoredRequests } from '../account/stored-requests';
import { RowAdder } from '../ingest/row-adder';
import { VerifiedRounds } from '../rounds/verified-rounds';
import { WaitingNames } from './waiting-names';

const NOW_MS = Date.UTC(2026, 0, 1);
const UNLISTED = Array.from({ length: 500 }, (_, i) => `customer-${i}x`);
let tables: ObservationTables;
let names: WaitingNames;
let forecast: RequestForecast;

const signModels = (...models: string[]): void =>
  tables.buckets.set({ models, tasks: ['general'], max_requests: 1000, proofs: false });

function report(...models: string[]): void {
  const observations = models.map((model) => ({ model, task: 'general', success: true, latency_s: 1 }));
  const adder = new RowAdder(tables, () => NOW_MS);
  tables.transaction(() => adder.add(observations.map((observation) => ({ kind: 'observation', observation }))));
}

beforeEach(() => {
  tables = openObservationTables({ dataDir: null, hash: String, now: () => NOW_MS });
  names = new WaitingNames(tables);
  forecast = new RequestForecast(tables, { countDiscarded: () => ({}) }, names);
  signModels('large');
});
afterEach(() => {
  tables.close();
  jest.restoreAllMocks();
});

describe.each([
  ['the names', () => names.describe().names.listed],
  ['the sample', () => tables.sample.describe().reported],
  ['the forecast', () => forecast.describe(undefined, undefined).counted],
])('the status of %s', (_, countListed) => {
  beforeEach(() => {
    report('large', ...UNLISTED);
    countListed();
  });

  it('matches no name again while the store is unchanged', () => {
    const matchKey = jest.spyOn(PairMatcher.prototype, 'matchKey');
    expect(countListed()).toBe(1);
    expect(matchKey.mock.calls.length).toBe(0);
  });

  it('includes a new report', () => {
    report('large');
    expect(countListed()).toBe(2);
  });

  it('follows a change of the signed pairs', () => {
    signModels(UNLISTED[0], UNLISTED[1], 'large');
    expect(countListed()).toBe(3);
  });
});

describe('the account of waiting signals', () => {
  let periods: OpenPeriods;

  function submit(...models: string[]): void {
    const pairs = Object.fromEntries(models.map((model) => [`${model}:general`, { requests: 10 }]));
    tables.transaction(() => tables.localSignal.add({ pairs, bounds: {}, endMs: NOW_MS }));
  }

  beforeEach(() => {
    periods = new OpenPeriods(tables, new StoredRequests(tables, names), new VerifiedRounds());
    submit('large', ...UNLISTED);
    periods.describeCurrent(NOW_MS);
  });

  it('matches no name again while the store is unchanged', () => {
    const matchKey = jest.spyOn(PairMatcher.prototype, 'matchKey');
    expect(periods.describeCurrent(NOW_MS).own.outcomes).toMatchObject({ waiting: 10, unlisted: 5000 });
    expect(matchKey.mock.calls.length).toBe(0);
  });

  it('includes a new signal', () => {
    submit('large');
    const { outcomes, models } = periods.describeCurrent(NOW_MS).own;
    expect([outcomes.waiting, models[0]]).toEqual([20, ['large', 20]]);
  });
});
