/** Tests `secagg status` and an offline authority's `fleet upgrade`, against the coordinator of a fleet of 0.18.0. */
import { copyFileSync, rmSync } from 'node:fs';
import { type Overview } from '@secagg/client';
import { Fleet } from '../support/fleet';
import { deployCoordinator, fetchPublished, initFleetWithoutOwners, replaceDirectory } from '../support/membership';

jest.setTimeout(120_000);

const NODES = '--nodes a,b,c,d,e,f';

let fleet: Fleet;
beforeEach(() => {
  fleet = new Fleet();
});
afterEach(() => fleet.close());

async function findProblem(directory = 'fleet'): Promise<Overview['due'][number] | undefined> {
  const { due } = JSON.parse((await fleet.run('status --json', directory)).out) as Overview;
  return due.find(({ reason }) => reason === 'protections_missing');
}

describe('when a cluster with signed pairs lacks protections', () => {
  beforeEach(async () => {
    const policy = 'fleet policy --cluster default --max-scores-per-pair off --min-routers-per-pair 1';
    await initFleetWithoutOwners(fleet, `${NODES} --owners several --readers anyone`, policy);
    await deployCoordinator(fleet);
    await fleet.json('fleet publish');
  });

  it('reports those that were not declined', async () => {
    expect(await findProblem()).toMatchObject({
      severity: 'due',
      detail: expect.stringMatching(/protections: a minimum of routers per pair, a limit on scores, carried totals$/),
    });
  });

  it('advises the command that adds them, also for an outdated copy', async () => {
    replaceDirectory(fleet, 'copy', 'fleet');
    await fleet.operate(String((await findProblem())?.remedies?.[0].command?.join(' ')));
    expect([await findProblem(), await findProblem('copy')]).toEqual([undefined, undefined]);
  });

  it('no longer reports a protection once it is declined', async () => {
    await fleet.json('fleet policy --cluster default --min-routers-per-pair 1');
    expect((await findProblem())?.detail).toMatch(/protections: a limit on scores$/);
  });
});

it('converts a fleet whose authority is offline', async () => {
  await initFleetWithoutOwners(fleet, NODES);
  replaceDirectory(fleet, 'offline', 'fleet');
  rmSync(fleet.directory.at('authority.key'));
  const coordinator = await deployCoordinator(fleet);
  const [, command] = /command: secagg (fleet upgrade [^"\n]*)/.exec((await fleet.run('fleet upgrade')).err) ?? [];
  expect(command).toBe('fleet upgrade --cluster default --models m --tasks chat --epsilon 0.5');

  await coordinator.stop();
  const { status, err } = await fleet.run(`${command} --owners one --readers anyone`, 'offline');
  expect(status).toBe(0);
  for (const file of new Set(err.match(/[\w-]+\.(cbor|json)\b/g)))
    copyFileSync(fleet.at('offline', file), fleet.directory.at(file));

  await deployCoordinator(fleet);
  await fleet.json('fleet publish');
  expect((await fetchPublished(fleet)).policy.clusters[0].layout?.pairs).toMatchObject({ models: ['m'], proofs: true });
  expect(await findProblem()).toBeUndefined();
});
