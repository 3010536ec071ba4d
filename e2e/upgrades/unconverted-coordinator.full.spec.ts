/** Checks what the coordinator of a stored fleet in a removed mode does until its operator converts it. */
import { runConfigCheck } from '@secagg/fixtures/logged-process';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { eventually } from '@secagg/test-support/wait';
import { REMOVED_MODES } from '@secagg/testbed/stored-fleets/names';
import { StoredFleet } from '../support/stored-fleet';

const UNDECIDED_ROUND = 2;
const COMMAND = 'secagg fleet upgrade --cluster';

describe.each(REMOVED_MODES)('the coordinator of the stored fleet %s', (name) => {
  let fleet: StoredFleet;

  beforeAll(async () => {
    fleet = await StoredFleet.open(name);
  });
  afterAll(() => fleet?.close());

  it('aborts the undecided round, so that every node gets its refund', async () => {
    const status = await fleet.client.roundStatus(fleet.cluster, UNDECIDED_ROUND, { waitMs: 30_000 });
    expect(status?.phase).toBe('aborted');
    for (const id of fleet.ids)
      await eventually(`the refund of ${id}`, async () => (await fleet.status(id)).privacy?.open_rho === 0);
  });

  it('serves the catalogue and the cost that the conversion adopts', async () => {
    expect((await fleet.client.catalogue(fleet.cluster))?.keys).toContain('m:chat');
    expect((await fleet.client.budget(fleet.cluster))?.next_round_rho).toBeGreaterThan(0);
  });

  it('names the command in the status, and if a start fails', async () => {
    expect((await fleet.run('status')).out).toContain(COMMAND);
    expect((await fleet.run('round start')).err).toContain(COMMAND);
    expect(await fleet.client.latestRound(fleet.cluster)).toMatchObject({ round: UNDECIDED_ROUND });
  });

  it('passes --check-config, which prints the command', () => {
    const output = runConfigCheck(findShippedProgram('coordinator'), { SECAGG_CONFIG: fleet.coordinatorFile });
    expect(output).toMatch(/^exit 0: /);
    expect(output).toContain(COMMAND);
  });
});
