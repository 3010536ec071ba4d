/** Generates the test vectors for signed layouts. */
import { splitSignalKey } from '@secagg/schema';
import { encodeObservation } from '@secagg/schema/internal/layout/encode';
import { decodeHistogram, estimateQuantile, KNOTS } from '@secagg/schema/internal/layout/histogram';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { buildSignedFields, createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { buildSampledFields } from '@secagg/schema/internal/stored-rounds/sampled-fields';

const VALUES = { success: true, latency_s: 5.3, quality: 1, cost_usd: 0.003, tokens: 1000 };
const QUOTAS = { models: ['a'], tasks: ['chat'], maxRequests: 2500, quotas: true };

function describeLayout(signed: SignedLayout, sampled = false) {
  const keys = [...buildWatchKeys(['a', 'b']), 'a:chat'];
  const fields = (sampled ? buildSampledFields : buildSignedFields)(signed);
  const layout = { keys, fields, max_requests_per_router: 1, max_participants: 1, word_bits: 48 };
  const encoded = keys.map((key) => {
    const units = new Float64Array(fields.length);
    encodeObservation(layout, { ...splitSignalKey(key), ...VALUES }, units);
    return { key, units: [...units] };
  });
  return { signed, sampled, fields, request_norm: requestNorm(layout), encoded };
}

function describeHistogram(counts: number[], error: number) {
  const estimate = decodeHistogram(KNOTS.latency, counts, error);
  if (!estimate) throw new Error('the test histogram has no selected knot');
  const [p50, p95] = [0.5, 0.95].map((fraction) => estimateQuantile(KNOTS.latency, estimate.shares, fraction));
  return {
    counts,
    error,
    mean: estimate.mean,
    standard_error: estimate.standardError,
    highest: estimate.highestKnot,
    p50,
    p95,
  };
}

export const generateLayoutVectors = () => ({
  about:
    'layouts: the fields that follow from signed terms, and the encoding of `values`; histograms: latency estimates',
  values: VALUES,
  layouts: [
    describeLayout(createSignedLayout()),
    describeLayout(createSignedLayout({ input: 'signals' })),
    describeLayout(createSignedLayout({ input: 'signals', measures: ['success', 'latency'], latencyBoundSeconds: 7 })),
    describeLayout(createSignedLayout({ costBoundUsdPerToken: 3e-5, suites: ['rlwe-2048'] }), true),
    describeLayout(createSignedLayout({ pairs: { ...QUOTAS, minimum: { routers: 3, requests: 400 } } })),
    describeLayout(createSignedLayout({ input: 'signals', pairs: QUOTAS })),
    describeLayout(createSignedLayout({ measures: ['success', 'speed'], suites: ['rlwe-2048'], pairs: QUOTAS })),
    describeLayout(createSignedLayout({ pairs: { ...QUOTAS, maxScores: 250 } })),
  ],
  histograms: [
    describeHistogram([3, -20, 41, 700, 2100, 900, 60, 39, 80, -5, 0, 12, 150, 45, -31, 7, 99, 2], 20),
    describeHistogram(
      KNOTS.latency.map((knot) => (knot === 0 ? 500 : 0)),
      20,
    ),
    describeHistogram(
      KNOTS.latency.map((knot) => Number(knot > 2000)),
      0,
    ),
  ],
});
