/**
 * Scripted situations that random faults are unlikely to produce within minutes, such as a committee that cannot
 * decide, a coordinator restored from an old disk, or a fleet that was down for longer than an epoch. A scene runs
 * after the random faults have stopped, and its rounds are checked like any other.
 */
import { existsSync, readFileSync } from 'node:fs';
import { CoordinatorClient } from '@secagg/client';
import { FleetChurn } from '@secagg/testbed/crashes/fleet-churn';
import { setTimeout as pause } from 'node:timers/promises';
import { signRead } from '@secagg/protocol/internal/core/fleet/signed-read';
import { decisionHash } from '@secagg/protocol/internal/core/round/decision';
import { getOpeningHash } from '@secagg/protocol/internal/core/round/openings';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type RoundPhase, SecaggError, type Transcript } from '@secagg/schema';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { answerMessage } from '@secagg/schema/internal/messages/round';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { requestEpoch, renewFleet } from '@secagg/testbed/crashes/operator';
import { runRound } from '@secagg/testbed/crashes/run-round';
import { postBatches } from '@secagg/testbed/crashes/post';
import { retryUntil, fetchStatus, isSettled, subject, type Fixture } from '@secagg/testbed/crashes/fixture';
import { getPairMinimum } from '@secagg/testbed/crashes/terms';
import { type Stage } from './stage';

type Scene = (fixture: Fixture, stage: Stage) => Promise<void>;

/** Exceeds every round timeout. */
const PHASE_LIMIT_MS = 400_000;
/** Time within which every node learns that a round is undecided, even if it first waits for a lost receipt. */
const UNDECIDED_SEEN_MS = 60_000;

/**
 * Votes are lost until the coordinator proposes an abort. By then the members have restarted and cannot fetch their
 * views again, so they can only repeat their earlier vote.
 */
const lateVotes: Scene = (fixture, { lose }) =>
  runRound(fixture, 'ordinary', async ({ round }) => {
    const unblock = lose({ messages: ['POST votes'] });
    await until(fixture, round, 'voting');
    await pause(5000);
    const unblockViews = lose({ messages: ['GET views'], trouble: 'request-reset' });
    await restartMembers(fixture);
    await until(fixture, round, 'aborting');
    // Members defer the abort for as long as a vote on the proposal may still be possible.
    await pause(25_000);
    unblock();
    unblockViews();
    await until(fixture, round, 'published');
  });

/** Delays messages from the members at index `first` and above until the coordinator has given up on the round. */
const tooLate =
  (messages: readonly string[], outcome: RoundPhase, first = 0): Scene =>
  (fixture, { lose }) =>
    runRound(fixture, 'ordinary', async ({ round }) => {
      const unblock = lose({ messages, from: fixture.fleet.members.slice(first) });
      await until(fixture, round, 'undecided');
      unblock();
      await until(fixture, round, outcome);
    });

/** One node never receives the receipt for its contribution. */
const noReceipt: Scene = async (fixture, { lose }) => {
  const { routers } = fixture.fleet;
  const router = routers[4];
  const unblock = lose({ messages: ['POST contributions'], from: [router], trouble: 'reply-lost' });
  await runRound(fixture, 'ordinary');
  await waitUntilSettled(fixture, [router]);
  unblock();
};

/**
 * The coordinator's disk is full while contributions arrive. It must not acknowledge a contribution that it cannot
 * store.
 */
const fullDisk: Scene = (fixture, { chaos, detectMessage }) =>
  runRound(fixture, 'ordinary', async () => {
    const hasContributed = detectMessage('POST contributions');
    const empty = chaos.fillDisk('coordinator');
    await retryUntil('a contribution', PHASE_LIMIT_MS, () => Promise.resolve(hasContributed() || undefined));
    await pause(1000);
    empty();
  });

