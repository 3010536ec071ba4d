/**
 * Verifies the sums of a round from the attestations of t members, without needing the contributions
 * (docs/design/protocol.md, "Attested outcome").
 */
import { WordSum } from '@secagg/crypto/internal/pad/words';
import { type AttestedOutcome, type Decision, SecaggError, type Signed } from '@secagg/schema';
import { type Outcome, outcomeMessage } from '@secagg/schema/internal/messages/round';
import { ensure, reject } from '../../core/checks/check';
import { type OpenedSums } from '../../core/result/audited-round';
import { type VerifiedDecision, verifyDecision } from '../../core/round/decision';
import { roundCost } from '../../core/round/privacy';
import { openOnDecision } from '../../core/round/statements';
import { agreement, type VerifiedRound } from '../../core/round/verified-round';
import { sameBytes } from '../../core/wire/documents';
import { sumsHash } from '../../core/wire/bindings';

/**
 * Verifies the signature on an outcome and checks that the outcome refers to this decision.
 * @throws SecaggError `no_seat`, `bad_signature` or `no_decision`.
 */
export const openOutcome = (round: VerifiedRound, decision: VerifiedDecision, signed: Signed): Outcome =>
  openOnDecision('outcome.signed', outcomeMessage, round, decision, signed);

/**
 * Verifies the sums of a round: a quorum must have decided on the groups, and t members must have recomputed and signed
 * exactly these sums. At least one of them is honest, because at most t-1 members are malicious.
 *
 * @param round The round, already verified against the authority's key.
 * @param known A previously verified decision. If the outcome carries an identical decision, its votes are not verified
 * again, which halves the work.
 * @throws SecaggError `wrong_config` if the outcome is for another round, `no_decision`, `wrong_answer` if members
 * attest different sums or too few attest, or any error from verifying the decision or an outcome.
 */
export function verifyAttestedOutcome(
  round: VerifiedRound,
  attested: AttestedOutcome,
  known?: VerifiedDecision,
): OpenedSums {
  const { config, dimension, at } = round;
  if (attested.cluster !== config.cluster || attested.round !== config.round)
    throw new SecaggError('wrong_config', 'the outcome is for a different round', at);
  const decision =
    known && isSameDecision(round, known, attested.decision) ? known : verifyDecision(round, attested.decision);
  const { body } = decision;
  if (body.kind !== 'ready') reject('decision.kind', 'no_decision', 'the round was aborted', at);
  const hash = sumsHash(round, decision, attested.sums);
  const demand = (holds: boolean, problem: string, details: SecaggError['details']): void =>
    ensure('outcome.attested', holds, 'wrong_answer', problem, details);
  const members = attested.outcomes.map((signed) => {
    const { member, sums_hash } = openOutcome(round, decision, signed);
    const party = round.epoch.body.members[member].id;
    demand(sameBytes(sums_hash, hash), `${party} attests different sums`, { party });
    return member;
  });
  const distinct = members.every((member, i) => i === 0 || members[i - 1] < member);
  demand(distinct, 'the outcomes must come from distinct members in increasing order', at);
  demand(members.length >= agreement(round), `fewer than ${agreement(round)} members attest the sums`, at);
  const sums = body.groups.map(({ group, size }, i) => {
    const sum = new WordSum(dimension, config.layout.word_bits);
    sum.addPacked(attested.sums[i].words);
    return { group, size, values: sum.toSigned() };
  });
  const sizes = body.groups.map(({ size }) => size);
  return { round, decision, sums, cost: roundCost(config, sizes) };
}

/** Returns whether `other` is identical to a verified decision for this round, including every signature. */
const isSameDecision = (
  { configHash }: VerifiedRound,
  { decision, body }: VerifiedDecision,
  other: Decision,
): boolean =>
  sameBytes(body.config_hash, configHash) &&
  sameBytes(decision.body, other.body) &&
  decision.votes.length === other.votes.length &&
  decision.votes.every(({ member, signature, reason }, i) => {
    const vote = other.votes[i];
    return member === vote.member && reason === vote.reason && sameBytes(signature, vote.signature);
  });

/**
 * Returns the members that validly signed sums other than those in the round's transcript. If a router accepted such an
 * attested outcome, at least t members are corrupt.
 *
 * @param opened The round and decision from the full transcript that publishes `sums`.
 * @throws SecaggError if an outcome's signature cannot be verified.
 */
export function falselyAttested(
  { round, decision }: Pick<OpenedSums, 'round' | 'decision'>,
  sums: AttestedOutcome['sums'],
  { outcomes }: Pick<AttestedOutcome, 'outcomes'>,
): string[] {
  const hash = sumsHash(round, decision, sums);
  return outcomes.flatMap((signed) => {
    const { member, sums_hash } = openOutcome(round, decision, signed);
    return sameBytes(sums_hash, hash) ? [] : [round.epoch.body.members[member].id];
  });
}
