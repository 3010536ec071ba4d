/** Tests the accepted terms in directories that today's `join` and the releases have written. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { readAcceptedTerms } from '@secagg/host/accepted-terms';
import { reliedTermsSchema } from '@secagg/protocol/internal/policy/weaker-terms';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';
import { admit, deployCoordinator, initFleet, joinFleet } from '../support/membership';
import { StoredFleet } from '../support/stored-fleet';

jest.setTimeout(120_000);

const DEFAULT_TERMS = { measures_speed: true, min_routers_per_pair: 3 };
const LOWERED = 'no longer requires 3 routers per pair';

let fleet: Fleet;
afterEach(() => fleet.close());

async function removeMinimum(): Promise<void> {
  await fleet.json('fleet policy --cluster default --min-routers-per-pair 1');
  await fleet.json('fleet publish');
}

async function join(id = 'a'): Promise<string> {
  const { status, out, err } = await joinFleet(fleet, id);
  expect({ status, err }).toEqual({ status: 0, err: '' });
  return out;
}

const readTerms = (id = 'a') => readAcceptedTerms(fleet.at(id), reliedTermsSchema).terms;

it('reads the guarantee of release 0.7.0, which had neither term', async () => {
  fleet = await StoredFleet.unpack('0.7.0');
  const policyVersion = fleet.directory.policy().version;
  expect(readTerms('router-0')).toMatchObject({
    values: { measures_speed: false, min_routers_per_pair: 1 },
    policyVersion,
  });
});

it.each(['0.8.0', '0.9.0', '0.10.0', '0.11.0'])('reads the guarantee of release %s', async (release) => {
  fleet = await StoredFleet.unpack(release);
  expect(readTerms('router-0')).toMatchObject({
    values: DEFAULT_TERMS,
    policyVersion: fleet.directory.policy().version,
  });
  await fleet.startCoordinator();
  await removeMinimum();
  expect(await join('router-0')).toContain(LOWERED);
});

describe('in a fleet with speed and a minimum', () => {
  beforeEach(async () => {
    fleet = new Fleet();
    await initFleet(fleet, '--nodes a,b,c,d,e,f');
    await deployCoordinator(fleet);
  });

  it.each(['privacy.txt', 'accepted-terms.json'])('retains the terms if %s is lost', async (name) => {
    await join();
    rmSync(fleet.at('a', name));
    expect(readTerms()).toMatchObject({ values: DEFAULT_TERMS, policyVersion: fleet.directory.policy().version });
  });

  it('compares the first policy of a node with the terms of its first join', async () => {
    await admit(fleet, 'a');
    await removeMinimum();
    expect(await join()).toContain(LOWERED);
    await fleet.startNode('a');
    await eventually('the problem', async () => JSON.stringify(await fleet.status('a')).includes(LOWERED));
  });

  it.each(['accepted-terms.json', 'privacy.txt'])('retains the terms if join stops before writing %s', async (name) => {
    await join();
    await removeMinimum();
    // A directory in place of the temporary file makes the write fail.
    const draft = fleet.at('a', `${name}.new`);
    mkdirSync(draft);
    expect((await joinFleet(fleet, 'a')).status).not.toBe(0);
    rmSync(draft, { recursive: true });
    await join();
    expect(readTerms()).toMatchObject({ values: DEFAULT_TERMS });
  });

  it('reports and replaces a damaged record', async () => {
    await join();
    writeFileSync(fleet.at('a', 'accepted-terms.json'), '{');
    expect(await join()).toContain('accepted-terms.json cannot be read as JSON');
    expect(await join()).not.toContain('accepted-terms.json');
  });
});