/** A node is revoked while the round is still open, after its contribution was acknowledged. */
const revoked: Scene = async (fixture, { lose }) => {
  const life = new FleetChurn(fixture);
  let leaving: Promise<void> | undefined;
  await runRound(fixture, 'ordinary', async ({ round }) => {
    // Hold back one contribution, because a full round closes immediately.
    const arrives = lose({ messages: ['POST contributions'], from: [fixture.fleet.members[0]] });
    await untilContributions(fixture, round, fixture.fleet.routers.length - 1);
    leaving = life.leave();
    await pause(500);
    arrives();
  });
  // If the node has not been notified, it learns of the new roster in the next round.
  await runRound(fixture, 'ordinary');
  await leaving;
  await life.rejoin();
  // The node cannot verify the rounds that it missed, because they used an earlier roster.
  await runRound(fixture, 'ordinary');
};

/** Rolls the coordinator's disk and clock back to an earlier phase of the round, and then delivers the abort votes. */
const setBackTo =
  (phase: 'collecting' | 'checking'): Scene =>
  (fixture, { lose, image, chaos }) =>
    runRound(fixture, 'ordinary', async ({ round, config }) => {
      const unblock = lose({ messages: ['POST reports', 'POST votes'] });
      if (phase === 'collecting') await waitUntilNearDeadline(fixture, lose, config?.deadline_ms);
      else await until(fixture, round, phase);
      const restore = image('coordinator');
      await until(fixture, round, 'aborting');
      // By the end of this pause, the members have voted and keep resending their votes.
      await pause(20_000);
      await setBack(fixture, chaos, restore);
      unblock();
      await subject(fixture, 'coordinator').start();
      await until(fixture, round, 'aborted');
      chaos.setClock('coordinator', 0);
    });

/**
 * Rolls the coordinator back to a proposal that the members could not vote for, because they had restarted and could
 * not fetch their views. The round is still published if enough members have not yet voted to abort.
 */
const setBackToVoting: Scene = (fixture, { lose, detectMessage, image, chaos }) =>
  runRound(fixture, 'ordinary', async ({ round, config }) => {
    const unblockWork = lose({ messages: ['GET work'], when: detectMessage('POST reports') });
    await waitUntilNearDeadline(fixture, lose, config?.deadline_ms);
    await until(fixture, round, 'voting');
    const restore = image('coordinator');
    const unblockViews = lose({ messages: ['GET views'], trouble: 'request-reset' });
    const unblock = lose({ messages: ['POST votes'] });
    await restartMembers(fixture);
    await until(fixture, round, 'aborting');
    unblockWork();
    await until(fixture, round, 'undecided');
    await setBack(fixture, chaos, restore);
    unblockViews();
    unblock();
    await subject(fixture, 'coordinator').start();
    await until(fixture, round, 'aborted', 'published');
    chaos.setClock('coordinator', 0);
  });

/** Restores the coordinator from a backup that was taken while the round was open. */
const backup: Scene = (fixture, { lose, image }) =>
  runRound(fixture, 'ordinary', async ({ round, config }) => {
    await waitUntilNearDeadline(fixture, lose, config?.deadline_ms);
    const restore = image('coordinator');
    await subject(fixture, 'coordinator').kill();
    restore(true);
    await subject(fixture, 'coordinator').start();
    await until(fixture, round, 'aborted');
  });

/**
 * A round stops before its last opening, and a new epoch is missing a seat. The whole fleet then stays down until the
 * epochs and their secrets have expired. Nodes must abandon rounds whose outcome can no longer be proven, without a
 * refund and without reusing their observations.
 */
const daysOff: Scene = async (fixture, stage) => {
  const { lose, platform } = stage;
  const { fleet, subjects } = fixture;
  const all = [...subjects.values()];
  // Settle earlier rounds first, so that the test knows which observations this round uses.
  await waitUntilSettled(fixture, fleet.routers);
  const answered = holdOpening(fixture, lose);
  const seated = lose({ messages: ['POST seats'], from: [fleet.members[0]] });
  const acknowledged = lose({ messages: ['POST contributions'], from: [fleet.routers[4]], trouble: 'reply-lost' });
  await runRound(fixture, 'ordinary', async ({ round }) => {
    await untilFirstOpening(fixture, stage, round);
    await requestEpoch(fixture);
    await pause(5000);
    await Promise.all(all.map((service) => service.kill()));
    await pause(27 * HOUR_MS);
    for (const finished of fixture.rounds.values()) finished.isReleased = true;
    answered();
    seated();
    await Promise.all(all.map((service) => service.start()));
    await renewFleet(fixture);
  });
  // A node abandons a round an hour after it first finds it undecided. Skip that hour, because its polls are expensive.
  await pause(UNDECIDED_SEEN_MS);
  platform.scheduler.skip(HOUR_MS);
  await waitUntilSettled(fixture, fleet.routers);
  acknowledged();
};

