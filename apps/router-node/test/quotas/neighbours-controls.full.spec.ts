/** Checks that the search of neighbours.spec.ts finds a violation if a part of the design is left out. */
import { RetainedNames } from '../../src/store/observations/links/retained-names';
import { useTestFolder } from '../support/test-directory';
import { type Feature, listNeighbours } from './histories';
import { type Difference, ReplayedStore, type Variant } from './replayed-store';

const HISTORIES = { seed: '1', count: 200 };

const directory = useTestFolder();
let store: ReplayedStore;
beforeEach(() => {
  store = new ReplayedStore(directory());
});
afterEach(() => {
  store.close();
  jest.restoreAllMocks();
});

describe('the search', () => {
  async function findsNeighbour(features: Feature[], variant: Variant, isWrong: (found: Difference) => boolean) {
    for await (const neighbour of listNeighbours(store, features, HISTORIES, variant))
      if (isWrong(neighbour)) return true;
    return false;
  }

  it('exceeds the charge with the weights of a fleet without quotas', async () => {
    expect(await findsNeighbour([], { hasOldNoise: true }, ({ factor }) => factor > 1)).toBe(true);
  });

  it('exceeds the charge with a limit on scores but without its weight', async () => {
    expect(await findsNeighbour(['a limit on scores'], { hasOldScoreWeight: true }, ({ factor }) => factor > 1)).toBe(
      true,
    );
  });

  it('exceeds the charge if the presence of measures has no weight', async () => {
    expect(await findsNeighbour([], { hasFreeCounts: true }, ({ factor }) => factor > 1)).toBe(true);
  });

  it('changes two pairs with a shared store', async () => {
    expect(await findsNeighbour([], { hasSharedStore: true }, ({ pairs }) => pairs > 1)).toBe(true);
  });

  it('changes two pairs if scores find only remembered requests', async () => {
    jest.spyOn(RetainedNames.prototype, 'find').mockReturnValue([]);
    expect(await findsNeighbour(['scores'], {}, ({ pairs }) => pairs > 1)).toBe(true);
  });
});
