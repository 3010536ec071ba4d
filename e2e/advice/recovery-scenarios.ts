/** The advice of the coordinator and of a member after a restore of a backup with outdated documents. */
import { rmSync } from 'node:fs';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';
import { type Scenario } from './advice-case';

const waitForCommittee = (fleet: Fleet): Promise<void> =>
  eventually('a full committee', async () => (await fleet.client.overview()).epoch?.members.length === 4);

/** Makes a backup, publishes new documents with the command `change`, and restores the backup. */
async function loseChange(fleet: Fleet, change: string): Promise<void> {
  const [data, backup] = [fleet.directory.at('parties', 'coordinator', 'data'), fleet.at('coordinator.backup')];
  await waitForCommittee(fleet);
  await fleet.secagg('backup', data, backup, '--json');
  await fleet.operate(change);
  // Members fetch the documents before they take a seat.
  await fleet.operate('epoch start');
  await fleet.coordinator?.stop();
  rmSync(data, { recursive: true });
  await fleet.secagg('restore', backup, data, '--json');
  rmSync(backup);
  // The configured files may be the maintainer's current ones, which a separate server would lack.
  fleet.configure({}, { policyFile: undefined, rosterFile: undefined, freshnessFile: undefined });
  await fleet.startCoordinator();
}

const PUBLISH = { commands: ['fleet publish'], finish: waitForCommittee, isFix: true };

export const RECOVERY_SCENARIOS: readonly Scenario[] = [
  {
    name: 'a restored fleet',
    createFleet: () => new Fleet(),
    start: (fleet) => fleet.start({ options: '--models m' }),
    cases: [
      { ...PUBLISH, reason: 'seats_rejected', cause: (fleet) => loseChange(fleet, 'cluster add-model n') },
      {
        ...PUBLISH,
        reason: 'seat_rejected',
        node: 'router-0',
        cause: (fleet) => loseChange(fleet, 'fleet renew operator'),
      },
    ],
  },
];