/** Clocks jump ahead briefly while the retention cleanup runs. No data may be deleted early. */
const clocksAhead: Scene = async (fixture, { chaos }) => {
  const router = fixture.fleet.routers[4];
  await runRound(fixture, 'ordinary');
  await postBatches(fixture);
  await subject(fixture, router).kill();
  chaos.setClock(router, 170 * HOUR_MS);
  chaos.setClock('coordinator', HOUR_MS / 4);
  await subject(fixture, router).start();
  await pause(70_000);
  for (const name of [router, 'coordinator']) chaos.setClock(name, 0);
  await runRound(fixture, 'ordinary');
};

/**
 * Publishes many rosters while a round is open, and then restarts the coordinator with the rosters that it retained.
 */
const manyRosters: Scene = async (fixture, { lose }) => {
  const life = new FleetChurn(fixture);
  await runRound(fixture, 'ordinary', async ({ round }) => {
    const answered = lose({ messages: ['POST answers'] });
    await until(fixture, round, 'answering');
    for (let left = 8; left > 0; left--) await life.publish();
    await subject(fixture, 'coordinator').kill();
    await subject(fixture, 'coordinator').start();
    answered();
  });
};

/**
 * The coordinator and the members restart after the counts of the measures are open, and before the last opening. The
 * members have then lost both audits, and the round must still be published. Quality is closed in one of the two rounds.
 */
const betweenOpenings: Scene = async (fixture, stage) => {
  const { fleet } = fixture;
  const { lose } = stage;
  if (!getPairMinimum(fleet.kind)) return;
  const hasOpenedCounts = async (round: number): Promise<true | undefined> => {
    const { answers, decision } = await readOpening(fixture, stage, round);
    const named = answerMessage.decode(answers[0].body).decision_hash;
    return sameBytes(named, getOpeningHash(decisionHash(decision.body), 'counts')) || undefined;
  };
  const restart = async ({ round }: { round: number }, releaseFirst: () => void): Promise<void> => {
    await untilFirstOpening(fixture, stage, round);
    // The members audit the first opening while their answers are lost, and then answer without another download.
    const answered = lose({ messages: ['POST answers'] });
    releaseFirst();
    await pause(10_000);
    const releaseSecond = holdOpening(fixture, lose);
    answered();
    await retryUntil(`the second opening of round ${round}`, PHASE_LIMIT_MS, () => hasOpenedCounts(round));
    await subject(fixture, 'coordinator').kill();
    await restartMembers(fixture);
    await subject(fixture, 'coordinator').start();
    await until(fixture, round, 'answering');
    releaseSecond();
    await until(fixture, round, 'published');
  };
  for (let left = 2; left > 0; left--) {
    await waitUntilSettled(fixture, fleet.routers);
    const releaseFirst = holdOpening(fixture, lose);
    await runRound(fixture, 'ordinary', (started) => restart(started, releaseFirst));
  }
};

export const scenes: Readonly<Record<string, Scene>> = {
  'late-votes': lateVotes,
  'too-late-votes': tooLate(['POST votes'], 'published', 2),
  // Without reports, the members can only vote to abort.
  'too-late-aborts': tooLate(['POST reports', 'POST votes'], 'aborted'),
  'no-receipt': noReceipt,
  'full-disk': fullDisk,
  revoked,
  'set-back-collecting': setBackTo('collecting'),
  'set-back-checking': setBackTo('checking'),
  'set-back-voting': setBackToVoting,
  backup,
  'days-off': daysOff,
  'clocks-ahead': clocksAhead,
  'many-rosters': manyRosters,
  'between-openings': betweenOpenings,
};

