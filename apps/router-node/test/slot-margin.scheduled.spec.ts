/**
 * Measures the CPU time for preparing a round from a full store, with and without `scoresPerPair`, and prints the
 * margins for docs/design/scaling.md, "Margins of the send time". The times depend on the machine, so only
 * counts are asserted.
 */
import { randomBytes } from 'node:crypto';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { createSignedLayout, ROWS_PER_NODE, SCORES_PER_PAIR } from '@secagg/schema/internal';
import { preparationMs } from '../src/rounds/slot';
import { type Preparation } from '../src/worker/messages';
import { readRound } from '../src/worker/rounds/prepare-round';
import { SharingStore } from './support/sharing-store';
import { useTestFolder } from './support/test-directory';

const CAPACITY = 2 * ROWS_PER_NODE;
const BATCH = 5000;
const PERIOD_MS = 60_000;
const KEY = 'm:general';
/** A single pair has the shortest slot, and the most uncounted rows. */
const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests: 2500 } });
const directory = useTestFolder();
const table: string[] = [];
let store: SharingStore;

afterEach(() => store.service.close());
afterAll(() =>
  console.log(['rows | scoresPerPair | preparation | margin | with a retry | margin', ...table].join('\n')),
);

const lengthen = (name: string): string => name.padEnd(190, '-x');

function readCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

async function fillStore(getNames: (row: number) => object): Promise<void> {
  for (let first = 0; first < CAPACITY; first += BATCH) {
    const rows = Array.from({ length: BATCH }, (_, i) => ({
      model: 'm',
      task: 'general',
      success: true,
      latency_s: 1,
      ...(i % 50 === 0 && { quality: 1 }),
      ...getNames(first + i),
    }));
    const body = Buffer.from(JSON.stringify(rows));
    await store.service.accept({ contentType: 'application/json', body, bounds: DEFAULT_BOUNDS });
  }
}

/** Prepares a round that then aborts. Its retry must assign and return the rows before it selects them again. */
async function measureRound(startMs: number, scoresPerPair: number | undefined) {
  const settings = { maxRequestsPerRound: ROWS_PER_NODE, scoresPerPair };
  await store.restart(settings);
  const { service } = store;
  const prepare = service.prepare.bind(service);
  const times = { slotMs: 0, prepareMs: 0 };
  jest.spyOn(service, 'prepare').mockImplementation(async (preparation: Preparation) => {
    const beforeMs = readCpuMs();
    const prepared = await prepare(preparation);
    times.prepareMs = readCpuMs() - beforeMs;
    times.slotMs = preparationMs(readRound(preparation).config, { ...settings, prepareMs: 2000, sendSpreadMs: 0 });
    return prepared;
  });
  store.nowMs += PERIOD_MS;
  const beforeMs = readCpuMs();
  const sums = await store.runRound({ startMs, keys: [KEY], minParticipantsPerGroup: 3 }, 'unused');
  return { ...times, retryMs: readCpuMs() - beforeMs, scores: sums[KEY]?.quality_samples ?? 0 };
}

it.each<[string, boolean, (row: number) => object]>([
  ['signed names', true, () => ({})],
  ['a short task label for each row', true, (row) => ({ task: `label-${row}` })],
  ['a long task label for each row', true, (row) => ({ task: lengthen(`label-${row}`) })],
  ['a long unlisted model for each row', false, (row) => ({ model: lengthen(`model-${row}`) })],
])(
  'prepares a round from a full store with %s',
  async (name, isListed, getNames) => {
    const cluster = { layout, periods: { min_ms: PERIOD_MS } };
    store = new SharingStore(directory(), { ...cluster, privacy_units: ['request'] }, randomBytes(32));
    await store.open({ maxRequestsPerRound: ROWS_PER_NODE });
    await store.service.setSignedPairs(layout.pairs);
    await store.service.setPeriodTerms({ minMs: PERIOD_MS, layout });
    const startMs = store.nowMs;
    await fillStore(getNames);
    expect((await store.service.status()).waiting).toBe(CAPACITY);

    for (const target of [undefined, SCORES_PER_PAIR]) {
      const { slotMs, prepareMs, retryMs, scores } = await measureRound(startMs, target);
      expect(scores === SCORES_PER_PAIR).toBe(isListed && target !== undefined);
      const cells = [prepareMs, retryMs].flatMap((ms) => [`${(ms / 1000).toFixed(1)} s`, (slotMs / ms).toFixed(2)]);
      table.push([name, target ?? 'absent', ...cells].join(' | '));
    }
  },
  1_800_000,
);
