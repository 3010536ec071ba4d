/** Verifies a finished round as a third party would, using only its transcript and the authority's key. */
import { WordSum } from '@secagg/crypto/internal/pad/words';
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import { auditTranscript } from '@secagg/protocol';
import { auditFiles, splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { screenResult } from '@secagg/protocol/internal/local/screen-result';
import { type RoundConfig, type RoundStatus, SecaggError, type Transcript } from '@secagg/schema';
import { encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { findPresence, isClosed } from '@secagg/schema/internal/layout/presence';
import { voteBodyMessage } from '@secagg/schema/internal/messages/round';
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
  fixture: Fixture,
  round: number,
  phase: RoundStatus['phase'],
  transcript: Transcript,
): FinishedRound {
  const { fleet, fail } = fixture;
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
    presence: opened && readPresence(fixture, opened, transcript),
    served: opened && screenResult(opened).signal,
  };
}

/** Repeats the first opening with the pieces that the coordinator received, because only it has the closed counts. */
function readPresence(
  { witness, fail }: Fixture,
  { round, sums: [{ size, values }] }: OpenedRound,
  { contributions }: Transcript,
): FinishedRound['presence'] {
  const { layout, round: number } = round.config;
  const { keys, fields } = layout;
  const offset = findPresence(fields);
  if (offset < 0) return undefined;
  const cipher = round.cipher();
  const ciphertexts = cipher.newSum();
  for (const { ciphertext } of contributions) if (ciphertext) ciphertexts.addPacked(ciphertext);
  const pads = cipher.newKeystreamSum();
  for (const piece of round.epoch.pieces) {
    const words = witness.presencePieces.get(`${number}/${piece}`);
    if (words) pads.addPacked(words);
    else fail(`round ${number} was published, but no member sent piece ${piece} of its first opening`);
  }
  const opened = new WordSum(round.dimension, layout.word_bits);
  opened.addPacked(cipher.open(ciphertexts, pads, size));
  const counts = opened.toSigned();
  return Object.fromEntries(
    keys.map((key, k) => {
      const i = k * fields.length + offset;
      const expected = isClosed(layout, values, k) ? 0 : counts[i];
      if (values[i] !== expected)
        fail(`round ${number} publishes the presence ${values[i]} for ${key}, not ${expected}`);
      return [key, counts[i] / fields[offset].scale];
    }),
  );
}
