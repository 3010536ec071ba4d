/**
 * Upgrades a recommended fleet of the last release while it runs. Every round has noise and proofs, and must include
 * all nodes. The tests share one fleet, and depend on each other.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { freePort } from '@secagg/test-support/ports';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { lastRelease } from '@secagg/testbed/last-release';
import { Fleet } from '../support/fleet';

jest.setTimeout(600_000);

export const released = lastRelease();
/** After a skip of the clock, the coordinator waits for each node's next poll. */
const NODE_SETTINGS = { SECAGG_POLL_WAIT_MS: '1000' };
/** The first four nodes are the committee, so both releases have seats between the two groups. */
export const [SOME_NODES, OTHER_NODES] = [
  ['router-0', 'router-1'],
  ['router-2', 'router-3', 'router-4'],
];

/** @param steps the parties that are upgraded together, in their order */
export function testRollingUpgrade(steps: readonly (readonly string[])[]): void {
  const fleet = new Fleet();
  let rounds = 0;

  async function runReleased(line: string): Promise<Record<string, unknown>> {
    const args = [released('cli'), ...line.split(' '), '--json'];
    const env = { PATH: process.env.PATH, ...fleet.clock.environment };
    return JSON.parse((await promisify(execFile)(process.execPath, args, { cwd: fleet.root, env })).stdout);
  }

  async function upgrade(party: string): Promise<void> {
    await (party === 'coordinator' ? fleet.coordinator : fleet.node(party))?.process.stop();
    await (party === 'coordinator' ? fleet.startCoordinator() : fleet.startNode(party, NODE_SETTINGS));
  }

  /** Each round has another number of requests, so that results cannot be confused. */
  async function expectRound(interrupt?: () => Promise<void>): Promise<void> {
    const requests = 600 + 200 * ++rounds;
    for (const id of fleet.ids) await fleet.observe(id, requests);
    await interrupt?.();
    await fleet.waitForNodes();
    const { participants, details } = await fleet.readResult(await fleet.runRound());
    expect(participants).toEqual(fleet.ids);
    const { unclamped, standard_errors: errors } = details['m:chat'];
    expect(Math.abs(unclamped.total_samples - fleet.ids.length * requests)).toBeLessThan(6 * errors.total_samples);
  }

  beforeAll(async () => {
    fleet.url = `http://127.0.0.1:${await freePort()}`;
    const terms = `--owners several --nodes ${fleet.ids.join()} --models m --tasks chat --every-s 60`;
    fleet.cluster = String((await runReleased(`fleet init acme --coordinator ${fleet.url} ${terms}`)).cluster);
    fleet.configure({ durationMs: HELD_ROUND_MS, trigger: { kind: 'manual' } });
    await fleet.startCoordinator({}, released);
    for (const id of fleet.ids) await runReleased(`join ${fleet.url} @fleet/invitations/${id}.txt --dir ${id}`);
    await runReleased('routers approve --all');
    await Promise.all(fleet.ids.map((id) => fleet.startNode(id, NODE_SETTINGS, released)));
    await fleet.waitForNodes();
    await expectRound();
  });
  afterAll(() => fleet.close());

  describe.each(steps.map((parties, index) => ({ parties, index })))(
    'after upgrading $parties',
    ({ parties, index }) => {
      it('publishes the requests from before the restart', () =>
        expectRound(async () => {
          for (const party of parties) await upgrade(party);
        }));

      if (index === 0)
        it('signs no term that a party of the last release would reject', () =>
          expect(fleet.operate('fleet upgrade')).rejects.toThrow('0.20.0'));

      // The last release still runs the coordinator, or most of the nodes.
      if (index === 1)
        it("publishes a round after a hand-over of the authority's key", async () => {
          await fleet.operate(`fleet hand-over --coordinator ${fleet.url}`);
          fleet.resetClient();
          await fleet.waitForPolicy(fleet.ids);
          await expectRound();
        });
    },
  );

  it('passes the audit of the last release', async () => {
    expect(await runReleased('audit')).toMatchObject({ verified: true, round: rounds });
  });

  if (steps[0][0] === 'coordinator')
    it('publishes a round after `fleet upgrade` has hidden the closed counts', async () => {
      await fleet.operate('fleet upgrade');
      expect(fleet.directory.policy().clusters[0].layout?.pairs?.minimum?.hides_counts).toBe(true);
      await fleet.waitForPolicy(fleet.ids);
      // The command also adds carried totals, which need each owner's consent.
      await fleet.acceptPolicy();
      await expectRound();
    });
}
