/** The transition tables match docs/design/protocol.md, "States", and no role makes any other transition. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type SecaggError } from '@secagg/schema';
import { type Transitions } from '../src/core/role';
import { coordinatorRole } from '../src/core/coordinator/role';
import { memberRole } from '../src/core/member/role';
import { type MemberEvent } from '../src/core/member/state';
import { routerRole } from '../src/core/router/role';
import { quietFleet, Scenario } from './support/scenario';

const newFleet = () => quietFleet(4, 2, 5);
const fleet = newFleet();
const { publicKey } = fleet.authority;

/** Parses each table in that section into a list of `from -> to` transitions. */
function documented(): string[][] {
  const text = readFileSync(join(__dirname, '../../../docs/design/protocol.md'), 'utf8');
  const [, section] = /\n## 16\. States\n([\s\S]*?)\n### /.exec(text) ?? [];
  return section
    .split('| from | to | when |\n|---|---|---|\n')
    .slice(1)
    .map((table) =>
      table
        .split('\n\n', 1)[0]
        .split('\n')
        .flatMap((row) => {
          const [, froms, tos] = row.split('|').map((cell) => cell.trim().split(', '));
          return froms.flatMap((from) => tos.map((to) => `${from} -> ${to}`));
        })
        .sort(),
    );
}

const listed = (transitions: Transitions): string[] =>
  Object.entries(transitions)
    .flatMap(([from, tos]) => tos.map((to) => `${from} -> ${to}`))
    .sort();

it('matches the documented transition tables', () => {
  const tables = [
    coordinatorRole(publicKey).transitions.round,
    memberRole(publicKey).transitions.round,
    memberRole(publicKey).transitions.seat,
    routerRole(publicKey).transitions.participation,
  ];
  expect(documented().map((rows) => [...new Set(rows)])).toEqual(tables.map(listed));
});

const thrownBy = (act: () => unknown): Pick<SecaggError, 'code' | 'details'> => {
  try {
    act();
  } catch (error) {
    return error as SecaggError;
  }
  throw new Error('nothing was thrown');
};

describe('when an event causes an undocumented transition', () => {
  it('makes the coordinator throw and name the transition', () => {
    const scenario = new Scenario(newFleet());
    const { state } = scenario.fleet.coordinator;
    const role = coordinatorRole(scenario.fleet.authority.publicKey);
    const { key } = scenario;
    const rejection = thrownBy(() => role.evolve(state, { type: 'round-published', key, sums: [] }));
    expect(rejection).toMatchObject({ code: 'internal', details: { transition: 'collecting -> published' } });
    expect(state.rounds.get(key)?.phase).toBe('collecting');
  });

  it('makes a router throw and name the transition', () => {
    const scenario = new Scenario(newFleet());
    const [router] = scenario.fleet.routers;
    scenario.contribute([router]);
    const role = routerRole(scenario.fleet.authority.publicKey);
    role.evolve(router.state, { type: 'round-settled', key: scenario.key, outcome: 'undecided' });
    role.evolve(router.state, { type: 'round-settled', key: scenario.key, outcome: 'aborted' });
    const rejection = thrownBy(() =>
      role.evolve(router.state, { type: 'round-settled', key: scenario.key, outcome: 'included' }),
    );
    expect(rejection).toMatchObject({ code: 'internal', details: { transition: 'aborted -> included' } });
    expect(router.state.participations.get(scenario.key)?.outcome).toBe('aborted');
  });

  it('makes a member throw and name the transition', () => {
    const role = memberRole(publicKey);
    const state = role.begin({ type: 'fleet-updated', documents: fleet.view.documents });
    const signing: MemberEvent = { type: 'epoch-body-signed', epoch: 1, body: new Uint8Array(1) };
    expect(thrownBy(() => role.evolve(state, signing))).toMatchObject({
      code: 'internal',
      details: { transition: 'nothing -> signed' },
    });
  });
});
