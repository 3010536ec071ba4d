/** Builds the sums of rounds with one model–task pair, with the real encoder but without the protocol. */
import { type KnownRound } from '@secagg/node-feature/core-types';
import { type RewardObservation, type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';

export const KEY = 'm:general';
export const PAIRS = { models: ['m'], maxRequests: 100_000 };

export const createLayout = (options: Parameters<typeof createSignedLayout>[0] = {}): RoundLayout => ({
  keys: [KEY],
  fields: buildSignedFields(createSignedLayout(options)),
  max_requests_per_router: PAIRS.maxRequests,
  max_requests_per_pair: options.pairs?.maxRequests,
  max_participants: 10,
  word_bits: 48,
});

/** By default, a request succeeds in 3 s and costs 2 USD per million tokens. */
export const createRows = (count: number, change: Partial<RewardObservation> = {}): RewardObservation[] =>
  Array.from({ length: count }, () => ({
    model: 'm',
    task: 'general',
    success: true,
    latency_s: 3,
    cost_usd: 0.002,
    tokens: 1000,
    ...change,
  }));

export const sumRound = (
  layout: RoundLayout,
  rows: readonly RewardObservation[],
  round = 1,
): KnownRound & PoolableRound => ({
  cluster: 'ab',
  round,
  timeMs: round,
  participants: 6,
  isOurs: true,
  isOfUse: true,
  layout,
  source: { kind: 'sums', layout, sums: accumulate(layout, rows).vector, noiseVariance: 0 },
});
