/** Tests commands in the fleet directories that release 0.18.0 has written. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { FleetDirectory } from '../src/fleet-directory/fleet-directory';
import { unpackEarlierFleet, useShiftedClock } from './support/earlier-fleet';
import { json, secagg } from './support/secagg';

jest.setTimeout(120_000);

const root = mkdtempSync(join(tmpdir(), 'secagg-earlier-'));
afterAll(() => rmSync(root, { recursive: true }));
useShiftedClock();

describe('when a fleet was created with options that have been removed', () => {
  const RETAINED = '--cluster eu --models m --nodes a,b,c,d,e,f';
  let directory: FleetDirectory;
  let url: string;
  const restart = async (options: string): Promise<string> =>
    (await secagg(...`fleet up acme --coordinator ${url} ${options}`.split(' '), '--dir', directory.path)).err;

  beforeEach(async () => {
    directory = new FleetDirectory(mkdtempSync(join(root, 'retired-options-')));
    url = await claimUnreachableUrl();
    await unpackEarlierFleet(directory.path, [`${RETAINED} --max-groups 3 --verified-inputs 1000,100`], url);
    // Without this key, `fleet up` stops after it has compared the options, and starts no coordinator.
    rmSync(directory.at('authority.key'));
  });

  it('restarts with the other options, and names the removed ones', async () => {
    const err = await restart(RETAINED);
    expect(err).toContain('created with --max-groups, which has been removed');
    expect(err).toContain('created with --verified-inputs, which has been removed');
    expect(err).toContain('has no authority.key');
  });

  it('still rejects a change of another option', async () => {
    expect(await restart(`${RETAINED} --epsilon 0.2`)).toContain('different options (--epsilon)');
  });

  it('rejects a new value of an option that remains', async () => {
    expect(await restart(`${RETAINED} --verified-inputs on`)).toContain('different options (--verified-inputs)');
  });
});

it('merges fleet-extra.json into fleet.json when it next writes the record', async () => {
  const directory = new FleetDirectory(join(root, 'extra'));
  const read = (name: string) => JSON.parse(readFileSync(directory.at(name), 'utf8')) as object;
  await unpackEarlierFleet(directory.path, ['--cluster eu --models m', 'routers invite router-0']);
  const extra = read('fleet-extra.json');
  expect(extra).toHaveProperty('invitations');
  expect(directory.record()).toMatchObject(extra);

  await json('fleet', 'issue', 'router-1', '--roles', 'router', '--dir', directory.path);
  expect(read('fleet.json')).toMatchObject(extra);
  expect(existsSync(directory.at('fleet-extra.json'))).toBe(false);
});
