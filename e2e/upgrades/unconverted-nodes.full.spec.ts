/** Checks what the nodes of a stored fleet in a removed mode do until its operator converts it. */
import { eventually } from '@secagg/test-support/wait';
import { StoredFleet } from '../support/stored-fleet';

describe.each(['no-layout', 'layout-without-pairs', 'unit-router'])('a node of the stored fleet %s', (name) => {
  let fleet: StoredFleet;
  const id = 'router-4';

  beforeAll(async () => {
    fleet = await StoredFleet.open(name);
  });
  afterAll(() => fleet?.close());

  it('names the command that converts the cluster', async () => {
    const findWarning = async () =>
      (await fleet.status(id)).warnings?.find(({ code }) => code === 'cluster_unconverted');
    await eventually('the warning', async () => (await findWarning()) !== undefined);
    expect((await findWarning())?.action).toContain('secagg fleet upgrade');
  });

  it('keeps accepting reports', async () => {
    const countRequests = async (): Promise<number> => {
      const { waiting, taken } = (await fleet.status(id)).observations;
      return waiting + taken;
    };
    const before = await countRequests();
    expect(await fleet.observe(id, 7)).toMatchObject({ accepted: 7 });
    expect(await countRequests()).toBe(before + 7);
  });
});
