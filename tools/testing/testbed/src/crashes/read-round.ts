/** Verifies a finished round as a third party would, using only its transcript and the authority's key. */
import { domainHash } from '@secagg/crypto/internal';
import { auditTranscript } from '@secagg/protocol';
import {
  auditFiles,
  hex,
  type OpenedRound,
  publishedResult,
  screenResult,
  splitTranscript,
} from '@secagg/protocol/internal';
import { type RoundConfig, type RoundStatus, SecaggError, type Transcript } from '@secagg/schema';
import { encodeCanonical, findPresence, voteBodyMessage } from '@secagg/schema/internal';
import { QUORUM } from './crash-fleet';
import { type FinishedRound, retryUntil, type Fixture } from './fixture';

const TRANSCRIPT_LIMIT_MS = 60_000;

/**
 * Fetches a round's transcript and audits it, both as a message and as files. The audit is skipped if the transcript is
 * identical to the last one read. A verification error fails the test.
 */
export async function readRound(
  fixture: Fixture,
  { round, phase }: RoundStatus,
  config?: RoundConfig,
): Promise<FinishedRound> {
  const { fleet, coordinator, fail } = fixture;
  const base = { round, participants: [], sizes: [], listed: new Set<string>(), config };
  if (phase === 'undecided') return { ...base, outcome: 'undecided', sizes: await decidedSizes(fixture, round) };
  const transcript = await retryUntil(`the transcript of round ${round}`, TRANSCRIPT_LIMIT_MS, () =>
    coordinator.transcript(fleet.cluster, round),
  );
  const digest = hex(domainHash('transcript', encodeCanonical(transcript)));
  const known = fixture.rounds.get(round);
  if (known?.digest === digest) return known;
  try {
    return { ...verifyRound(fixture, round, phase, transcript), digest };
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    fail(`the transcript of round ${round} does not verify: ${error.code}: ${error.message}`);
    return { ...base, outcome: phase === 'aborted' ? 'aborted' : 'published' };
  }
}

/** Returns the group sizes of a round that was decided but never answered, or an empty list if it was not decided. */
async function decidedSizes({ fleet, coordinator }: Fixture, round: number): Promise<number[]> {
  const { decision } = await retryUntil(`the decision on round ${round}`, TRANSCRIPT_LIMIT_MS, () =>
    coordinator.decision(fleet.cluster, round).catch((error: unknown) => {
      if (error instanceof SecaggError && error.code === 'no_decision') return { decision: undefined };
      throw error;
    }),
  );
  const body = decision && voteBodyMessage.decode(decision.body);
  return body?.kind === 'ready' ? body.groups.map(({ size }) => size) : [];
}

function verifyRound(
  { fleet, fail }: Fixture,
  round: number,
  phase: RoundStatus['phase'],
  transcript: Transcript,
): FinishedRound {
  const key = fleet.authority.publicKey;
  const audited = auditTranscript(key, transcript);
  const { config } = audited.round;
  const opened = audited.kind === 'opened' ? audited : undefined;
  const result = opened && publishedResult(opened);
  auditFiles(splitTranscript(key, transcript, result), key);
  const outcome = opened ? 'published' : 'aborted';
  if (config.round !== round || config.cluster !== fleet.cluster)
    fail(`the transcript of round ${round} belongs to a different round`);
  if (phase !== outcome) fail(`round ${round} has the phase ${phase}, but its transcript shows ${outcome}`);
  const voters = new Set(transcript.decision.votes.map(({ member }) => member));
  if (voters.size < QUORUM) fail(`round ${round} was decided by only ${voters.size} members (quorum: ${QUORUM})`);
  return {
    round,
    outcome,
    config,
    participants: result?.participants ?? [],
    sizes: opened?.set.groups.map(({ members }) => members.length) ?? [],
    listed: new Set(opened ? transcript.contributions.map(({ header }) => hex(opened.hashOf(header))) : []),
    decision: hex(transcript.decision.body),
    result,
    presence: opened && readPresence(opened),
    served: opened && screenResult(opened).signal,
  };
}

function readPresence({ round, sums: [{ values }] }: OpenedRound): FinishedRound['presence'] {
  const { keys, fields } = round.config.layout;
  const offset = findPresence(fields);
  if (offset < 0) return undefined;
  return Object.fromEntries(keys.map((key, k) => [key, values[k * fields.length + offset] / fields[offset].scale]));
}
