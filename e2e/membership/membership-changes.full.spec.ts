/** Tests what replacing and adding nodes costs a running fleet, against a real coordinator. */
import { cpSync, rmSync } from 'node:fs';
import { CoordinatorClient, type PublishedSignal } from '@secagg/client';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { eventually } from '@secagg/test-support/wait';
import { readInvitationFile } from '../../apps/cli/src/invitation-format/invitation-file';
import { formatShortInvitation, parseAnyInvitation } from '../../apps/cli/src/invitation-format/short-invitation';
import { withRouterNode } from '../../apps/cli/src/requests/clients';
import { Fleet } from '../support/fleet';
import {
  admit,
  deployCoordinator,
  findInvitationFile,
  initFleet,
  initFleetWithoutOwners,
  joinFleet,
  maintain,
} from '../support/membership';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;

let fleet: Fleet;
let shiftMs: number;
beforeEach(() => {
  fleet = new Fleet();
  // This also installs the clock, which an embedded service needs before it starts.
  shiftMs = fleet.clock.offsetMs;
});
afterEach(() => fleet.close().finally(() => jest.restoreAllMocks()));

function shiftClock(ms: number): void {
  fleet.clock.advance(ms - shiftMs);
  shiftMs = ms;
}

async function start(options: string, ...admitted: string[]): Promise<void> {
  await initFleet(fleet, `--nodes a,b,c,d,e,f ${options}`.trim());
  await deployCoordinator(fleet);
  await admit(fleet, ...admitted);
}

describe('a replaced node', () => {
  const getRoundUnits = (): number => fleet.directory.policy().clusters[0].max_round_rho_units;
  const readToken = () => readInvitationFile(findInvitationFile(fleet, 'f')).get('f')!;
  async function invite() {
    await fleet.json('routers invite f --preapprove');
    return readToken().predecessor;
  }

  it('is charged once per period since its name was first admitted', async () => {
    await start('--owners several', 'f');
    for (const days of [1, 2]) {
      shiftClock(days * DAY);
      rmSync(fleet.at('f'), { recursive: true });
      await fleet.json('routers revoke f');
      await invite();
      await admit(fleet, 'f');
    }
    expect(parseAnyInvitation(formatShortInvitation(readToken()))).toEqual(readToken());
    const url = await fleet.services.start('router-node', fleet.at('f', 'router-node.json'), { SECAGG_PORT: '0' });
    const fetchPrivacy = async () =>
      (await withRouterNode(url, fleet.at('f', 'token.key'), (node) => node.status())).privacy;
    await eventually('the node has the policy', async () => (await fetchPrivacy()) !== null);
    expect((await fetchPrivacy())?.spent_rho).toBe(unitsToRho(9 * getRoundUnits()));
    shiftClock(36 * DAY);
    expect((await fetchPrivacy())?.spent_rho).toBe(unitsToRho(9 * getRoundUnits()));
    shiftClock(42 * DAY);
    expect((await fetchPrivacy())?.spent_rho).toBe(0);
  });

  it('pays for looser earlier terms until they leave the window', async () => {
    await start('--owners several', 'f');
    await fleet.json('fleet policy --cluster default --epsilon 1');
    const looseUnits = getRoundUnits();
    await fleet.json('fleet policy --cluster default --epsilon 0.5');
    expect(await invite()).toBeUndefined();
    await fleet.json('routers revoke f');
    shiftClock(44 * DAY);
    expect((await invite())?.terms.max_round_rho_units).toBe(looseUnits);
    shiftClock(60 * DAY);
    const later = await invite();
    expect(later?.terms.max_round_rho_units).toBe(getRoundUnits());
    expect(later?.unbounded_until_ms).toBeLessThan(Date.now() - 31 * DAY);
  });

  it('has no bound for the time before an upgrade', async () => {
    await initFleetWithoutOwners(fleet, '--nodes a,b,c,d,e,f');
    await deployCoordinator(fleet);
    await admit(fleet, 'f');
    await fleet.json('routers revoke f');
    await fleet.operate('fleet upgrade');
    expect(await invite()).toBeUndefined();
    shiftClock(20 * DAY);
    expect((await invite())?.unbounded_until_ms).toBeGreaterThan(Date.now() - 6 * DAY);
  });

  it('has no bound if the directory has missed a policy', async () => {
    await start('--owners several', 'f');
    cpSync(fleet.directory.path, fleet.at('copy'), { recursive: true });
    for (const epsilon of [1, 0.5]) await fleet.json(`fleet policy --cluster default --epsilon ${epsilon}`, 'copy');
    await maintain(fleet, 'copy');
    await maintain(fleet);
    await fleet.json('routers revoke f');
    expect(await invite()).toBeUndefined();
  });
});

describe('when six running routers become nine', () => {
  const claimResult = (round: number) =>
    jest
      .spyOn(CoordinatorClient.prototype, 'signal')
      .mockResolvedValue({ signal: { aggregation_round: round, participant_count: 6 } } as PublishedSignal);

  beforeEach(async () => {
    await start('--owners several', 'a');
    await fleet.json('routers invite g h i --preapprove');
    claimResult(1);
  });

  it.each([
    ['the next result', () => claimResult(2)],
    ['one period without a result', () => shiftClock(6 * HOUR)],
  ])('admits them after %s', async (_, proceed) => {
    for (const name of ['g', 'h', 'i']) await joinFleet(fleet, name);
    expect(String((await fleet.json('fleet maintain --once')).warnings)).toContain('deferred the admission of g');
    shiftClock(5 * HOUR);
    expect(await maintain(fleet)).toEqual([]);
    proceed();
    expect(await maintain(fleet)).toEqual(expect.arrayContaining(['approved g', 'approved h', 'approved i']));
  });

  it('defers only the ninth if they join one at a time', async () => {
    for (const name of ['g', 'h']) await admit(fleet, name);
    await joinFleet(fleet, 'i');
    expect(await maintain(fleet)).toEqual([]);
  });

  it('does not let their invitations expire', async () => {
    await fleet.json('routers invite g h i --preapprove --hours 1');
    await admit(fleet, 'g', 'h', 'i');
    expect(fleet.directory.policy().clusters[0].min_participants_per_group).toBe(7);
  });
});
