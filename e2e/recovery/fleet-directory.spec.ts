/** Follows "The coordinator and the fleet directory" in docs/guide/recover.md. */
import { copyFileSync, rmSync } from 'node:fs';
import { eventually } from '@secagg/test-support/wait';
import { listDue } from '../advice/advice-case';
import { listMembers, replaceDirectory } from '../support/membership';
import { NODE, Rehearsal } from './support/rehearsal';

const HEADING = 'The coordinator and the fleet directory';
const rehearsal = new Rehearsal();
const { fleet } = rehearsal;
const earlierNodes = fleet.ids.filter((id) => id !== NODE);
afterAll(() => rehearsal.close());

async function backUpBoth(): Promise<void> {
  await fleet.enrol([...earlierNodes, 'tokyo']);
  await rehearsal.run('server', 'secagg backup data coordinator.backup');
  replaceDirectory(fleet, 'backup', 'fleet');
  await fleet.operate('routers revoke tokyo');
  await fleet.operate('fleet renew');
}

const waitForAdvice = (reason: string, node?: string): Promise<void> =>
  eventually(`${reason} to name the procedure`, async () =>
    (await listDue(fleet, node)).some((due) => due.reason === reason && due.action.includes(`"${HEADING}"`)),
  );

function sendInvitation(line: string): void {
  if (line.includes('invite')) copyFileSync(fleet.directory.at('invitations', `${NODE}.txt`), fleet.at(`${NODE}.txt`));
}

it('recovers if the nodes have later documents than both backups', async () => {
  await rehearsal.start({ hasPeriods: false, beforeJoining: backUpBoth });
  const known = (await fleet.status(NODE)).documents;
  await rehearsal.killCoordinator();
  rmSync(rehearsal.onServer('data'), { recursive: true });
  await rehearsal.follow('Restore the fleet directory', { example: 0, values: { BACKUP: 'backup' } });
  await rehearsal.follow('Restore the embedded database');
  await waitForAdvice('seats_rejected');
  await waitForAdvice('seat_rejected', earlierNodes[0]);

  await rehearsal.follow(HEADING, { example: 0, values: { NAMES: 'tokyo' } });
  for (let isAhead = false; !isAhead;) {
    const [output] = await rehearsal.follow(HEADING, { example: 1 });
    const { policy, roster } = JSON.parse(output) as { policy: number; roster: number };
    isAhead = policy > Number(known?.policy) && roster > Number(known?.roster);
  }
  await rehearsal.follow(HEADING, { example: 2, afterCommand: sendInvitation });
  await rehearsal.expectRecovered();
  expect(await listMembers(fleet)).toEqual(['coordinator', 'operator', ...fleet.ids]);
});
