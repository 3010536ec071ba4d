/** Runs a round with verified inputs between real coordinator and node processes, and two malicious routers. */
import { RouterNodeClient } from '@secagg/client';
import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { ServiceProcess } from '@secagg/fixtures/processes';
import { auditTranscript } from '@secagg/protocol';
import { verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { checkRound } from '@secagg/protocol/internal/core/router/check-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type OpenRound } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { HELD_SLOT, sendContributions } from '@secagg/testbed/held-round';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { random } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorFleet, type Store } from '../../apps/coordinator/test/support/fleet';
import { HttpRouter, operatorRequest } from '../../apps/coordinator/test/support/parties';
import { TestCoordinator } from '../../apps/coordinator/test/support/test-coordinator';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping verified inputs on replicas');
const TIMEOUT_MS = 240_000;
const plan = { maxParticipants: 5, durationMs: TIMEOUT_MS };
const timings = {
  reportGraceMs: 60_000,
  answerGraceMs: 5000,
  proposalTimeoutMs: 120_000,
  undecidedTimeoutMs: TIMEOUT_MS,
};

const clock = new ShiftedClock();
let fleet: CoordinatorFleet;
let coordinators: TestCoordinator[] = [];
let nodes: ServiceProcess[] = [];

/** The fleet has no periods, which would need more honest routers. recommended-fleet.spec.ts covers those. */
function createFleet(store: Store): CoordinatorFleet {
  const layout = createSignedLayout({
    measures: ['success', 'latency', 'quality'],
    pairs: { models: ['m1'], tasks: ['t1'], maxRequests: 8, quotas: true, maxScores: 3 },
  });
  return new CoordinatorFleet({
    store,
    preset: 'recommended-exact',
    routers: 6,
    committee: { size: 4, threshold: 2 },
    policy: { layout, periods: undefined, quarantine_rounds: 5 },
    fleetPolicy: { readers: undefined },
  });
}

async function startNode(index: number, coordinator: TestCoordinator, script: string): Promise<ServiceProcess> {
  const { id, secretKey } = fleet.routers[index];
  fleet.write(`${id}.key`, secretKey, 0o600);
  fleet.writeStoreKey(id);
  const settings = { unsafeNoNoise: true, minHonestPerGroup: 1, retryMaxMs: 200 };
  const node = new ServiceProcess({
    name: id,
    script,
    environment: {
      ...HELD_SLOT,
      ...clock.environment,
      SECAGG_CONFIG: fleet.configureRouter(id, coordinator.origin, settings),
    },
  });
  nodes.push(node);
  await node.port;
  return node;
}

function forge(index: number, open: OpenRound, forgery: Forgery): Uint8Array {
  const router = new HttpRouter(fleet.view, fleet.routers[index]);
  const round = checkRound(router.state, router, open, Date.now());
  const vector = new Float64Array(round.dimension).fill(1e6);
  return buildContribution(round, router.identity, vector, random, Date.now(), forgery).bytes;
}

async function listConvictions({ origin }: TestCoordinator): Promise<string[]> {
  const { evidence } = (await (await fetch(`${origin}/v1/evidence`)).json()) as { evidence: { id: string }[] };
  const convictions = evidence.map(async ({ id }) => {
    const bytes = new Uint8Array(await (await fetch(`${origin}/v1/evidence/${id}`)).arrayBuffer());
    const { kind, party } = verifyEvidence(fleet.authority.publicKey, bytes);
    return `${kind} ${party}`;
  });
  return (await Promise.all(convictions)).sort();
}

afterEach(async () => {
  await Promise.all([...nodes, ...coordinators].map((process) => process.kill()));
  [nodes, coordinators] = [[], []];
});
afterAll(() => server?.stop());

it.each(server ? ['SQLite', 'PostgreSQL replicas'] : ['SQLite'])(
  'excludes and names malicious routers across a crash on %s',
  async (store) => {
    fleet = createFleet(server && store !== 'SQLite' ? server : 'sqlite');
    const start = (port = 0) => TestCoordinator.spawn(fleet, fleet.config({ port, timings }, plan));
    coordinators = [await start()];
    if (store !== 'SQLite') coordinators.push(await start());
    const script = findShippedProgram('router-node');
    await Promise.all([0, 1, 2, 3].map((i) => startNode(i, coordinators[i % coordinators.length], script)));
    const clients = await Promise.all(nodes.map(async (node) => new RouterNodeClient({ url: await node.url })));
    // Each node has more requests, and more scores, than the policy allows.
    const rows = Array.from({ length: 10 }, () => ({
      model: 'm1',
      task: 't1',
      success: true,
      latency_s: 2,
      quality: 1,
    }));
    for (const client of clients) await client.postObservations(rows);
    await eventually('an epoch', async () => (await fetch(`${coordinators[0].origin}/v1/epochs/current`)).ok);

    const { cluster, operator } = fleet;
    const startRound = () =>
      coordinators[0].client.startRound(cluster, operatorRequest(fleet, operator, { action: 'start-round', cluster }));
    const open = await startRound();
    const send = (round: number, bytes: Uint8Array) => coordinators[0].client.contribute(cluster, round, bytes);
    await expect(send(1, forge(4, open, 'invalid-proof'))).rejects.toMatchObject({ code: 'bad_proof' });
    await eventually('the first evidence', async () => (await listConvictions(coordinators[0])).length > 0);
    await send(1, forge(5, open, 'false-share'));
    await coordinators[0].kill();
    coordinators[0] = await start(coordinators[0].port);
    await sendContributions(clock, clients, 1);

    for (const client of clients)
      await eventually(
        'the node to settle',
        async () => (await client.status()).participations[0]?.state === 'included',
      );
    const transcript = await coordinators[0].client.transcript(cluster, 1);
    const { round, set, sums } = auditTranscript(fleet.authority.publicKey, transcript) as OpenedRound;
    const { keys, fields } = round.config.layout;
    const [samples, scored] = ['samples', 'quality_samples'].map((name) => {
      const field = fields.findIndex((candidate) => candidate.name === name);
      return sums[0].values[keys.indexOf('m1:t1') * fields.length + field] / fields[field].scale;
    });
    expect({ samples, scored }).toEqual({ samples: 4 * 8, scored: 4 * 3 });
    expect(set.excluded).toEqual([{ router: 'router-5', reason: 'unusable' }]);
    expect((await clients[0].signal())?.signal.reward_signals['m1:t1']).toMatchObject({
      success_rate: 1,
      avg_latency: 2,
      quality_score: 1,
    });
    await eventually('the second evidence', async () => (await listConvictions(coordinators[0])).length > 1);
    for (const coordinator of coordinators)
      expect(await listConvictions(coordinator)).toEqual(['invalid-input router-4', 'invalid-input router-5']);
    const metrics = await coordinators[0].client.readMetrics();
    for (const name of ['invalid_input', 'quarantined'])
      expect(metrics).toContain(`federation_routers_${name}{cluster="${cluster}"} 2\n`);
    expect((await coordinators[0].client.overview()).due).toContainEqual(
      expect.objectContaining({ reason: 'invalid_inputs', detail: expect.stringContaining('router-4, router-5') }),
    );
    expect((await coordinators[0].client.catalogue(cluster))?.fields).toEqual(round.config.layout.fields);

    const valid = new HttpRouter(fleet.view, fleet.routers[5]).build(await startRound(), 1);
    await expect(send(2, valid)).rejects.toMatchObject({ code: 'quarantined' });
    await Promise.all(clients.map((client) => client.close()));
  },
  TIMEOUT_MS,
);
