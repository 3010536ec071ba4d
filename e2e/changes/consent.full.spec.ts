/** Removes the minimum per pair from a running fleet of six, whose members then consent in different ways. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { eventually } from '@secagg/test-support/wait';
import { secagg } from '../../apps/cli/test/support/secagg';
import { listDue } from '../advice/advice-case';
import { Fleet } from '../support/fleet';

jest.setTimeout(300_000);

const IDS = ['a', 'b', 'c', 'd', 'e', 'f'];
/** A committee member that runs as a process, and whose owner consents last. */
const [LATE, ...OTHERS] = IDS;
const REQUESTS = 1000;
const WAIT_LIMIT_MS = 120_000;
const CHANGE = 'no longer requires 3 routers per pair';

const fleet = new Fleet(IDS);
let version: number;

const findProblem = async (reason: string, node?: string) =>
  (await listDue(fleet, node)).find((problem) => problem.reason === reason);

const accept = (id: string, named: number) =>
  secagg('privacy', 'accept', String(named), ...fleet.selectNode(id), '--dir', fleet.locateNode(id));

const waitForMissingConsent = (names: string | undefined): Promise<void> =>
  eventually(
    `the coordinator to name ${names}`,
    async () => (await findProblem('consent_missing'))?.detail.split(': ').at(-1) === names,
    WAIT_LIMIT_MS,
  );

async function killAndRestart(settings = {}): Promise<void> {
  await fleet.stopNode(LATE);
  await fleet.startNode(LATE, { SECAGG_POLL_WAIT_MS: '1000', ...settings }, findShippedProgram);
}

beforeAll(async () => {
  await fleet.initialise({ options: '--models m --tasks chat' });
  await fleet.startCoordinator();
  await fleet.enrol();
  await fleet.startNode(LATE, { SECAGG_POLL_WAIT_MS: '1000' }, findShippedProgram);
  await fleet.startNodes({ SECAGG_POLL_WAIT_MS: '1000' });
});
afterAll(() => fleet.close());

describe('when the operator removes the minimum per pair', () => {
  it('states in a dry run that the members must consent', async () => {
    const command = 'fleet policy --cluster default --min-routers-per-pair 1';
    const { warnings } = await fleet.operate(`${command} --dry-run`);
    version = Number((await fleet.operate(command)).version);
    await fleet.operate('fleet publish');
    expect(String(warnings)).toMatch(new RegExp(`must consent.*${CHANGE}.*secagg privacy accept ${version}`));
  });

  it('accepts the command before the node has polled for the policy', async () => {
    const { status, out } = await accept(OTHERS[0], version);
    expect([status, out]).toEqual([0, expect.stringContaining(CHANGE)]);
  });

  it('shows the operator which members have not consented', async () => {
    for (const id of IDS) await fleet.node(id).client.putFleet(fleet.directory.documents());
    await waitForMissingConsent('a, c, d, e, f');
    expect(await findProblem('consent_missing')).toMatchObject({
      severity: 'broken',
      detail: expect.stringContaining(CHANGE) as string,
    });
  });

  it("names the change and the command in a node's status", async () => {
    const problem = await findProblem('terms_weakened', LATE);
    expect(problem).toMatchObject({ severity: 'broken', detail: expect.stringContaining(CHANGE) as string });
    expect(problem?.remedies?.[0].command).toEqual(['privacy', 'accept', String(version)]);
  });

  it.each([-1, 1])('rejects a version that is off by %i', async (offset) => {
    expect(await accept(LATE, version + offset)).toMatchObject({ status: 1, out: '' });
  });

  it('still declines after a renewal, a hand-over, a repeated join and a kill', async () => {
    await fleet.operate('fleet policy');
    await fleet.operate('fleet hand-over');
    await fleet.operate('fleet publish');
    fleet.resetClient();
    await fleet.secagg(...(await fleet.invite(LATE)), '--json');
    await killAndRestart();
    await fleet.waitForPolicy([LATE]);
    expect((await findProblem('terms_weakened', LATE))?.detail).toContain(CHANGE);
  });
});

describe('when all members but one have consented', () => {
  let round: number;

  beforeAll(async () => {
    for (const id of OTHERS) expect(await accept(id, version)).toMatchObject({ status: 0 });
    await waitForMissingConsent(LATE);
    for (const id of IDS) await fleet.observe(id, REQUESTS);
    // The round has room for every node, so only the missing consent can exclude one.
    const held = await fleet.startRound();
    await eventually('the rejection', async () => (await fleet.status(LATE)).last_refusal?.round === held.number);
    await held.send(OTHERS.map((id) => fleet.node(id).client));
    await held.close();
    expect(await held.waitForOutcome()).toMatchObject({ phase: 'published' });
    round = held.number;
  });

  it('withdraws the promise from the guarantees of those members', () => {
    const hasPromise = (id: string): boolean =>
      readFileSync(join(fleet.locateNode(id), 'privacy.txt'), 'utf8').includes('is decrypted only if about 3 routers');
    expect(OTHERS.filter(hasPromise)).toEqual([]);
  });

  it('publishes a sum without the requests of that member', async () => {
    const { signal, details } = await fleet.readResult(round);
    const error = Number(details['m:chat'].standard_errors.total_samples);
    expect(6 * error).toBeLessThan(REQUESTS / 2);
    expect(Math.abs(signal.reward_signals['m:chat'].total_samples - OTHERS.length * REQUESTS)).toBeLessThan(6 * error);
  });

  it('charges that member nothing', async () => {
    expect(await fleet.status(LATE)).toMatchObject({
      last_refusal: { check: 'limits.accepted_terms' },
      participations: [],
    });
    expect((await fleet.node(LATE).client.budgetHistory()).entries).toEqual([]);
  });

  it('leaves that node ready, and on the committee', async () => {
    const { not_ready: reasons, committee } = await fleet.status(LATE);
    expect(reasons).toEqual([]);
    expect(committee?.seats).toContain((await fleet.client.overview()).epoch?.epoch);
  });

  it('no longer reports that rounds are blocked', async () => {
    expect(await findProblem('consent_missing')).toMatchObject({ severity: 'due' });
  });
});

describe('when the last member consents with the setting', () => {
  it('retains the consent after a kill, without the setting', async () => {
    await killAndRestart({ SECAGG_ACCEPT_POLICY_VERSION: String(version) });
    await killAndRestart();
    expect(await findProblem('terms_weakened', LATE)).toBeUndefined();
    await waitForMissingConsent(undefined);
  });

  it('publishes a round of all six nodes', async () => {
    await fleet.waitForNodes();
    await fleet.runRound();
  });
});

describe('when the operator revokes a member and names other candidates', () => {
  it('needs no consent', async () => {
    await fleet.stopNode('f');
    await fleet.operate('routers revoke f');
    const { warnings } = await fleet.operate('fleet policy --candidates b,c,d,e');
    await fleet.operate('fleet publish');
    expect(String(warnings)).not.toContain('consent');
    for (const [id, { client }] of fleet.nodes) {
      await client.putFleet(fleet.directory.documents());
      expect(await findProblem('terms_weakened', id)).toBeUndefined();
    }
  });
});
