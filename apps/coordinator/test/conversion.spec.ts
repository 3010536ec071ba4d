/** Tests clusters of reward signals whose plan or policy is from before `secagg fleet upgrade`. */
import { roundConfigMessage } from '@secagg/schema/internal';
import { CoordinatorFleet } from './support/fleet';
import { operatorRequest } from './support/parties';
import { TestCoordinator } from './support/test-coordinator';

let running: TestCoordinator;
afterEach(() => running.stop());

it("ignores the plan's unit router once the policy signs pairs", async () => {
  const fleet = new CoordinatorFleet({ routers: 4, committee: { size: 1, threshold: 1 } });
  const privacy = { unit: 'router', routerClipNorm: 200_000, rho: fleet.terms.rho };
  const retired = { privacy, fields: { unitsPerRequest: 1024 }, maxRequestsPerRouter: 1000 };
  running = await TestCoordinator.start(fleet, fleet.config({}, retired));
  running.startCommittee(1);
  await running.waitForEpoch();
  const { cluster, operator } = fleet;
  const request = operatorRequest(fleet, operator, { action: 'start-round', cluster });
  const { announcement } = await running.client.startRound(cluster, request);
  expect(roundConfigMessage.decode(announcement.body).privacy.unit).toBe('request');
  expect((await running.client.budget(cluster))?.protected).toMatch(/^Any set of requests/);
});
