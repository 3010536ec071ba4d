/**
 * Leaves out each request of a history with carried totals, and adds up the squared distances over everything that its
 * rounds reveal. The sum must stay within the norm of one round.
 */
import { type FieldSpec } from '@secagg/schema';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { CarriedTotals } from '../../src/store/observations/claims/carried-totals';
import { useTestFolder } from '../support/test-directory';
import { listCarriedNeighbours, RoundScript } from './carried-histories';
import { compareRounds, type History, ReplayedStore, type Variant } from './replayed-store';
import { EXTREMES, observe, send } from './reports';

const HISTORIES = {
  seed: process.env.TEST_PROPERTY_SEED ?? '1',
  count: Number(process.env.TEST_NEIGHBOUR_HISTORIES ?? 12),
};
const CONTROL_HISTORIES = { seed: '1', count: 30 };

const directory = useTestFolder();
let store: ReplayedStore;
beforeEach(() => {
  store = new ReplayedStore(directory());
});
afterEach(() => {
  store.close();
  jest.restoreAllMocks();
});

const getOneAttemptNorm = (fields: readonly FieldSpec[]): number =>
  requestNorm({ fields: fields.map((field) => ({ ...field, carries: undefined })) });
const getPresenceScale = (fields: readonly FieldSpec[]): number => fields.find(({ carries }) => carries)?.scale ?? NaN;

const createHistory = ({ events }: RoundScript, settings: Partial<History['settings']> = {}): History => ({
  ...{ models: ['a'], requestsPerPair: 40, carry: true, events },
  settings: { maxObservations: 1000, ...settings },
});
const sendMany = (from: number, length: number, quality?: number) =>
  send(...Array.from({ length }, (_, i) => observe(from + i, 'a', from + i, { quality })));

describe('the search', () => {
  function exceedsNorm(variant: Variant): boolean {
    for (const { factor } of listCarriedNeighbours(store, CONTROL_HISTORIES, variant)) if (factor > 1) return true;
    return false;
  }

  it('finds no request that exceeds the norm', () => {
    const neighbours = [...listCarriedNeighbours(store, HISTORIES)];
    expect(neighbours.filter(({ factor, pairs }) => factor > 1 || pairs > 3)).toEqual([]);
    expect(neighbours.some(({ pairs }) => pairs > 1)).toBe(true);
  });

  it('exceeds the norm of one attempt', () => {
    expect(exceedsNorm({ getNorm: getOneAttemptNorm })).toBe(true);
  });

  it('exceeds the norm if the store allows a third attempt', () => {
    const { put } = CarriedTotals.prototype as { put: (this: unknown, ...args: unknown[]) => void };
    jest.spyOn(CarriedTotals.prototype, 'put').mockImplementation(function (this: unknown, config, totals) {
      put.call(this, { ...config, carried: undefined }, totals);
    });
    expect(exceedsNorm({})).toBe(true);
  });
});

// Random histories are too small for this case, in which scaling must remove almost a whole score.
describe('a request whose row is added in one round and whose score is exchanged in another', () => {
  const script = new RoundScript();
  script.events.push(send(observe(0, 'a', 0, { ...EXTREMES[0], quality: 1 })));
  script.publish('presence');
  script.publish('requests', [[1, 0]]);
  script.events.push(sendMany(1, 40, 0));
  script.publish('all', [[0, 2]]);
  const getFactor = (variant?: Variant): number =>
    compareRounds(...([undefined, 0].map((tag) => store.replay(createHistory(script), tag, variant)) as [never, never]))
      .factor;

  it('uses almost the whole norm', () => {
    expect(getFactor()).toBeGreaterThan(0.94);
    expect(getFactor()).toBeLessThanOrEqual(1);
  });

  it('exceeds a norm without the term for an exchanged score', () => {
    const getNorm: Variant['getNorm'] = (fields) =>
      Math.ceil(Math.hypot(getOneAttemptNorm(fields), getPresenceScale(fields)));
    expect(getFactor({ getNorm })).toBeGreaterThan(1.03);
  });
});

describe('a span', () => {
  const countRequests = (history: History): number[] =>
    store.replay(history).map(({ vector, config }) => vector[0] / config.layout.fields[0].scale);

  it("is scaled to the owner's limit", () => {
    const script = new RoundScript();
    script.events.push(sendMany(0, 8));
    script.publish('presence');
    script.events.push(sendMany(8, 8));
    script.publish('all', [[1, 1]]);
    expect(countRequests(createHistory(script))).toEqual([0, 16]);
    expect(countRequests(createHistory(script, { maxRequestsPerRound: 10 }))).toEqual([0, 10]);
  });

  describe('that a round without an outcome has carried', () => {
    const repeat = (without?: never[]): number[] => {
      const script = new RoundScript();
      script.events.push(sendMany(0, 8));
      script.publish('presence');
      script.claim([[1, 1]]);
      script.events.push(sendMany(8, 3));
      script.publish('all', [[1, 1]], [{ ...script.rounds[0], without }]);
      return countRequests(createHistory(script));
    };

    it('is not sent again', () => expect(repeat()).toEqual([0, 8]));

    it('does not exclude the node from a round that exempts it', () => {
      expect(repeat(['node' as never])).toEqual([0, 3, 8]);
    });
  });
});
