/** Recomputes a parent's totals from the proofs of its cohorts' rounds. */
import { type ParentClient } from '@secagg/client';
import { checkTotal, openTotal } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { SecaggError } from '@secagg/schema';
import { type Total } from '@secagg/schema/internal/messages/total';
import { pluralise } from '../base/output';
import { type Verdict } from './verdict';

interface TotalOptions {
  readonly parentKey: Uint8Array;
  readonly authority: ReadonlyMap<string, Uint8Array>;
  readonly after: number;
  readonly without?: string;
}

function buildVerdict(totals: readonly Total[]): Verdict {
  if (totals.length === 0) throw new SecaggError('not_found', 'the parent has no matching total');
  const shown = totals.map(({ closed_ms, rounds }) => ({
    time: new Date(closed_ms).toISOString(),
    rounds: rounds.map(({ fleet, round, participants }) => ({ fleet, round, participants })),
  }));
  const lines = shown.map(
    ({ time, rounds }) => `  ${time}  ${rounds.map(({ fleet, round }) => `${fleet} ${round}`).join(', ')}`,
  );
  return {
    text: [`VERIFIED ${pluralise(totals.length, 'total')} of ${totals[0].parent}`, ...lines].join('\n'),
    json: { totals: shown },
  };
}

function explainMissingRoute(error: unknown): never {
  if (!(error instanceof SecaggError) || error.code !== 'not_found') throw error;
  const advice = 'pass the URL of a parent, not of a coordinator or node';
  throw new SecaggError(error.code, `${error.message}; ${advice}`, error.details);
}

export async function verifyTotals(
  client: ParentClient,
  { parentKey, authority: keys, after, without }: TotalOptions,
): Promise<Verdict> {
  const found: Total[] = [];
  const counted = new Set<string>();
  const getAuthorityKey = (fleet: string): Uint8Array => {
    const key = keys.get(fleet);
    if (!key) throw new SecaggError('unknown_party', `no --authority was given for ${fleet}`, { party: fleet });
    return key;
  };
  for (;;) {
    const signed = await client.total({ after: found.at(-1)?.closed_ms ?? after, without }).catch(explainMissingRoute);
    if (!signed) return buildVerdict(found);
    const total = openTotal(parentKey, signed);
    const proofs = [];
    for (const round of total.rounds) {
      const name = `round ${round.round} of ${round.fleet}, cluster ${round.cluster}`;
      if (counted.has(name)) throw new SecaggError('duplicate', `${name}, is in two totals`, { round: round.round });
      counted.add(name);
      proofs.push(await client.cohortRound(round));
    }
    checkTotal(total, proofs, getAuthorityKey);
    found.push(total);
  }
}
