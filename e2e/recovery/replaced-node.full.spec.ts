/**
 * Follows "Replace a node" in docs/guide/recover.md. The fleet has the default period of six hours, because a
 * predecessor with shorter periods could have spent the whole budget, and its replacement is charged for that.
 */
import { copyFileSync, rmSync } from 'node:fs';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { eventually } from '@secagg/test-support/wait';
import { NODE, Rehearsal } from './support/rehearsal';

const rehearsal = new Rehearsal();
const { fleet } = rehearsal;
afterAll(() => rehearsal.close());

function sendInvitation(line: string): void {
  if (line.includes('invite')) copyFileSync(fleet.directory.at('invitations', `${NODE}.txt`), fleet.at(`${NODE}.txt`));
}

it('replaces a node that has lost everything', async () => {
  await rehearsal.start({ policy: `--owners several --nodes ${fleet.ids.join()}` });
  await rehearsal.runRound();
  await fleet.stopNode(NODE);
  rmSync(fleet.at(NODE), { recursive: true });
  // The coordinator would delay the next period for a node that was only a few minutes late.
  fleet.clock.advance(HOUR_MS);

  await rehearsal.follow('Replace a node', { afterCommand: sendInvitation });
  await fleet.operate('fleet maintain --once');
  await eventually('its certificate', async () => Boolean((await fleet.status(NODE)).certificate));
  await fleet.waitForNodes();
  // The new node lacks a part of the current period, so it joins only the round after the next.
  await fleet.runRound(fleet.ids.filter((id) => id !== NODE));
  await rehearsal.expectRecovered();
});
