/** The terms of a round with signed pairs. */
import { type RoundLayout } from '@secagg/schema';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type PairMinimum, sumPairLimits } from '@secagg/schema/internal/layout/signed-pairs';
import { type InputTerms } from '../../src/verified-inputs/bounds';

export const WATCHED = { model: '["m","n"]', task: 'secagg.watch' };

export type PairOptions = NonNullable<Parameters<typeof createSignedLayout>[0]> & {
  readonly keys?: string[];
  readonly limit?: number;
  readonly minimum?: PairMinimum;
  readonly quotas?: boolean;
  /** One router's noise, as a multiple of the sensitivity. */
  readonly noise?: number;
};

export function createPairTerms(options: PairOptions = {}): InputTerms & { layout: RoundLayout } {
  const { keys = [`${WATCHED.model}:${WATCHED.task}`, 'm:general'], limit = 2500, noise = 1 } = options;
  const { minimum, quotas } = options;
  const signed = createSignedLayout({ ...options, pairs: { models: ['m'], maxRequests: limit, minimum, quotas } });
  const total = sumPairLimits(keys, limit);
  const limits = { max_requests_per_router: total, max_requests_per_pair: limit, max_participants: 1000 };
  const version2 = signed.version && { version: signed.version, ...(minimum && { pair_minimum: minimum }) };
  const layout = {
    keys,
    fields: buildSignedFields(signed),
    input: signed.input,
    ...limits,
    ...version2,
    word_bits: 47,
  };
  return { layout, maxScored: total, variance: { numerator: (noise * requestNorm(layout)) ** 2, denominator: 1 } };
}