/** Members do not answer a later opening until they have fetched the previous one. */
const holdOpening = ({ fleet }: Fixture, lose: Stage['lose']): (() => void) =>
  lose({ messages: [getPairMinimum(fleet.kind) ? 'GET presence' : 'POST answers'] });

/** Signs the request as one of the round's members, because no other party may read an earlier opening. */
async function readOpening({ coordinator, fleet }: Fixture, stage: Stage, round: number): Promise<Transcript> {
  const { epoch_certificate: certificate } = await coordinator.decision(fleet.cluster, round);
  const [{ id }] = epochMessage.decode(certificate.body).members;
  const files = [fleet.keyFile(id), `${fleet.keyFile(id)}.next`].filter((file) => existsSync(file));
  const keys = {
    authorityKey: fleet.authority.publicKey,
    party: id,
    secretKeys: files.map((file) => readFileSync(file)),
  };
  const client = new CoordinatorClient({
    url: stage.urlOf('coordinator'),
    signRead: (target, atMs) => signRead(keys, target, atMs),
    attempts: 1,
  });
  return client.presence(fleet.cluster, round).finally(() => client.close());
}

async function untilFirstOpening(fixture: Fixture, stage: Stage, round: number): Promise<void> {
  await until(fixture, round, 'answering');
  if (!getPairMinimum(fixture.fleet.kind)) return;
  await retryUntil(`the first opening of round ${round}`, PHASE_LIMIT_MS, () =>
    readOpening(fixture, stage, round).catch((error: unknown) => {
      if (error instanceof SecaggError && error.code === 'no_decision') return undefined;
      throw error;
    }),
  );
}

const until = ({ coordinator, fleet }: Fixture, round: number, ...phases: RoundPhase[]): Promise<unknown> =>
  retryUntil(`round ${round} to be ${phases.join(' or ')}`, PHASE_LIMIT_MS, async () => {
    const status = await coordinator.roundStatus(fleet.cluster, round);
    return (status && phases.includes(status.phase)) || undefined;
  });

/** Waits until the round has `count` contributions, or has closed with fewer. */
const untilContributions = ({ coordinator, fleet }: Fixture, round: number, count: number): Promise<unknown> =>
  retryUntil(`${count} contributions to round ${round}`, PHASE_LIMIT_MS, async () => {
    const status = await coordinator.roundStatus(fleet.cluster, round);
    return (status && (status.contributions >= count || status.phase !== 'collecting')) || undefined;
  });

/**
 * Waits until just before the deadline, by a margin larger than any clock offset. One contribution is held back,
 * because a full round closes immediately.
 */
async function waitUntilNearDeadline({ fleet }: Fixture, lose: Stage['lose'], deadlineMs = Date.now()): Promise<void> {
  const arrives = lose({ messages: ['POST contributions'], from: [fleet.routers[4]] });
  await pause(Math.max(0, deadlineMs - 400 - Date.now()));
  arrives();
}

async function restartMembers(fixture: Fixture): Promise<void> {
  for (const member of fixture.fleet.members) {
    await subject(fixture, member).kill();
    await subject(fixture, member).start();
  }
}

/**
 * Restores the coordinator's disk and sets its clock to before the snapshot, so that no timeout fires while lost
 * messages are retried.
 */
async function setBack(fixture: Fixture, chaos: Stage['chaos'], restore: (isBackup: boolean) => number): Promise<void> {
  await subject(fixture, 'coordinator').kill();
  chaos.setClock('coordinator', -restore(false) - 12_000);
}

const waitUntilSettled = (fixture: Fixture, routers: readonly string[]): Promise<unknown> =>
  Promise.all(
    routers.map((router) =>
      retryUntil(`${router} to settle its rounds`, 4 * HOUR_MS, async () => {
        const status = await fetchStatus(fixture, router);
        return isSettled(status) || undefined;
      }),
    ),
  );
