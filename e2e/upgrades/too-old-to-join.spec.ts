/** Runs the CLI of release 0.7.0 against today's coordinator. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';
import { extractRelease } from '@secagg/testbed/last-release';
import { Fleet } from '../support/fleet';
import { deployCoordinator, initFleet } from '../support/membership';

jest.setTimeout(120_000);

const released = extractRelease('f8a6cc4a');
let fleet: Fleet;
beforeEach(() => {
  fleet = new Fleet();
});
afterEach(() => fleet.close());

async function joinWithRelease(options: string): Promise<unknown> {
  await initFleet(fleet, `--nodes a,b,c --owners several ${options}`.trim());
  await deployCoordinator(fleet);
  const invitation = `@${fleet.directory.at('invitations', 'a.txt')}`;
  return promisify(execFile)(process.execPath, [
    released('cli'),
    'join',
    fleet.url,
    invitation,
    '--dir',
    fleet.at('a'),
  ]);
}

it.each([
  ['', '0.18.0'],
  ['--max-scores-per-pair off', '0.13.0'],
  ['--quotas off --max-scores-per-pair off', '0.8.0'],
])('names the release that a new fleet needs with the options "%s"', async (options, release) => {
  await expect(joinWithRelease(options)).rejects.toMatchObject({
    stderr: expect.stringContaining(`requires Secagg ${release} or later; upgrade`),
  });
  expect(existsSync(fleet.at('a', 'router-node.json'))).toBe(false);
});

it('joins a new fleet that has only the terms of its release', async () => {
  await joinWithRelease(
    '--quotas off --max-scores-per-pair off --min-routers-per-pair 1 --measures success,latency,quality,cost',
  );
  expect(existsSync(fleet.at('a', 'router-node.json'))).toBe(true);
});
