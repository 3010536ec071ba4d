/** Tests commands in the fleet directories that release 0.18.0 has written. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FleetDirectory } from '../src/fleet-directory/fleet-directory';
import { initEarlierFleet, runEarlierCommand } from './support/earlier-fleet';
import { json, secagg } from './support/secagg';

jest.setTimeout(120_000);

const root = mkdtempSync(join(tmpdir(), 'secagg-earlier-'));
afterAll(() => rmSync(root, { recursive: true }));

describe('when a fleet was created with options that have been removed', () => {
  const directory = new FleetDirectory(join(root, 'retired-options'));
  const RETAINED = 'acme --cluster eu --coordinator http://127.0.0.1:8400 --models m --nodes a,b,c,d,e,f';
  const toArguments = (line: string): string[] => [...line.split(' '), '--dir', directory.path];
  const restart = async (line: string): Promise<string> => (await secagg('fleet', 'up', ...toArguments(line))).err;

  beforeAll(async () => {
    await initEarlierFleet(...toArguments(`${RETAINED} --max-groups 3 --verified-inputs 1000,100`));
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
  const dir = ['--dir', directory.path];
  const read = (name: string) => JSON.parse(readFileSync(directory.at(name), 'utf8')) as object;
  await initEarlierFleet('acme', '--cluster', 'eu', '--coordinator', 'http://127.0.0.1:8400', '--models', 'm', ...dir);
  await runEarlierCommand('routers', 'invite', 'router-0', ...dir);
  const extra = read('fleet-extra.json');
  expect(extra).toHaveProperty('invitations');
  expect(directory.record()).toMatchObject(extra);

  await json('fleet', 'issue', 'router-1', '--roles', 'router', ...dir);
  expect(read('fleet.json')).toMatchObject(extra);
  expect(existsSync(directory.at('fleet-extra.json'))).toBe(false);
});
