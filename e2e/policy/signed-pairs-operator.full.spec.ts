/** Upgrades a running coordinator to signed pairs with a policy alone, and checks what its operator sees. */
import { rmSync } from 'node:fs';
import { type PublishedSignal } from '@secagg/client';
import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { checkRound } from '@secagg/protocol/internal/core/router/check-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type OpenRound } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { random } from '@secagg/test-support/random';
import { until } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { onTerminal, secagg } from '../../apps/cli/test/support/secagg';
import { CoordinatorFleet } from '../../apps/coordinator/test/support/fleet';
import { TestCoordinator } from '../../apps/coordinator/test/support/test-coordinator';
import { HttpRouter, operatorRequest } from '../../apps/coordinator/test/support/parties';
import { getDefaultSlotMs } from '../../apps/router-node/test/support/default-slot';

const REMEDY = 'secagg routers revoke router-3';
const fleet = new CoordinatorFleet({
  preset: 'basic',
  routers: 4,
  committee: { size: 1, threshold: 1 },
});
const { cluster } = fleet;
const plan = { durationMs: 30_000, keys: ['m1:t1', 'm2:t1'], minParticipantsPerGroup: 3, maxParticipants: 3 };
const logged: string[] = [];
let running: TestCoordinator;

async function publishPolicy(models: string[], revokedSerials: number[] = []): Promise<void> {
  const layout = createSignedLayout({ pairs: { models, tasks: ['t1'], maxRequests: 100_000, proofs: true } });
  await running.client.putFleet(fleet.sign(revokedSerials, { layout }));
}

/** Runs a round with the first routers, after router-3 has sent the forgery. */
async function runRound(honest: number, forgery?: Forgery): Promise<OpenRound> {
  const { client } = running;
  const request = operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster });
  const open = await client.startRound(cluster, request);
  const routers = fleet.routers.map((identity) => new HttpRouter(fleet.view, identity));
  const round = checkRound(routers[3].state, routers[3], open, Date.now());
  if (forgery) {
    const vector = new Float64Array(round.dimension).fill(-1e12);
    const { bytes } = buildContribution(round, fleet.routers[3], vector, random, Date.now(), forgery);
    await Promise.allSettled([client.contribute(cluster, round.config.round, bytes)]);
  }
  for (const router of routers.slice(0, honest)) await router.send(client, open, router.build(open, 2));
  await showResult(round.config.round, '--wait-s', '60');
  return open;
}

function showResult(round: number, ...options: string[]): ReturnType<typeof secagg> {
  const target = [running.origin, '--cluster', cluster, '--authority', fleet.at('authority.pub')];
  return secagg('round', 'result', ...target, '--round', String(round), ...options);
}

const findDue = async (wanted: string) => (await running.client.overview()).due.find(({ reason }) => reason === wanted);

beforeAll(async () => {
  const logger = pino({ level: 'warn' }, { write: (line: string) => logged.push(line) });
  running = await TestCoordinator.start(fleet, fleet.config({ autoEpochs: false }, plan), { logger });
  await publishPolicy(['m1', 'm3']);
  running.startCommittee(1);
  await running.client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }));
  await running.waitForEpoch();
});
afterAll(async () => {
  await running.stop();
  rmSync(fleet.folder, { recursive: true });
});

it('serves the signed pairs and limit in the catalogue', async () => {
  expect(await running.client.catalogue(cluster)).toMatchObject({
    keys: ['m1:general', 'm1:t1', 'm3:general', 'm3:t1'],
    max_requests_per_pair: 100_000,
    max_requests_per_router: 400_000,
  });
});

it('only logs a configured model that the policy has removed', async () => {
  await running.service.reload();
  expect(logged).toContainEqual(expect.stringMatching(/"models":\["m2"\].*does not sign/));
  expect(await findDue('unsigned_models')).toBeUndefined();
});

describe('when a router sends invalid proofs from the second round', () => {
  let first: OpenRound;

  beforeAll(async () => {
    first = await runRound(3);
    await runRound(2, 'false-share');
    await until(async () => (await running.client.evidenceList()).length > 0);
    await runRound(3, 'invalid-proof');
    await running.stop();
    running = await TestCoordinator.start(fleet, fleet.config({ autoEpochs: false }, plan));
  }, 120_000);

  it("leaves 26 seconds between a node's slot and the deadline", () => {
    const config = roundConfigMessage.decode(first.announcement.body);
    const marginMs = config.deadline_ms - config.round_time_ms - getDefaultSlotMs(config);
    expect(marginMs).toBeGreaterThan(26_100);
    expect(marginMs).toBeLessThan(27_000);
  });

  it('does not name it in the first round', async () => {
    expect(JSON.parse((await showResult(1)).out)).not.toHaveProperty('invalid_inputs');
  });

  it('names it in an aborted round', async () => {
    expect(await showResult(2)).toMatchObject({ status: 1, err: expect.stringContaining(REMEDY) });
  });

  it('names it in the JSON and the table of a result', async () => {
    expect(JSON.parse((await showResult(3)).out)).toMatchObject({ invalid_inputs: [{ router: 'router-3' }] });
    expect((await showResult(3, '--table')).out).toContain(REMEDY);
  });

  it('prints the same table on a terminal, and suggests an audit', async () => {
    const target = [running.origin, '--cluster', cluster, '--authority', fleet.at('authority.pub'), '--round', '3'];
    const { out } = await onTerminal('round', 'result', ...target);
    expect(out).toContain((await showResult(3, '--table')).out);
    expect(out).toContain(`secagg audit ${target.join(' ')}`);
  });

  it('names it on standard error with --csv', async () => {
    expect((await showResult(3, '--csv')).err).toContain(REMEDY);
  });

  it('pools the same week as the coordinator, without the aborted round', async () => {
    const { pooled, signal } = JSON.parse((await showResult(3, '--week')).out) as PublishedSignal;
    const response = await fetch(`${running.origin}/v1/clusters/${cluster}/signal?rounds=100`);
    expect(pooled?.rounds).toEqual([3, 1]);
    expect(await response.json()).toMatchObject({ pooled, signal });
  });

  it('reports it in the overview and the metrics until its revocation', async () => {
    const fetchMetrics = (): Promise<string> => running.client.readMetrics();
    const series = `federation_routers_invalid_input{cluster="${cluster}"}`;
    expect((await findDue('invalid_inputs'))?.command).toBe(REMEDY);
    expect(await fetchMetrics()).toContain(`${series} 1\n`);
    await publishPolicy(['m1', 'm3'], [fleet.lastSerial]);
    expect(await findDue('invalid_inputs')).toBeUndefined();
    expect(await fetchMetrics()).toContain(`${series} 0\n`);
  });
});
