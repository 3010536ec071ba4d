/**
 * Builds the transcripts of a finished round and of its earlier openings (docs/design/protocol.md, "Publishing and auditing"
 * and "The sequence of openings").
 */
import { type Bytes, type PartyId, SecaggError, type Transcript } from '@secagg/schema';
import { type VerifiedDecision } from '../round/decision';
import { decidedPieces, decidedRouters, resolvedWords } from './open-sums';
import { readyDecision, storedCiphertext, type StoredContributions } from './round-helpers';
import { type CoordinatorEvent, type CoordinatorState, roundOf, type RoundState } from './state';

/**
 * Builds the transcript of a round that was opened or aborted.
 * @param stored The contributions of the {@link decidedRouters}.
 * @throws SecaggError `no_decision` if the round has not finished.
 */
export function buildTranscript(state: CoordinatorState, key: string, stored: StoredContributions): Transcript {
  return assembleTranscript(state, key, (router) => storedCiphertext(stored, router));
}

/** Like {@link buildTranscript}, but calls `getCiphertext` for each decided router, in the transcript's order. */
export function assembleTranscript(
  state: CoordinatorState,
  key: string,
  getCiphertext: (router: PartyId) => Bytes,
): Transcript {
  const round = roundOf(state, key);
  const { decision } = round;
  if (!decision || (round.phase !== 'published' && round.phase !== 'aborted'))
    throw new SecaggError('no_decision', 'the round has not finished', round.verified.at);
  const shared = listDocuments(round, decision);
  if (decision.body.kind === 'abort')
    return { ...shared, contributions: [], reports: [], answers: [], pieces: [], sums: [] };
  return {
    ...shared,
    ...listContributions(round, getCiphertext),
    ...listAnswers(round),
    sums: [...(round.result ?? [])],
  };
}

const listDocuments = ({ documents, verified }: RoundState, { decision }: VerifiedDecision) => ({
  v: 1 as const,
  ...documents,
  epoch_certificate: verified.epoch.certificate,
  announcement: verified.announcement,
  decision,
});

function listContributions(
  round: RoundState,
  getCiphertext: ((router: PartyId) => Bytes) | undefined,
): Pick<Transcript, 'contributions' | 'reports'> {
  const decided = new Set(decidedRouters(round));
  return {
    contributions: round.headers.map(({ signed, header: { router } }) => ({
      header: signed,
      ...(getCiphertext && decided.has(router) ? { ciphertext: getCiphertext(router) } : {}),
    })),
    reports: round.proposal?.proposal.reports ?? [],
  };
}

function listAnswers(round: RoundState): Pick<Transcript, 'answers' | 'pieces'> {
  return {
    answers: [...round.answers.entries()].sort(([a], [b]) => a - b).map(([, entry]) => entry.body.answer),
    pieces: [...decidedPieces(round)].map(({ group, piece }) => {
      const words = resolvedWords(round, group, piece) as Uint8Array;
      return { group, piece, words };
    }),
  };
}

/** Retains an opening for its transcript, and starts the next opening without any answers. */
export function applyPresence(round: RoundState, event: Extract<CoordinatorEvent, { type: 'presence-opened' }>): void {
  round.presence = {
    completed: (round.presence?.completed ?? 0) + 1,
    parts: { ...listAnswers(round), sums: [...event.sums] },
    answerers: [...round.answers.keys()].filter((member) => !round.liars.has(member)),
    atMs: event.atMs,
  };
  round.answers.clear();
  round.pieces.clear();
}

/**
 * Builds the transcript of the latest opening before the last, which members audit before their next answer.
 * @param getCiphertext Called for each decided router, in the transcript's order. A member that has audited an earlier
 * opening needs no ciphertexts.
 * @throws SecaggError `no_decision` if the round has no completed first opening.
 */
export function assemblePresence(
  state: CoordinatorState,
  key: string,
  getCiphertext: ((router: PartyId) => Bytes) | undefined,
): Transcript {
  const round = roundOf(state, key);
  if (!round.presence)
    throw new SecaggError('no_decision', 'the round has no completed first opening', round.verified.at);
  const documents = listDocuments(round, readyDecision(round));
  return { ...documents, ...listContributions(round, getCiphertext), ...round.presence.parts };
}
