/** Checks that `status` notices a stopped maintainer without systemd, as in a container. The tests run in order. */
import { rmSync } from 'node:fs';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { eventually } from '@secagg/test-support/wait';
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';
import { deployCoordinator, initFleet, maintain } from '../support/membership';

jest.setTimeout(180_000);

const fleet = new Fleet();

async function startMaintainer(): Promise<ServiceProcess> {
  let hasStarted = false;
  const maintainer = fleet.services.launch({
    name: 'maintainer',
    script: findShippedProgram('cli'),
    cwd: fleet.root,
    environment: {},
    args: ['fleet', 'maintain'],
    onLine: (line) => void (hasStarted ||= line.includes('every unrevoked certificate')),
  });
  await eventually('the maintainer', () => hasStarted);
  return maintainer;
}

async function isReported(): Promise<boolean> {
  const { out } = await secagg('status', '--json', '--dir', fleet.directory.path);
  return (JSON.parse(out) as { due: { reason: string }[] }).due.some(({ reason }) => reason === 'maintainer_stopped');
}

beforeAll(async () => {
  await initFleet(fleet, '--nodes a,b,c,d --owners several');
  await deployCoordinator(fleet);
});
afterAll(() => fleet.close());

it('reports nothing if the operator only makes single passes', async () => {
  await maintain(fleet);
  expect(await isReported()).toBe(false);
});

it('reports the loss of the last of two maintainers', async () => {
  const [first, second] = [await startMaintainer(), await startMaintainer()];
  await first.stop();
  expect(await isReported()).toBe(false);
  await second.kill();
  expect(await isReported()).toBe(true);
});

it('reports nothing while a restarted maintainer is running', async () => {
  const maintainer = await startMaintainer();
  expect(await isReported()).toBe(false);
  await maintainer.stop();
  expect(await isReported()).toBe(true);
});

it('reports nothing after the operator has deleted the lock', async () => {
  rmSync(fleet.directory.at('.maintainer.lock'));
  expect(await isReported()).toBe(false);
});
