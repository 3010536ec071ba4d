/** Tests replicas whose database contains the clusters that a replica of 0.18.0 has shared. */
import { createHash } from 'node:crypto';
import { cluster, type TriggeredCluster } from '../cluster-config';
import { LiveClusters } from '../planning/clusters';
import { type RuntimeState } from '../state/runtime-state';
import { ClusterShare } from './sharing';

const SHARED_AT_MS = Date.UTC(2026, 0, 1);

const parseClusters = (epsilon: number): TriggeredCluster[] => [
  cluster.parse({
    cluster: 'a'.repeat(64),
    models: ['m'],
    minParticipantsPerGroup: 3,
    privacy: { epsilon },
    trigger: { kind: 'manual' },
  }),
];

/** Release 0.18.0 added these defaults to every plan, so no plan of today has one of its hashes. */
const parseEarlierClusters = (epsilon: number): object[] =>
  parseClusters(epsilon).map(({ plan, trigger }) => ({ trigger, plan: { ...plan, groups: 1, combination: 'sum' } }));

let stored: string;
beforeEach(() => {
  const replaced = [
    createHash('sha256')
      .update(JSON.stringify(parseEarlierClusters(0.5)))
      .digest('hex'),
  ];
  stored = JSON.stringify({ clusters: parseEarlierClusters(0.4), replaced, atMs: SHARED_AT_MS });
});

async function startReplica(epsilon: number) {
  const live = new LiveClusters(parseClusters(epsilon));
  const tasks = { every: () => ({}), runUntilDone: (_task: unknown, run: () => Promise<void>) => run() };
  const runtime = { tasks, now: () => SHARED_AT_MS + 1000 } as unknown as RuntimeState;
  const store = {
    sharedClusters: () => Promise.resolve(stored),
    shareClusters: (update: (before: string | undefined) => string) => Promise.resolve(void (stored = update(stored))),
  };
  const share = new ClusterShare(runtime, store, live, (clusters) => live.replace(clusters), SHARED_AT_MS - 1000);
  await share.start();
  return { live, share };
}

async function reload({ live, share }: Awaited<ReturnType<typeof startReplica>>, epsilon: number): Promise<void> {
  const before = [...live.all];
  share.admit(parseClusters(epsilon));
  live.replace(parseClusters(epsilon));
  await share.reloaded(before);
}

it("starts with its own file's clusters, and leaves the stored ones", async () => {
  const before = stored;
  expect((await startReplica(0.4)).live.all).toEqual(parseClusters(0.4));
  expect(stored).toBe(before);
});

it('passes its next reload to the other upgraded replicas', async () => {
  await reload(await startReplica(0.4), 0.3);
  expect((await startReplica(0.4)).live.all).toEqual(parseClusters(0.3));
});

it('rejects a reload of a file that has become outdated since', async () => {
  await reload(await startReplica(0.4), 0.3);
  await expect(reload(await startReplica(0.4), 0.4)).rejects.toThrow('newer configuration from another replica');
});
