/** Runs every command that a condition advises, as the party that it addresses, in a fleet that has the condition. */
import { type Fleet } from '../support/fleet';
import { followAdvice, type Scenario } from './advice-case';
import { EARLIER_FLEET_SCENARIOS } from './coordinator-earlier-scenarios';
import { COORDINATOR_SCENARIOS } from './coordinator-scenarios';
import { CONVERSION_SCENARIOS } from './conversion-scenarios';
import { type DeclaredCommand, findCommands, listDeclaredCommands } from './declared-commands';
import { DOCTOR_SCENARIOS } from './doctor-scenarios';
import { NODE_SCENARIOS } from './node-scenarios';
import { RECOVERY_SCENARIOS } from './recovery-scenarios';

const SCENARIOS: readonly Scenario[] = [
  ...COORDINATOR_SCENARIOS,
  ...EARLIER_FLEET_SCENARIOS,
  ...NODE_SCENARIOS,
  ...CONVERSION_SCENARIOS,
  ...RECOVERY_SCENARIOS,
  ...DOCTOR_SCENARIOS,
];

jest.setTimeout(300_000);

function hasCase({ file, reason, name }: DeclaredCommand): boolean {
  const isCoordinator = file.startsWith('apps/coordinator/');
  const isCommandLine = file.startsWith('apps/cli/');
  return SCENARIOS.flatMap(({ cases }) => cases).some(
    (advice) =>
      ((advice.doctor ?? advice.isLocal) !== undefined) === isCommandLine &&
      (isCommandLine || (advice.node === undefined) === isCoordinator) &&
      (reason === undefined || advice.reason === reason) &&
      advice.commands.includes(name),
  );
}

it('has a case for every declared command', () => {
  expect(listDeclaredCommands().filter((command) => !hasCase(command))).toEqual([]);
});

it('notices a new command that has no case', () => {
  const source = "defineCondition({ reason: 'new', remedies: () => [{ command: ['round', 'start', '--force'] }] })";
  const [command] = findCommands('apps/coordinator/src/conditions.ts', source);
  expect([command.reason, command.name, hasCase(command)]).toEqual(['new', 'round start', false]);
});

for (const { name, createFleet, start, cases } of SCENARIOS)
  describe(name, () => {
    let fleet: Fleet;
    let isIntact = true;
    beforeAll(() => {
      fleet = createFleet();
      return start(fleet);
    });
    afterAll(() => fleet.close());

    for (const advice of cases)
      it(`${advice.reason}: ${advice.commands.join(', ')}`, async () => {
        // A case depends on those before it, and would otherwise wait minutes for its condition.
        if (!isIntact) throw new Error('an earlier case of this scenario has failed');
        isIntact = false;
        await followAdvice(fleet, advice);
        isIntact = true;
      });
  });
