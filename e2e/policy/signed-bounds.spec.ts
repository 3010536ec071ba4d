import { readFileSync, writeFileSync } from 'node:fs';
import { readNodeSettings } from '../../apps/cli/src/node/node-directory';
import { Fleet } from '../support/fleet';
import { deployCoordinator, initFleet, initFleetWithoutOwners, joinFleet, maintain } from '../support/membership';

let fleet: Fleet;
beforeEach(() => {
  fleet = new Fleet();
});
afterEach(() => fleet.close());

const readLayout = () => fleet.directory.policy().clusters[0].layout;

it('retains the configured latency bound in the first signed layout', async () => {
  await initFleetWithoutOwners(fleet, '--cluster eu');
  const path = fleet.directory.at('parties', 'coordinator', 'coordinator.json');
  const config = JSON.parse(readFileSync(path, 'utf8'));
  config.clusters[0].fields.latencyBoundSeconds = 300;
  writeFileSync(path, JSON.stringify(config));
  await deployCoordinator(fleet);
  await fleet.operate('fleet upgrade --input signals');
  expect(readLayout()?.max_latency_ms).toBe(300_000);
});

it('records the current cost bound when cost is first declared', async () => {
  await initFleet(fleet, '--nodes a,b,c --input signals');
  await deployCoordinator(fleet);
  await joinFleet(fleet, 'a', '--signal-measures', 'latency');
  await fleet.json('fleet policy --cluster default --max-usd-per-million-tokens 5000');
  await maintain(fleet);
  await joinFleet(fleet, 'a', '--signal-measures', 'all');
  expect(readNodeSettings(fleet.at('a'))).toMatchObject({ signalMaxCostUsdPerToken: 0.005 });
});
