/** Measures the epsilon of a request that changes its task (docs/design/annex.md, "A limit per pair"). */
import { epsilonToRho, rhoToEpsilon } from '@secagg/dp-noise';
import { type RewardObservation } from '@secagg/schema';
import { getChangedRequestFactor } from '@secagg/schema/internal/layout/request-distance';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { PairStore } from '../support/pair-store';
import { useTestFolder } from '../support/test-directory';

type Values = Omit<RewardObservation, 'model' | 'task'>;

const directory = useTestFolder();
let store: PairStore;
afterEach(() => store.tables.close());

const TASKS = ['chat', 'general'];
const TARGET: Values = { success: true, quality: 1, latency_s: 10_000, cost_usd: 1, tokens: 1 };
const EXTREMES: Values[] = [true, false].flatMap((success) =>
  [0, undefined].map((quality) => ({ success, quality, latency_s: 0, cost_usd: 0, tokens: 1 })),
);

const toEpsilon = (factor: number): number => rhoToEpsilon(factor * epsilonToRho(0.5, 1e-6), 1e-6);

/** Returns the largest factor on rho if the target has the lowest draw, and each task has one other request. */
function measureFactor(pairLimit: number): number {
  store = new PairStore(directory(), { pair: pairLimit, node: 100, capacity: 100, tasks: TASKS });
  const createRequest = (task: string, values: Values, draw: number) => ({
    observation: { model: 'a', task, ...values },
    draw,
    atMs: 0,
  });
  const distances = EXTREMES.map((other) => {
    const [before, after] = TASKS.map((task) => {
      store.replay([createRequest(task, TARGET, 1), ...TASKS.map((name) => createRequest(name, other, 2))]);
      return store.choose().vector;
    });
    return Math.hypot(...before.map((units, i) => units - after[i]));
  });
  return (Math.max(...distances) / requestNorm(store.config.layout)) ** 2;
}

const getChangedFactor = (): number => getChangedRequestFactor(store.config.layout.fields, TASKS.length);

it('has the epsilon of a changed request below the limit', () => {
  expect(measureFactor(2)).toBeLessThanOrEqual(getChangedFactor());
  expect(toEpsilon(getChangedFactor())).toBeCloseTo(0.75, 2);
});

it('costs up to twice that rho if both pairs are full', () => {
  const measured = toEpsilon(measureFactor(1));
  const bound = toEpsilon(2 * getChangedFactor());
  expect(measured).toBeCloseTo(0.99, 2);
  expect(measured).toBeLessThanOrEqual(bound);
  expect(bound).toBeCloseTo(1.09, 2);
});
