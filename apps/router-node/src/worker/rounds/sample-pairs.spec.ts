/** Compares the selection with that of release 0.7.0, which matched a row's names again in every pass. */
import { createRoundMatcher } from '@secagg/gateway-formats/pair-matcher';
import { splitSignalKey } from '@secagg/schema';
import { type DrawnRow, selectRows } from '@secagg/schema/internal/layout/select-rows';
import { UnsafeDraw } from '@secagg/test-support/random';
import { type PairLimits, PairStore } from '../../../test/support/pair-store';
import { useTestFolder } from '../../../test/support/test-directory';
import { countRetainedRows } from '../../store/observations/sample/sample-limits';
import { type RowLimits, type Sample, samplePairs } from './sample-pairs';

const directory = useTestFolder();
let store: PairStore;
afterEach(() => store.tables.close());

function selectAsReleased({ tables: { observations, buckets }, config }: PairStore, limits: RowLimits): Sample {
  const { layout, start_ms: startMs } = config;
  const waiting = observations.waiting.listDraws(0, true);
  const { retained, spare } = buckets.divide(waiting, limits.retainedRows ?? Infinity);
  const earlier = new Set(startMs === undefined ? [] : observations.waiting.listEarlier(0, startMs));
  // A new matcher has no cached names.
  const matchKey = (key: string): string => createRoundMatcher(layout)(key);
  const isUsable = ({ id, key }: DrawnRow): boolean => layout.keys.includes(matchKey(key)) && !earlier.has(id);
  const usable = retained.filter(isUsable);
  const candidates = usable.map((row) => ({ ...row, key: matchKey(row.key) }));
  const { selected } = selectRows(layout, candidates, limits);
  const ids = selected.map(({ id }) => id);
  const names = new Map(selected.map(({ id, key }) => [id, splitSignalKey(key)]));
  if (startMs === undefined) {
    const claimed = { served: [...new Set(waiting.filter(isUsable).map(({ key }) => key))] };
    const leftovers = spare.filter((row) => !isUsable(row)).map(({ id }) => id);
    return { ids, names, claimed, counts: undefined, leftovers };
  }
  const listed = usable.length + spare.filter(isUsable).length;
  return { ids, names, counts: { earlier: earlier.size, listed, unlisted: waiting.length - earlier.size - listed } };
}

function fillStore(random: UnsafeDraw): void {
  store.replay(
    Array.from({ length: 100 + random.below(100) }, (_, i) => ({
      observation: {
        model: random.pick(['a', 'a', 'openai/A', 'a-2024-08-06', 'b', 'b', 'c', 'x', `unlisted-${i}`]),
        task: random.pick(['general', 'chat', 'Chat', `ticket-${i}`]),
        success: true,
        latency_s: 1,
        requester: `user ${random.below(12)}`,
      },
      // The small range produces ties. Negative draws have the priority of trial rows.
      draw: random.below(100) - (random.chance(0.15) ? 2 ** 32 : 0),
      atMs: i,
    })),
  );
}

describe.each<[string, Partial<PairLimits> & { bucketModels?: string[] }]>([
  ['no limit', { capacity: 1000 }],
  ['a full store', {}],
  ['a period and every limit', { startMs: 30, pair: 6, node: 25, requester: 4 }],
  ['the buckets of another policy', { bucketModels: ['a', 'x', 'c'], pair: 9 }],
  ['further buckets and a period', { bucketModels: ['a', 'b', 'c', 'x'], startMs: 30 }],
])('with %s', (name, { bucketModels, ...given }) => {
  it('selects the same rows in the same order', () => {
    const terms = { pair: 1000, node: 60, capacity: 90, tasks: ['chat', 'general'], ...given };
    store = new PairStore(directory(), terms);
    const { tables, config, sample } = store;
    if (bucketModels) tables.sample.setSignedPairs({ ...tables.buckets.signed!, models: bucketModels });
    const limits = {
      requestsPerRequester: terms.requester ?? Number.MAX_SAFE_INTEGER,
      maxRequests: terms.node,
      retainedRows: countRetainedRows(sample),
    };
    for (let seed = 0; seed < 8; seed++) {
      fillStore(new UnsafeDraw(`${name} ${seed}`));
      const selected = samplePairs(tables, config, config.layout.keys, 0, limits);
      expect(selected.ids).not.toEqual([]);
      expect({ ...selected, warning: undefined }).toEqual(selectAsReleased(store, limits));
    }
  });
});
