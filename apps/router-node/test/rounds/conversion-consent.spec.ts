/** Runs a node whose cluster received signed pairs after a policy that allowed sampled rounds. */
import { Database } from '@secagg/journal/sqlite';
import { SAMPLED_ROUND_VERSION } from '@secagg/schema/internal/messages/round';
import { eventually } from '@secagg/test-support/wait';
import { routerMigrations } from '../../src/store/router/router-migrations';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const WITH_SAMPLING = [1, SAMPLED_ROUND_VERSION, 3, 4, 5];
const WITHOUT_SAMPLING = [1, 3, 4, 5];
const PLAN = { minParticipantsPerGroup: 1, maxParticipants: 1 };

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let node: TestNode;

const startNode = async (settings: Record<string, string> = {}): Promise<void> => {
  node = await TestNode.start(fleet.environment('router-0', coordinator.port, settings));
};

const needsConsent = async (): Promise<boolean> =>
  (await node.client.status()).due.some(({ reason }) => reason === 'consent_needed');

async function convert(versions: number[]): Promise<void> {
  fleet.switchPolicy({ preset: 'basic', versions });
  await coordinator.adoptDocuments([node]);
  // The conversion also adds speed, which needs a consent of its own.
  await fleet.acceptPolicy(node.client);
}

/** Release 0.18.0 has no record of sampled clusters, and its node's owner has not set `privacyUnit`. */
async function upgradeNode(): Promise<void> {
  await node.stop();
  const database = Database.open(fleet.at('router-0-data/router.db'), routerMigrations);
  database.run('DELETE FROM sampled_cluster');
  database.close();
  await startNode();
}

beforeEach(async () => {
  fleet = new NodeFleet({
    preset: 'vectors',
    cluster: { privacy_units: ['request'] },
    versions: WITH_SAMPLING,
    routers: 2,
    committee: { size: 1, threshold: 1 },
    minParticipants: 1,
  });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  // With this setting, the node joins the converted rounds, as a node of 0.18.0 does.
  await startNode({ SECAGG_PRIVACY_UNIT: 'request' });
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
});
afterEach(async () => {
  await node.stop();
  await coordinator.close();
  fleet.remove();
});

describe('when 0.18.0 has converted a cluster whose plan disabled sampling', () => {
  it('keeps contributing after its upgrade', async () => {
    await convert(WITH_SAMPLING);
    await coordinator.publishRound([node], PLAN);
    await upgradeNode();
    expect(await needsConsent()).toBe(false);
    await coordinator.publishRound([node], PLAN);
    expect((await node.client.status()).participations.map(({ round }) => round).sort()).toEqual([1, 2]);
  });
});

describe('when a sampled cluster was converted before the upgrade of the node', () => {
  it('waits for its owner, although it has contributed since', async () => {
    await convert(WITHOUT_SAMPLING);
    await coordinator.publishRound([node], PLAN);
    await upgradeNode();
    expect(await needsConsent()).toBe(true);
  });

  it('waits for its owner if another cluster is still sampled', async () => {
    await convert(WITH_SAMPLING);
    await upgradeNode();
    expect(await needsConsent()).toBe(true);
  });
});
