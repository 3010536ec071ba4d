import { type SecaggError } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { SharingStore } from '../../../test/support/sharing-store';
import { useTestFolder } from '../../../test/support/test-directory';

const CLUSTER = 'ab'.repeat(8);
const HASH = 'production_cluster_EU';
const ENTRY = { success_rate: 0.9, avg_latency: 8, quality_score: 0.7, cost_efficiency: 3e-5, total_samples: 10 };
const directory = useTestFolder();
let store: SharingStore;
let round = 0;
afterEach(() => store.service.close());

async function open(settings: object = {}): Promise<void> {
  store = new SharingStore(directory());
  await store.open({ cluster: CLUSTER as never, ...settings });
}

function put(change: object = {}, options: Parameters<typeof createSignedLayout>[0] = {}): Promise<number | 'retry'> {
  const timestamp = new Date((store.nowMs += 1000)).toISOString();
  const header = { schema_version: 1, aggregation_round: ++round, participant_count: 1, cluster_hash: HASH, timestamp };
  const body = Buffer.from(JSON.stringify({ ...header, reward_signals: { 'm:t': ENTRY }, ...change }));
  return store.service.putSignal({ body, layout: createSignedLayout({ input: 'signals', ...options }) });
}

/** Returns the options that the rejection names, in its order. */
async function listOptions(...args: Parameters<typeof put>): Promise<string[]> {
  const message = await put(...args).then(String, (error: SecaggError) => error.message);
  return message.match(/--signal-measures [a-z,]*[a-z]|--(signal-[a-z-]+|input signals|measures success)/g) ?? [];
}

const [CLUSTER_HASH, DISJOINT] = ['--signal-cluster-hash', '--signal-periods-disjoint'];
const ALL_MEASURES = '--signal-measures latency,quality,cost';

describe('when a node has no declarations', () => {
  beforeEach(() => open());

  it('names every option that a plain signal needs', async () =>
    expect(await listOptions()).toEqual([CLUSTER_HASH, DISJOINT, ALL_MEASURES]));

  it('retains the code and the path of the first error', () =>
    expect(put()).rejects.toMatchObject({ code: 'policy', details: { path: 'cluster_hash' } }));

  it('also names them if the fleet expects requests', async () =>
    expect(await listOptions({}, { input: 'requests' })).toEqual([
      '--input signals',
      CLUSTER_HASH,
      DISJOINT,
      ALL_MEASURES,
    ]));

  it('omits the measures that the fleet does not collect', async () =>
    expect(await listOptions({}, { measures: ['success', 'cost'] })).toContain('--signal-measures cost'));

  it('omits what the signal declares itself', async () => {
    const declarations = {
      period_start: new Date(store.nowMs).toISOString(),
      request_bounds: { latency_s: 60, cost_usd_per_token: 1e-4 },
      reward_signals: { 'm:t': { ...ENTRY, quality_samples: 10, cost_samples: 10 } },
    };
    expect(await listOptions(declarations)).toEqual([CLUSTER_HASH]);
  });

  it('names the decimals instead of the measures for rounded rates', async () =>
    expect(await listOptions({ reward_signals: { 'm:t': { ...ENTRY, success_rate: 0.67 } } })).toEqual([
      CLUSTER_HASH,
      DISJOINT,
      '--signal-rate-decimals',
      '--measures success',
    ]));

  it('adds nothing to the rejection of a malformed signal', async () =>
    expect(await listOptions({ timestamp: 'soon' })).toEqual([]));
});

describe('when a node declares only the hash', () => {
  beforeEach(async () => {
    await open({ signalClusterHash: HASH });
    await put();
  });

  it('notes that it will reject the second signal', async () =>
    expect((await store.service.describeSignals())?.notes).toContainEqual(
      expect.objectContaining({ reason: 'signal_period_undeclared' }),
    ));

  it('names the remaining options for the second signal', async () =>
    expect(await listOptions()).toEqual([DISJOINT, ALL_MEASURES]));
});

it('retains the declared measures in the option that it names', async () => {
  await open({ signalPeriodsDisjoint: true, signalMeasures: ['quality'] });
  expect(await listOptions()).toEqual([CLUSTER_HASH, '--signal-measures quality,latency,cost']);
});
