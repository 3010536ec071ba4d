/**
 * A coordinator loses its database up to three times in a row. The fleet must then publish a round with every node,
 * either unaided or through a remedy that a node's status prints, and no party may sign a number twice.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { count, type Counts } from '@secagg/sandbox/report';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type Stage } from '../stage';
import { PERIOD_MS, StatusFleet } from '../status/status-fleet';
import { Operator } from './operator';
import { drawSequence, NODES, type Sequence } from './sequence';

export const RECOVERIES = 'recoveries';

/** A node may need one round to show its problem, and a period after the remedy. */
const MAX_FINAL_ROUNDS = 4;
/** Every connected node polls the coordinator within this time. */
const POLL_MS = 30_000;

/** Returns how often each remedy was needed, and the number of rounds after the last loss. */
export async function runRecoveries(stage: Stage): Promise<Counts> {
  const sequence = drawSequence(stage.seed);
  stage.logProgress(JSON.stringify(sequence));
  const fleet = new StatusFleet(stage, NODES, 0);
  const operator = new Operator(fleet);
  await fleet.start();
  if (sequence.ageDays > 0) await operator.passTime(sequence.ageDays * DAY_MS);
  await operator.waitForCommittee();
  operator.backUp();
  if ((await operator.runNextRound()).length === 0) stage.fail('the round before the first loss was not published');
  operator.backUp();

  const bringBack = await removeNode(fleet, sequence);
  for (const loss of sequence.losses) {
    // If a period has passed during the outage, a round can start before the next committee has formed.
    await operator.loseAndRecover(loss, loss.then === 'round' ? PERIOD_MS : 0);
    if (loss.then === 'round') await operator.runRound();
    await operator.waitForCommittee();
    operator.backUp();
    if (loss.then !== 'day') continue;
    await operator.passTime(DAY_MS);
    await pause(POLL_MS);
  }
  await bringBack();

  const counts: Counts = {};
  const { size } = fleet.files.view.policy.committee;
  for (let rounds = 0; rounds < MAX_FINAL_ROUNDS && stage.problems.length === 0; rounds++) {
    await pause(POLL_MS);
    const participants = await operator.runNextRound();
    count(counts, participants.length > 0 ? 'published' : 'failed');
    const members = (await operator.waitForCommittee()) ?? 0;
    if (participants.length === NODES && members === size) return counts;
    // Only a member whose proofs were late can know an epoch that the coordinator no longer accepts.
    if (members < size && sequence.absent?.kind !== 'late')
      stage.fail(`expected ${size} members to form a committee without a remedy, got ${members}`);
    for (const reason of await followRemedies(fleet, operator)) count(counts, reason);
  }
  if (stage.problems.length === 0)
    stage.fail(`no round has every node and a full committee after ${JSON.stringify(sequence)}`);
  return counts;
}

/** Returns a function that ends the absence. */
async function removeNode({ members, stage }: StatusFleet, { absent }: Sequence): Promise<() => unknown> {
  if (!absent) return () => undefined;
  const { id, machine } = members[absent.node];
  if (absent.kind === 'late')
    return stage.lose({
      messages: ['POST progress-proofs', 'POST announcements'],
      from: [id],
      trouble: 'request-reset',
    });
  await machine.kill();
  return () => machine.start();
}

/** Applies the remedies with the numbers that the nodes print, and returns their reasons. */
async function followRemedies(fleet: StatusFleet, operator: Operator): Promise<string[]> {
  const reasons: string[] = [];
  let assumedRounds = 0;
  for (const member of fleet.members) {
    for (const { reason, detail, action } of (await fleet.readStatus(member))?.due ?? []) {
      if (reason !== 'out_of_reach' && reason !== 'coordinator_behind') continue;
      reasons.push(reason);
      fleet.stage.logProgress(`${member.id} reports ${reason}: ${detail}; ${action}`);
      if (reason === 'out_of_reach')
        await fleet.restartNode(member, { reachFrom: Number(/ to (\d+), /.exec(action)?.[1]) });
      else assumedRounds = Math.max(assumedRounds, Number(/--assume-rounds (\d+)/.exec(action)?.[1]));
    }
  }
  if (assumedRounds > 0) await operator.skipNumbers(assumedRounds);
  return reasons;
}
