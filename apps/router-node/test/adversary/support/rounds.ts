/** Steps that several attacks on committee members share. */
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type Contribution } from '@secagg/schema';
import { type AttackHarness, HONEST, type MemberReply } from './attack-harness';
import { emptyContribution } from './forge';

export const empties = (round: VerifiedRound, identities: readonly Identity[]): Contribution[] =>
  identities.map((identity) => emptyContribution(round, identity));

/** Returns whether the vectors are equal and not all zero. */
export const same = (values: Float64Array, expected: Float64Array): boolean =>
  values.every((value, i) => value === expected[i]) && expected.some((value) => value !== 0);

/** Has the honest members report on, vote for and answer these contributions. The accomplice reports all as usable. */
export async function openAll(
  harness: AttackHarness,
  round: VerifiedRound,
  contributions: readonly Contribution[],
): Promise<MemberReply[]> {
  harness.show(round, contributions);
  const reports = await harness.reports(round);
  const proposal = harness.propose(round, [...reports, harness.falseReport(round, () => true)]);
  const decision = harness.decision(round, await harness.votes(round, proposal, HONEST));
  return harness.answers(round, proposal, decision, HONEST);
}
