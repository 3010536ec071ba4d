/** Runs one demo round, from posting observations to verifying the result. */
import { setTimeout as pause } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { auditTranscript, type PublishedResult } from '@secagg/protocol';
import { auditFiles, splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { screenResult } from '@secagg/protocol/internal/local/screen-result';
import {
  type FederatedRewardSignal,
  type RewardObservation,
  type RoundPhase,
  SecaggError,
  type Transcript,
} from '@secagg/schema';
import { voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { compareSignals, type Comparison, findProblems } from './compare';
import { type DemoFleet } from './demo-fleet';
import { type DemoOptions } from './options';
import { type Backlog, type ServedSignal } from './truth';

export interface Demo {
  readonly fleet: DemoFleet;
  readonly backlog: Backlog;
  readonly served: ServedSignal;
  /** Prints a progress message. */
  readonly logProgress: (text: string) => void;
}

export interface RoundReport {
  readonly round: number;
  readonly outcome: RoundPhase;
  /** The reason for an abort. */
  readonly reason?: string;
  /** True for an abort that the options imply, because too few routers remain. */
  readonly expected: boolean;
  readonly participants: readonly string[];
  /** Routers that did not contribute to the round. */
  readonly dropped: readonly string[];
  readonly killed: readonly string[];
  /** The signed result, which is compared with the truth. */
  readonly result?: PublishedResult;
  /** The result as the services serve it. */
  readonly screened?: ReturnType<typeof screenResult>;
  readonly truth?: FederatedRewardSignal;
  readonly comparison?: Comparison;
  readonly transcriptFiles: ReadonlyMap<string, Uint8Array>;
  /** Empty if everything was verified. */
  readonly problems: readonly string[];
  readonly timings: Readonly<Record<string, number>>;
}

type StartedRound = Awaited<ReturnType<DemoFleet['startRound']>>;

const POST_BATCH_SIZE = 5000;
const SETTLE_TIMEOUT_MS = 30_000;

/** The routers that the demo kills in a round. */
export interface Dropouts {
  /** Killed by the demo after the announcement, before they send anything. */
  readonly afterAnnouncement: readonly string[];
  /** These routers crash between their vote and their answer. */
  readonly beforeAnswer: readonly string[];
}

/**
 * Selects the routers to kill. `dropCommittee` selects the last members. `drop` selects the last non-members and then,
 * if needed, further members.
 */
export function chooseDropouts(
  routers: readonly string[],
  members: readonly string[],
  options: Pick<DemoOptions, 'drop' | 'dropCommittee' | 'dropCommitteeAt'>,
): Dropouts {
  const nonMembers = routers.filter((id) => !members.includes(id)).reverse();
  const membersFromEnd = [...members].reverse();
  const committee = membersFromEnd.slice(0, options.dropCommittee);
  const plain = [...nonMembers, ...membersFromEnd.slice(options.dropCommittee)].slice(0, options.drop);
  return options.dropCommitteeAt === 'announce'
    ? { afterAnnouncement: [...plain, ...committee], beforeAnswer: [] }
    : { afterAnnouncement: plain, beforeAnswer: committee };
}

/** Posts rows to the nodes, as their gateways would. */
export async function postObservations(
  { fleet, backlog }: Demo,
  rows: ReadonlyMap<string, readonly RewardObservation[]>,
  round: number,
): Promise<void> {
  await Promise.all(
    [...rows].map(async ([id, own]) => {
      for (let start = 0; start < own.length; start += POST_BATCH_SIZE) {
        const options = { idempotencyKey: `demo-${round}-${start}`, atomic: true };
        await fleet.router(id).postObservations(own.slice(start, start + POST_BATCH_SIZE), options);
      }
      backlog.add(id, own);
    }),
  );
}

/** Waits until every node has settled its earlier rounds and stored all its observations. Throws after 30 seconds. */
export async function waitUntilSettled({ backlog, fleet }: Demo): Promise<void> {
  for (const id of fleet.routers) {
    const wanted = backlog.count(id);
    await fleet.waitFor(
      `${id} to settle its rounds and store ${wanted} observations`,
      id,
      SETTLE_TIMEOUT_MS,
      async () => {
        const { observations, coordinator } = await fleet.router(id).status();
        return (observations.taken === 0 && observations.waiting === wanted && coordinator.reachable) || undefined;
      },
    );
  }
}

/** @param onAnnounced Runs while the round is collecting contributions. */
export async function runRound(
  demo: Demo,
  dropouts: Dropouts,
  onAnnounced?: (open: StartedRound) => Promise<void>,
): Promise<RoundReport> {
  const { fleet, logProgress } = demo;
  const { options, plan } = fleet;
  const announcedAt = Date.now();
  const open = await startRound(fleet);
  const { round } = open;
  logProgress(`round ${round} announced`);
  await killAfterAnnouncement(demo, dropouts);
  await onAnnounced?.(open);
  const { contributions } = await waitForClose(fleet, round);
  const closedAt = Date.now();
  logProgress(`round ${round} closed with ${contributions} contributions`);
  const outcome = await fleet.waitForOutcome(round);
  const finishedAt = Date.now();
  for (const id of dropouts.beforeAnswer) {
    await Promise.race([fleet.launcher.get(id).ended, pause(5000)]);
    if (fleet.isRunning(id)) logProgress(`${id} was not asked for a vote and is still running`);
    else logProgress(`${id} crashed between its vote and its answer`);
  }
  const killed = [...dropouts.afterAnnouncement, ...dropouts.beforeAnswer.filter((id) => !fleet.isRunning(id))].sort();
  const timings = { announced_to_closed_ms: closedAt - announcedAt, closed_to_result_ms: finishedAt - closedAt };
  const base = {
    round,
    outcome,
    expected: false,
    participants: [],
    dropped: fleet.routers,
    killed,
    transcriptFiles: new Map<string, Uint8Array>(),
    timings,
  };
  if (outcome === 'undecided')
    return { ...base, problems: ['too few committee members answered: the round is undecided'] };
  const transcript = await fleet.api.transcript(fleet.cluster, round);
  const { files, result, screened, problems } = auditPublished(fleet.authority.publicKey, transcript);
  if (outcome === 'aborted' || !result || !screened) {
    const body = voteBodyMessage.decode(transcript.decision.body);
    const reason = body.kind === 'abort' ? body.reason : undefined;
    const isTooFew = fleet.routers.length - dropouts.afterAnnouncement.length < options.minParticipants;
    const expected = isTooFew && problems.length === 0 && reason === 'insufficient_participants';
    if (outcome === 'aborted' && !expected) problems.push(`the round was aborted: ${reason}`);
    return { ...base, transcriptFiles: files, problems, reason, expected };
  }
  const { participants } = result;
  const truth = demo.backlog.take(participants, {
    aggregation_round: round,
    cluster_hash: fleet.cluster,
    timestamp: result.signal.timestamp,
  });
  const comparison = compareSignals(result, truth, plan.resolution);
  const served = demo.served.after(result.signal, screened.signal);
  const others = [...(await checkCoordinatorSignal(fleet, served)), ...(await checkNodeSignals(fleet, round, served))];
  return {
    ...base,
    participants,
    dropped: fleet.routers.filter((id) => !participants.includes(id)),
    result,
    screened,
    truth,
    comparison,
    transcriptFiles: files,
    problems: [...problems, ...findProblems(comparison, !options.unsafeNoNoise), ...others],
    timings: { ...timings, result_to_verified_by_all_ms: Date.now() - finishedAt },
  };
}

/**
 * Starts a round and returns it. All nodes prepare concurrently on one machine, and a node that misses its send
 * slot skips the round. The round is therefore extended if the processes were slow to start.
 */
export async function startRound(fleet: DemoFleet): Promise<StartedRound> {
  const { plan } = fleet;
  const longerMs = Math.max(0, Math.ceil(fleet.startedInMs / 2) - plan.sendDelayMs);
  // Malicious routers start only after the announcement.
  const durationMs = plan.durationMs + longerMs + (fleet.attackers.length > 0 ? fleet.startedInMs : 0);
  const overrides = { send_delay_ms: plan.sendDelayMs + longerMs, duration_ms: durationMs };
  return fleet.startRound({ overrides });
}

/** Kills routers shortly after the announcement. They have sent nothing yet, because their send slot is much later. */
async function killAfterAnnouncement({ fleet, logProgress }: Demo, { afterAnnouncement }: Dropouts): Promise<void> {
  if (afterAnnouncement.length === 0) return;
  await pause(300);
  await Promise.all(afterAnnouncement.map((id) => fleet.launcher.get(id).kill()));
  logProgress(`killed ${[...afterAnnouncement].sort().join(', ')}`);
}

/** Waits until the round stops accepting contributions, and returns its status. */
function waitForClose(fleet: DemoFleet, round: number) {
  const limitMs = fleet.plan.durationMs + 2 * fleet.startedInMs + 60_000;
  return fleet.waitFor(`round ${round} to close`, 'coordinator', limitMs, async () => {
    const status = await fleet.api.roundStatus(fleet.cluster, round, { waitMs: 10_000, phase: 'collecting' });
    return status?.phase === 'collecting' ? undefined : status;
  });
}

async function checkCoordinatorSignal(fleet: DemoFleet, served: FederatedRewardSignal): Promise<string[]> {
  const stated = await fleet.api.signal(fleet.cluster);
  return isDeepStrictEqual(stated?.signal, served)
    ? []
    : ["the coordinator's signal differs from the result in its transcript"];
}

/** Checks that every running node, which verifies the round independently, arrives at the same result. */
async function checkNodeSignals(fleet: DemoFleet, round: number, served: FederatedRewardSignal): Promise<string[]> {
  const checked = await Promise.all(
    fleet.routers.filter(fleet.isRunning).map(async (id) => {
      const router = fleet.router(id);
      for (const deadline = Date.now() + SETTLE_TIMEOUT_MS; Date.now() < deadline; await pause(50)) {
        const participation = (await router.status()).participations.find((each) => each.round === round);
        // A node that did not participate has nothing to settle.
        if (participation && !['included', 'left_out'].includes(participation.state)) continue;
        const own = await router.signal();
        if (own && own.signal.aggregation_round >= served.aggregation_round)
          return isDeepStrictEqual(own.signal, served) ? [] : [`${id} verified a different result`];
      }
      return [`${id} has not verified the result`];
    }),
  );
  return checked.flat();
}

/**
 * Audits a transcript using only the authority's key, then audits it again in its exported form as files. An invalid
 * transcript yields no files, and an aborted round yields no result.
 */
function auditPublished(authorityKey: Uint8Array, transcript: Transcript) {
  try {
    const audited = auditTranscript(authorityKey, transcript);
    const result = audited.kind === 'opened' ? publishedResult(audited) : undefined;
    const files = splitTranscript(authorityKey, transcript, result);
    auditFiles(files, authorityKey);
    const problems = (result?.implausible ?? []).map(
      ({ reason }) => `honest routers cannot have produced the sum: ${reason}`,
    );
    return { files, result, screened: audited.kind === 'opened' ? screenResult(audited) : undefined, problems };
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    return {
      files: new Map<string, Uint8Array>(),
      problems: [`the transcript does not verify: ${error.code}: ${error.message}`],
    };
  }
}
