/**
 * Combines stopped, declining and exhausted nodes, and compares every verdict with what the next round really does. The
 * scene repairs one node after each failed round, so every seed tests both sides of the minimum.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { type RouterNodeStatus } from '@secagg/client';
import { type Counts } from '@secagg/sandbox/report';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { UnsafeDraw } from '@secagg/test-support/random';
import { type Stage } from '../stage';
import { TINY_BUDGET_RHO } from './long-faults';
import { type Member, POLL_MS, StatusFleet } from './status-fleet';

const FAULTS = ['stopped', 'declining', 'exhausted'] as const;
type Fault = (typeof FAULTS)[number];

const NODES = 4;
const REQUESTS = 200;
/** After this time, the coordinator regards a silent node as missing. */
const SILENCE_MS = 3 * MINUTE_MS;

/** A node can have several faults, because it must not count twice. */
function drawFaults(seed: Stage['seed'], members: readonly Member[]): Map<Member, Set<Fault>> {
  const draw = new UnsafeDraw(`${seed}/next-round`);
  const faults = new Map(members.map((member) => [member, new Set<Fault>()]));
  for (let left = 2 + draw.below(3); left > 0; left--)
    faults.get(members[draw.below(NODES)])?.add(FAULTS[draw.below(FAULTS.length)]);
  return faults;
}

/** Lets anyone read the results, which needs each owner's consent. Returns the policy's version. */
async function weakenPolicy(fleet: StatusFleet): Promise<number> {
  const { v: _v, fleet: _name, not_after_ms: _notAfterMs, readers: _readers, ...terms } = fleet.files.view.policy;
  const documents = fleet.files.signDocuments(terms);
  await fleet.api.putFleet(documents);
  await fleet.renewStatement();
  for (const { client } of fleet.members) await client.putFleet(documents);
  return fleet.files.view.policy.version;
}

const isBroken = ({ due = [] }: Pick<RouterNodeStatus, 'due'>): boolean =>
  due.some(({ severity, reason }) => severity === 'broken' && reason !== 'result_overdue');

/** The overview and the round's details must name the real cause of the abort. */
async function checkAbortedRound(fleet: StatusFleet, faults: ReadonlyMap<Member, ReadonlySet<Fault>>): Promise<void> {
  const { api, files, latestRound, stage } = fleet;
  const problem = (await api.overview()).due.find(({ reason }) => reason === 'insufficient_participants');
  const details = await api.roundDetails(files.cluster, latestRound);
  const declining = [...faults].filter(([, kinds]) => kinds.size > 0 && !kinds.has('stopped')).map(([{ id }]) => id);
  if (String(details?.participation?.declined?.names) !== String(declining))
    stage.fail(
      `expected round ${latestRound} to name ${String(declining)}, got ${JSON.stringify(details?.participation)}`,
    );
  for (const action of [problem?.action, details?.advice?.action])
    if (action === undefined || action.includes('durationMs'))
      stage.fail(`expected advice on the routers of round ${latestRound}, got ${action}`);
}

/** Checks the verdicts before the next round against that round. Returns whether it was published. */
async function checkNextRound(fleet: StatusFleet, faults: ReadonlyMap<Member, ReadonlySet<Fault>>): Promise<boolean> {
  const { stage, members } = fleet;
  fleet.skip(SILENCE_MS);
  await pause(2 * POLL_MS);
  const overview = await fleet.api.overview();
  const statuses = await Promise.all(members.map((member) => fleet.readStatus(member)));
  const previousRound = fleet.latestRound;
  const participants = await fleet.attemptNextRound();
  const isPublished = participants !== undefined;
  const situation = members.map(
    (member) => `${member.id}: ${[...(faults.get(member) ?? [])].join(' and ') || 'ready'}`,
  );
  const expectEqual = (subject: string, actual: boolean | undefined, expected: boolean | undefined): void => {
    if (actual !== expected)
      stage.fail(`with ${situation.join(', ')}, expected ${subject} to be ${expected}, got ${actual}`);
  };
  stage.logProgress(`${situation.join(', ')}; ${overview.due.map(({ detail }) => detail).join('; ')}`);

  expectEqual('can_succeed', overview.clusters[0].can_succeed, isPublished);
  expectEqual("the fleet's verdict `broken`", isBroken(overview), !isPublished);
  for (const [index, member] of members.entries()) {
    const status = statuses[index];
    const canJoin = participants?.includes(member.id) ?? faults.get(member)?.size === 0;
    const contact = overview.contacts?.find(({ party }) => party === member.id);
    expectEqual(
      `the missing consent of ${member.id}`,
      contact?.declines === 'consent',
      faults.get(member)?.has('declining'),
    );
    if (!status) continue;
    expectEqual(`the verdict \`broken\` of ${member.id}`, isBroken(status), !canJoin);
    const isPromised = /waiting for the [^.]*round[^.]*\.$/.test(status.account?.current.summary ?? '');
    expectEqual(`the promise of ${member.id}`, isPromised, canJoin);
  }
  if (!isPublished && fleet.latestRound > previousRound) await checkAbortedRound(fleet, faults);
  return isPublished;
}

export async function runNextRoundScene(stage: Stage): Promise<Counts> {
  const fleet = new StatusFleet(stage, NODES, 0);
  await fleet.start();
  const version = await weakenPolicy(fleet);
  const faults = drawFaults(stage.seed, fleet.members);
  for (const [member, kinds] of faults) {
    await fleet.restartNode(member, {
      ...(!kinds.has('declining') && { acceptPolicyVersion: version }),
      ...(kinds.has('exhausted') && { budgetRho: TINY_BUDGET_RHO }),
    });
  }
  fleet.skip(SILENCE_MS);
  await pause(POLL_MS);
  for (const [member, kinds] of faults) {
    await fleet.report(member, { popular: REQUESTS });
    if (kinds.has('stopped')) await member.machine.kill();
  }

  const faulty = fleet.members.filter((member) => faults.get(member)?.size);
  let blocked = 0;
  while (!(await checkNextRound(fleet, faults)) && stage.problems.length === 0) {
    const member = faulty.at(blocked++);
    if (!member) throw new Error('the fleet has not recovered');
    faults.set(member, new Set());
    await fleet.restartNode(member, { acceptPolicyVersion: version });
  }

  // A node that declined the published round must still know the reason after its repair, which restarts it.
  for (const member of stage.problems.length === 0 ? faulty.slice(blocked) : []) {
    const kinds = faults.get(member);
    if (kinds?.has('stopped')) continue;
    await fleet.restartNode(member, { acceptPolicyVersion: version });
    await pause(POLL_MS);
    const advice =
      (await member.client.status()).due.find(({ reason }) => reason === 'requests_lost')?.action ?? 'none';
    const cause = kinds?.has('exhausted') ? /privacy budget/ : /not consented/;
    if (!cause.test(advice)) stage.fail(`expected ${member.id} to explain its loss with ${cause}, got "${advice}"`);
  }
  return { published: fleet.history.rounds.length, blocked };
}
