/** Runs the CLI of release 0.7.0 against today's coordinator. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';
import { extractRelease } from '@secagg/testbed/last-release';
import { MaintainedFleet } from '../support/maintained-fleet';

jest.setTimeout(120_000);

const released = extractRelease('f8a6cc4a');
let fleet: MaintainedFleet;
beforeEach(() => {
  fleet = new MaintainedFleet();
});
afterEach(() => fleet.close());

async function joinFleet(options: string): Promise<unknown> {
  await fleet.init(`--nodes a,b,c --owners several ${options}`.trim());
  await fleet.startCoordinator();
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

it('names the release that a new default fleet needs', async () => {
  await expect(joinFleet('')).rejects.toMatchObject({
    stderr: expect.stringContaining('requires Secagg 0.8.0 or later; upgrade'),
  });
  expect(existsSync(fleet.at('a', 'router-node.json'))).toBe(false);
});

it('joins a new fleet that has only the terms of its release', async () => {
  await joinFleet('--min-routers-per-pair 1 --measures success,latency,quality,cost');
  expect(existsSync(fleet.at('a', 'router-node.json'))).toBe(true);
});
