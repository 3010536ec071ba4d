/** Tests the accepted terms in directories that today's `join` and the released commands have written. */
import { execFile } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { readAcceptedTerms } from '@secagg/host';
import { extractRelease } from '@secagg/testbed/last-release';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';
import { admit, deployCoordinator, findInvitationFile, initFleet, joinFleet } from '../support/membership';

jest.setTimeout(120_000);

const DEFAULT_TERMS = { hasSpeed: true, routers: 3 };
const LOWERED = 'is now 1, but was 3';

let fleet: Fleet;
beforeEach(() => {
  fleet = new Fleet();
});
afterEach(() => fleet.close());

/** Releases before 0.13.0 reject a policy with quotas. */
async function startFleet(options = ''): Promise<void> {
  await initFleet(
    fleet,
    `--nodes a,b,c,d,e,f --owners several --quotas off --max-scores-per-pair off ${options}`.trim(),
  );
  await deployCoordinator(fleet);
}

async function removeMinimum(): Promise<void> {
  await fleet.json('fleet policy --cluster default --min-routers-per-pair 1');
  await fleet.json('fleet publish');
}

async function join(): Promise<string> {
  const { status, out, err } = await joinFleet(fleet, 'a');
  expect({ status, err }).toEqual({ status: 0, err: '' });
  return out;
}

async function joinWithRelease(release: Parameters<typeof extractRelease>[0]): Promise<string> {
  const args = ['join', fleet.url, `@${findInvitationFile(fleet, 'a')}`, '--dir', fleet.at('a')];
  return (await promisify(execFile)(process.execPath, [extractRelease(release)('cli'), ...args])).stdout;
}

const readTerms = () => readAcceptedTerms(fleet.at('a')).terms;

it('reads the guarantee of release 0.7.0, which had neither term', async () => {
  await startFleet('--min-routers-per-pair 1 --measures success,latency,quality,cost');
  await joinWithRelease('f8a6cc4a');
  expect(readTerms()).toMatchObject({ hasSpeed: false, routers: 1, policyVersion: fleet.directory.policy().version });
});

describe('in a fleet with speed and a minimum', () => {
  beforeEach(() => startFleet());

  it.each(['d7019ca6', '6a3c4c12', 'fa8a1713', '6ed3fe02'] as const)(
    'reads the guarantee of release %s',
    async (release) => {
      await joinWithRelease(release);
      expect(readTerms()).toMatchObject({ ...DEFAULT_TERMS, policyVersion: fleet.directory.policy().version });
      await removeMinimum();
      expect(await join()).toContain(LOWERED);
    },
  );

  it.each(['privacy.txt', 'accepted-terms.json'])('retains the terms if %s is lost', async (name) => {
    await join();
    rmSync(fleet.at('a', name));
    expect(readTerms()).toMatchObject({ ...DEFAULT_TERMS, policyVersion: fleet.directory.policy().version });
  });

  it("shows a lower minimum in a node's status until join is repeated", async () => {
    await admit(fleet, 'a');
    rmSync(fleet.at('a', 'privacy.txt'));
    await removeMinimum();
    await fleet.startNode('a');
    const hasNote = async () => JSON.stringify(await fleet.status('a')).includes('minimum_lowered');
    await eventually('the note', hasNote);
    expect(await join()).toContain(LOWERED);
    await eventually('the note to disappear', async () => !(await hasNote()));
  });

  it.each(['accepted-terms.json', 'privacy.txt'])('still warns after join stopped before writing %s', async (name) => {
    await join();
    await removeMinimum();
    // A directory in place of the temporary file makes the write fail.
    const draft = fleet.at('a', `${name}.new`);
    mkdirSync(draft);
    expect((await joinFleet(fleet, 'a')).status).not.toBe(0);
    rmSync(draft, { recursive: true });
    expect(await join()).toContain(LOWERED);
  });

  it('reports and replaces a damaged record', async () => {
    await join();
    writeFileSync(fleet.at('a', 'accepted-terms.json'), '{');
    expect(await join()).toContain('accepted-terms.json cannot be read as JSON');
    expect(await join()).not.toContain('accepted-terms.json');
  });
});
