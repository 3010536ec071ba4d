/**
 * Describes a round's progress for the operator. A round has five steps: the routers contribute, and then the committee
 * members report, vote, answer with their pieces, and audit the result. Each step lists the parties that it waits for.
 */
import { type RoundProgress, type RoundStep } from '@secagg/coordinator-api/coordinator/replies';
import { type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { type MemberIndex, type PartyId } from '@secagg/schema';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { formatTime } from '../conditions/format';
import { waitOfPhase } from '../state/live-rounds';

/** The maximum number of parties listed per step. In a large fleet, a sample is enough to see who is missing. */
const MAX_LISTED_PARTIES = 100;

type Party = RoundStep['parties'][number];
type StepName = RoundStep['step'];
type StepState = RoundStep['state'];

const STEPS: readonly StepName[] = ['contributions', 'reports', 'votes', 'answers', 'audits'];

/** Sorts the parties that need attention first. */
const PARTY_RANKS: Record<Party['state'], number> = { wrong: 0, missing: 1, waiting: 2, done: 3 };

interface StepFacts {
  /** The number of messages that have arrived. */
  readonly count: number;
  readonly needed: number;
  readonly startedMs?: number | undefined;
  readonly endedMs?: number | undefined;
  readonly parties: Party[];
}

/**
 * Reports a round's progress, and the parties that it is waiting for.
 * @param contributions The number of contributions, including those stored outside the state.
 * @param routers The routers that are eligible for the round.
 */
export function describeProgress(
  round: RoundState,
  contributions: number,
  routers: readonly PartyId[],
  nowMs: number,
): RoundProgress {
  const { config, epoch } = round.verified;
  const steps = STEPS.map((step) => {
    const state = getStepState(step, round);
    const facts =
      step === 'contributions'
        ? getContributionFacts(round, state, contributions, routers)
        : getCommitteeFacts(step, round, state);
    return formatStep(step, state, facts);
  });
  return {
    cluster: config.cluster,
    round: config.round,
    phase: round.phase,
    epoch: epoch.body.epoch,
    now: new Date(nowMs).toISOString(),
    announced_at: new Date(config.round_time_ms).toISOString(),
    deadline: new Date(config.deadline_ms).toISOString(),
    reason: round.phase === 'published' ? null : (round.abortReason ?? null),
    steps,
  };
}

/** Returns the committee members that did not respond in a step that failed. */
export function listUnresponsiveMembers(round: RoundState): string[] {
  const parties = (['reports', 'votes', 'answers'] as const).flatMap((step) =>
    getStepState(step, round) === 'failed' ? getCommitteeFacts(step, round, 'failed').parties : [],
  );
  return [...new Set(parties.filter(({ state }) => state === 'missing').map(({ party }) => party))];
}

function getStepState(step: StepName, round: RoundState): StepState {
  const { phase } = round;
  if (step === 'audits') {
    if (phase !== 'published') return isFinalPhase(phase) ? 'skipped' : 'pending';
    // Members recompute the published result and sign an attestation.
    return round.outcomes.size >= round.verified.epoch.threshold ? 'done' : 'running';
  }
  if (phase === 'published') return 'done';
  const currentStep = waitOfPhase[phase];
  if (step === currentStep) return 'running';
  const isAhead = currentStep !== undefined && STEPS.indexOf(step) > STEPS.indexOf(currentStep);
  if (isAhead) return phase === 'aborting' ? 'skipped' : 'pending';
  return getPastStepState(step, round);
}

/** Returns how a step ended, in a round that is past that step but has not been published. */
function getPastStepState(step: Exclude<StepName, 'audits'>, round: RoundState): StepState {
  const { phase, abortReason, decision, proposal } = round;
  switch (step) {
    case 'contributions':
      return abortReason === 'insufficient_participants' && !proposal ? 'failed' : 'done';
    case 'reports':
      if (proposal) return 'done';
      return abortReason === 'no_valid_proposal' ? 'failed' : 'skipped';
    case 'votes':
      return !decision && isFinalPhase(phase) ? 'failed' : 'done';
    case 'answers':
      return decision?.body.kind === 'ready' ? 'failed' : 'skipped';
  }
}

function getContributionFacts(
  { accepted, closedAtMs, verified: { config } }: RoundState,
  state: StepState,
  count: number,
  routers: readonly PartyId[],
): StepFacts {
  const parties = [...new Set([...accepted.keys(), ...routers])].map((party) => ({
    party,
    state: getPartyState(accepted.has(party), state),
  }));
  const needed = config.min_participants_per_group * config.groups;
  return { count, needed, startedMs: config.round_time_ms, endedMs: closedAtMs, parties };
}

function getCommitteeFacts(step: Exclude<StepName, 'contributions'>, round: RoundState, state: StepState): StepFacts {
  const { reports, votes, answers, outcomes, closedAtMs, decidedAtMs } = round;
  const { usableThreshold, quorum, threshold } = round.verified.epoch;
  switch (step) {
    case 'reports': {
      const parties = listMembers(round, state, reports);
      return { count: reports.size, needed: Math.max(usableThreshold, quorum), startedMs: closedAtMs, parties };
    }
    case 'votes': {
      const parties = omitUnneeded(state, listMembers(round, state, votes));
      return { count: votes.size, needed: quorum, endedMs: decidedAtMs, parties };
    }
    case 'answers': {
      const parties = omitUnneeded(state, listMembers(round, state, answers));
      const lastAnswerMs = Math.max(0, ...[...answers.values()].map(({ atMs }) => atMs));
      const endedMs = state === 'done' ? lastAnswerMs : undefined;
      return { count: answers.size, needed: threshold, startedMs: decidedAtMs, endedMs, parties };
    }
    case 'audits': {
      const parties = omitUnneeded(state, listMembers(round, state, outcomes));
      return { count: outcomes.size, needed: threshold, parties };
    }
  }
}

const hasStarted = (state: StepState): boolean => state !== 'pending' && state !== 'skipped';

/** @param messages The messages that have arrived for the step, by sender. */
function listMembers(round: RoundState, state: StepState, messages: ReadonlyMap<MemberIndex, unknown>): Party[] {
  if (!hasStarted(state)) return [];
  return round.verified.epoch.body.members.map(({ id }, index) => {
    const member = index as MemberIndex;
    return { party: id, state: round.liars.has(member) ? 'wrong' : getPartyState(messages.has(member), state) };
  });
}

function getPartyState(hasSent: boolean, stepState: StepState): Party['state'] {
  if (hasSent) return 'done';
  return stepState === 'running' ? 'waiting' : 'missing';
}

/** Hides missing members once a step is done, because votes need only a quorum and answers only some holders. */
const omitUnneeded = (state: StepState, parties: Party[]): Party[] =>
  state === 'done' ? parties.filter((party) => party.state !== 'missing') : parties;

function formatStep(step: StepName, state: StepState, facts: StepFacts): RoundStep {
  const { count, needed, startedMs, endedMs, parties } = facts;
  parties.sort((a, b) => PARTY_RANKS[a.state] - PARTY_RANKS[b.state] || (a.party < b.party ? -1 : 1));
  return {
    step,
    state,
    count,
    needed,
    started_at: hasStarted(state) ? formatTime(startedMs) : null,
    ended_at: formatTime(endedMs),
    parties: parties.slice(0, MAX_LISTED_PARTIES),
    more: Math.max(0, parties.length - MAX_LISTED_PARTIES),
  };
}
