/** Tests how a fleet directory records its invitations. */
import fs from 'node:fs';
import { Fleet } from '../support/fleet';
import { initFleet } from '../support/membership';

let fleet: Fleet;
beforeEach(() => {
  fleet = new Fleet();
});
afterEach(() => {
  jest.restoreAllMocks();
  return fleet.close();
});

describe('in a fleet without named nodes', () => {
  beforeEach(() => initFleet(fleet, '--cluster eu'));

  it('invites from a read-only directory without writing to it', async () => {
    fs.rmSync(fleet.directory.at('.lock'), { force: true });
    const readState = (): unknown[] => [fs.readdirSync(fleet.directory.path), fleet.directory.record()];
    const before = readState();
    // File modes would not restrict a test that runs as root.
    jest.spyOn(fs, 'accessSync').mockImplementation(() => {
      throw new Error('EROFS');
    });
    expect(await fleet.json('routers invite a')).toMatchObject({ invitations: [{ id: 'a' }] });
    expect(readState()).toEqual(before);
  });
});

it('warns about expired invitations until they are replaced', async () => {
  const invite = async (names: string): Promise<string> =>
    String((await fleet.json(`routers invite ${names} --preapprove`)).warnings);
  await initFleet(fleet, '--owners several --nodes a,b,c,d');
  jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 73 * 3_600_000);
  expect(await invite('a b c')).toContain('still counts d, whose invitations or certificates have expired');
  expect(await invite('d')).not.toContain('expired');
});
