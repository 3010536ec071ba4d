/**
 * Tests that a node's requests never wait for the preparation of a round, however long that takes. No test here depends
 * on the machine's speed.
 */
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import { type RouterNodeClient } from '@secagg/client';
import { buildRegressionReport } from '@secagg/regressions/report';
import { eventually } from '@secagg/test-support/wait';
import { build } from 'esbuild';
import { listRegistryPackages } from '@secagg/test-support/packages';
import { SERVICES } from '../../src/worker/observation-store';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let member: TestNode;
let node: TestNode | undefined;
let client: RouterNodeClient;
/** The query parameters of the tested node's polls for open rounds. */
let polls: URLSearchParams[] = [];

const noisy = {
  privacy: { unit: 'request' as const, rho: 0.01, assumedColluders: 0, deltaInverse: 1_000_000 },
  minParticipantsPerGroup: 1,
  maxParticipants: 2,
};

/** These tests need a slot that passes before the store responds, which no machine is too slow for. */
const SHORT_SLOT = { SECAGG_PREPARE_MS: '500' };

beforeEach(async () => {
  fleet = new NodeFleet({ routers: 2, committee: { size: 1, threshold: 1 }, minParticipants: 1 });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  polls = [];
  coordinator.intercept = ({ url = '' }) => {
    const { pathname, searchParams } = new URL(url, 'http://localhost');
    if (pathname.endsWith('/rounds/open') && searchParams.get('router') === 'router-1') polls.push(searchParams);
    return false;
  };
  member = await TestNode.start(fleet.environment('router-0', coordinator.port, { SECAGG_BUDGET_RHO: '100' }));
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
});
afterEach(async () => {
  await node?.stop();
  node = undefined;
  await member.stop();
  await coordinator.close();
  fleet.remove();
});

const listStoreMethods = () => SERVICES.flatMap(({ prototype }) => Object.getOwnPropertyNames(prototype));

/** Starts a node whose observation store takes `delayMs` to prepare a round. */
async function startWith(delayMs: number, settings: Record<string, string>): Promise<void> {
  const environment = fleet.environment('router-1', coordinator.port, { SECAGG_UNSAFE_NO_NOISE: 'false', ...settings });
  mkdirSync(environment.SECAGG_DATA_DIR, { recursive: true });
  writeFileSync(join(environment.SECAGG_DATA_DIR, 'delay-ms'), String(delayMs));
  const report = { ...buildRegressionReport([]), rounds: [] };
  writeFileSync(join(environment.SECAGG_DATA_DIR, 'report.json'), JSON.stringify(report));
  writeFileSync(join(environment.SECAGG_DATA_DIR, 'methods.json'), JSON.stringify(listStoreMethods()));
  node = await TestNode.start(environment, { workerScript: join(__dirname, '../support/slow-store.mjs') });
  client = node.client;
  await eventually('its first poll', () => polls.length > 0);
}

const accepted = (key: string): string[] => [...coordinator.round(key).accepted.keys()];

it('keeps polling while preparation hangs, and skips the round', async () => {
  await startWith(Infinity, SHORT_SLOT);
  const key = coordinator.startRound(noisy);
  await eventually('the next poll', () => polls.some((query) => query.get('after') === '1'));
  await eventually('the missed slot', async () => (await client.status()).last_refusal?.code === 'slot_missed');
  expect((await client.status()).last_refusal).toMatchObject({ round: 1, check: 'timing.slot' });
  expect(accepted(key)).not.toContain('router-1');
  const { privacy, participations } = await client.status();
  expect({ spent: privacy?.spent_rho, participations }).toEqual({ spent: 0, participations: [] });
  // The round is still open, but the node does not return to it.
  const before = polls.length;
  await eventually('further polls', () => polls.length > before + 2);
  expect(polls.slice(before).map((query) => query.get('after'))).not.toContain('0');
});

it('releases a contribution that was prepared too late without sending it', async () => {
  await startWith(8000, SHORT_SLOT);
  const key = coordinator.startRound(noisy);
  await eventually('the missed slot', async () => (await client.status()).last_refusal?.code === 'slot_missed');
  await eventually('the release', async () => (await client.status()).missing_keys[`${fleet.cluster}/1 unused`] === 1);
  expect(accepted(key)).not.toContain('router-1');
  expect((await client.status()).privacy?.spent_rho).toBe(0);
});

it('immediately rejects a round that closes before preparation could finish', async () => {
  await startWith(0, {});
  coordinator.startRound({ ...noisy, durationMs: 5000 });
  await eventually('the rejection', async () => (await client.status()).last_refusal?.code === 'slot_missed');
  expect((await client.status()).last_refusal?.problem).toContain('5000 ms after its announcement');
});

const onLinux = process.platform === 'linux' ? it : it.skip;
onLinux('gives the main thread priority over the observation thread', async () => {
  node = await TestNode.start(fleet.environment('router-1', coordinator.port));
  const threads = readdirSync('/proc/self/task').map(Number);
  expect(Math.max(...threads.map(getPriority))).toBeGreaterThan(getPriority(process.pid));
});

it('bundles no code that reads observations into the main thread', async () => {
  const workspace = join(__dirname, '../../../..');
  const listInputs = async (program: string): Promise<string[]> => {
    const { metafile } = await build({
      entryPoints: [join(workspace, 'apps/router-node/src', program)],
      bundle: true,
      write: false,
      metafile: true,
      outdir: '/nowhere',
      platform: 'node',
      format: 'esm',
      external: listRegistryPackages(workspace),
      tsconfig: join(workspace, 'tsconfig.base.json'),
      absWorkingDir: workspace,
      logLevel: 'silent',
    });
    return Object.keys(metafile.inputs).map((path) => path.replace('apps/router-node/src/', ''));
  };
  const ofObservations = [
    'store/observations/observation-tables.ts',
    'store/observations/rows/observations.ts',
    'store/observations/claims/claims.ts',
    'worker/rounds/choose-data.ts',
    'worker/observation-store.ts',
    'worker/ingest/atomic-batch.ts',
    'worker/ingest/group-commit.ts',
    'worker/ingest/open-batch.ts',
    'libs/formats/gateway-formats/src/json/json-rows.ts',
    'libs/formats/gateway-formats/src/litellm.ts',
    'libs/formats/gateway-formats/src/otlp/decode-protobuf.ts',
    'libs/formats/gateway-formats/src/otlp/gen-ai.ts',
    'worker/diagnostics/waiting-names.ts',
    'libs/node-features/node-own-comparison/src/worker.ts',
    'libs/node-features/node-routing/src/worker.ts',
  ];
  const [main, worker] = await Promise.all([listInputs('main.ts'), listInputs('observations-worker.ts')]);
  expect(worker).toEqual(expect.arrayContaining(ofObservations));
  expect(ofObservations.filter((path) => main.includes(path))).toEqual([]);
});
