import { join } from 'node:path';
import { epsilonToRho, type LedgerEvent, rhoToBudgetUnits } from '@secagg/dp-noise';
import { applyLedgerEvent, emptyLedger } from '@secagg/dp-noise/internal/ledger/state';
import { Database } from '@secagg/journal/sqlite';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { type RouterEvent, type RouterState } from '@secagg/protocol/internal/core/router/state';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { SIGNED_MEASURES } from '@secagg/schema/internal/signal/measures';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { useTestFolder } from '../../test/support/test-directory';
import { type Config } from '../config';
import { BudgetHistory } from '../store/router/budget-history';
import { routerMigrations } from '../store/router/router-migrations';
import { type BudgetSources } from './budget';
import { describePrivacyBound, findChargedLimits } from './privacy-bound';

const [ROUND_UNITS, BUDGET_UNITS] = [0.5, 8].map((epsilon) => rhoToBudgetUnits(epsilonToRho(epsilon, 1e-6)));
const BUDGET = { units: BUDGET_UNITS, window: { days: 30 } };
/** The last migration of 0.12.0. */
const RELEASED_MIGRATIONS = routerMigrations.slice(0, 21);

function createView(quotas: boolean): FleetView {
  const pairs = { models: ['a', 'b'], maxRequests: 2500, minimum: { routers: 3, requests: 400 }, quotas };
  const policy = {
    cluster: 'c',
    layout: createSignedLayout({ measures: SIGNED_MEASURES, pairs }),
    max_round_rho_units: ROUND_UNITS,
    budget_rho_units: BUDGET_UNITS,
    budget_window_days: 30,
  };
  return { policy: { clusters: [policy] } } as unknown as FleetView;
}

const directory = useTestFolder();
let database: Database;
let state: Pick<RouterState, 'view' | 'ledger' | 'restoredAtMs'>;
let config: Config;

const open = (migrations = routerMigrations): Database => Database.open(join(directory(), 'router.db'), migrations);

function restart(): void {
  database.close();
  database = open();
}

beforeEach(() => {
  state = { view: createView(true), ledger: emptyLedger() };
  config = { cluster: 'c', privacyUnit: 'request', budgetDelta: 1e-6 } as Config;
});
afterEach(() => database.close());

function record(event: LedgerEvent): void {
  state.ledger = applyLedgerEvent(state.ledger, event);
  const type = event.kind === 'charged' ? 'contribution-prepared' : 'round-settled';
  new BudgetHistory(database).record([{ type, charge: event, ledger: event } as unknown as RouterEvent]);
}

interface RoundOptions {
  readonly quotas?: boolean;
  readonly wasStoreFull?: boolean;
  readonly outcome?: 'corrected' | 'released' | 'open';
  readonly isRecorded?: boolean;
}

function runRound(day: number, options: RoundOptions = {}): void {
  const { quotas = true, wasStoreFull = false, outcome = 'corrected', isRecorded = true } = options;
  const charge = { cluster: 'c', round: day, configHash: 'h', units: ROUND_UNITS, atMs: day * DAY_MS };
  record({ kind: 'charged', ...charge });
  const round = { view: createView(quotas), config: { privacy: {} } } as VerifiedRound;
  if (isRecorded) new BudgetHistory(database).recordLimits(charge, findChargedLimits(round, config, wasStoreFull));
  if (outcome !== 'open') record({ kind: outcome, ...charge });
}

function readBound(day: number, isStoreFull = false): ReturnType<typeof describePrivacyBound> {
  const router = {
    config,
    context: { limits: { maxRoundRhoUnits: 10 * ROUND_UNITS, budget: BUDGET } },
    store: { journal: { state }, budgetHistory: new BudgetHistory(database) },
    now: () => day * DAY_MS,
  };
  return describePrivacyBound(router as unknown as BudgetSources, isStoreFull);
}

describe('on a new node', () => {
  beforeEach(() => {
    database = open();
  });

  // apps/cli/src/commands/privacy-guide.spec.ts converts the same factors independently.
  it.each([
    ['quotas', true, false, undefined, 0.5, 8, /^null$/],
    ['quotas and a limit per requester', true, false, 5, 1.63, 31.1, /allows for requestsPerRequester\.$/],
    ['one limit', false, false, undefined, 0.73, 12.1, /limit on requests\. Ask .* for quotas/],
    ['a full store', false, true, undefined, 2.22, 45.9, /a full store \(maxObservations\)/],
    ['a limit per requester', false, false, 5, 2.22, 45.9, /on requests, and for requestsPerRequester/],
    ['three limits', false, true, 5, 4.77, 126.4, /full store.*requestsPerRequester/],
  ])('states the bound of %s', (_, quotas, isStoreFull, requestsPerRequester, round, budget, reason) => {
    state.view = createView(quotas);
    config = { ...config, requestsPerRequester };
    const bound = readBound(1, isStoreFull);
    expect([Math.ceil(100 * bound.round_epsilon) / 100, Math.ceil(10 * bound.budget_epsilon) / 10]).toEqual([
      round,
      budget,
    ]);
    expect(String(bound.reason)).toMatch(reason);
  });

  it('raises nothing for the unit router', () => {
    state.view = createView(false);
    config = { ...config, privacyUnit: 'router' };
    runRound(1, { quotas: false, isRecorded: false });
    expect(readBound(1, true).factor).toBe(1);
  });

  it('retains the bound of a round without quotas until it leaves the window', () => {
    runRound(1, { quotas: false });
    runRound(2);
    restart();
    expect(readBound(31)).toMatchObject({
      quotas: true,
      factor: 2,
      reason: expect.stringContaining('round without them'),
    });
    expect(readBound(32)).toMatchObject({ factor: 1, spent_epsilon: expect.closeTo(0.5, 4) });
  });

  it('remembers a full store after a restart', () => {
    state.view = createView(false);
    runRound(1, { quotas: false, wasStoreFull: true });
    restart();
    expect(readBound(2)).toMatchObject({ factor: 16, spent_epsilon: expect.closeTo(2.21, 1) });
  });

  it.each([
    ['ignores a refunded round', 'released', 2, 1],
    ['counts a round without an outcome beyond the window', 'open', 40, 16],
  ] as const)('%s', (_, outcome, day, factor) => {
    runRound(1, { quotas: false, wasStoreFull: true, outcome });
    expect(readBound(day).factor).toBe(factor);
  });

  it.each([
    [true, 1],
    [false, 2],
  ])('retains the weakest limits of merged entries (quotas: %s)', (quotas, factor) => {
    for (let day = 1; day <= 6; day++) runRound(day, { quotas: quotas || day !== 2 });
    const history = new BudgetHistory(database, 2);
    history.compact(state.ledger, BUDGET, 6 * DAY_MS);
    expect([history.list(100).at(-1)?.rounds, readBound(6).factor]).toEqual([5, factor]);
  });

  it.each([
    [true, 1],
    [false, 16],
  ])('assumes a full store after a restore only without quotas (%s)', (quotas, factor) => {
    state = { ...state, view: createView(quotas), restoredAtMs: DAY_MS };
    expect(readBound(2).factor).toBe(factor);
  });
});

it('assumes a full store for the rounds that 0.12.0 charged', () => {
  database = open(RELEASED_MIGRATIONS);
  runRound(1, { isRecorded: false });
  const entries = new BudgetHistory(database).list(100);
  restart();
  expect(new BudgetHistory(database).list(100)).toEqual(entries);
  expect(readBound(31)).toMatchObject({ factor: 16, reason: expect.stringContaining('may have been full') });
  expect(readBound(32).factor).toBe(1);
});
