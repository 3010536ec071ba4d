import { type PublishedResult } from '@secagg/protocol';
import { type RoundLayout, signalFromObservations } from '@secagg/schema';
import { decodeSums } from '@secagg/schema/internal/layout/decode';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { compareSignals } from '../compare';
import { table } from './table';

describe('when the noise hides every latency of a published pair', () => {
  const fields = buildSignedFields(createSignedLayout());
  const layout = { keys: ['m:t'], fields, max_requests_per_router: 1000 } as RoundLayout;
  const rows = Array.from({ length: 200 }, (_, i) => ({
    model: 'm',
    task: 't',
    success: true,
    latency_s: 2 ** (i % 4),
  }));
  const header = {
    aggregation_round: 1,
    cluster_hash: 'ab'.repeat(16),
    timestamp: '2026-01-01T00:00:00Z',
    participant_count: 6,
  };
  const noiseVariance = (30 * fields[0].scale) ** 2;
  const result = decodeSums(layout, accumulate(layout, rows).vector, { noiseVariance, header }) as PublishedResult;
  const truth = signalFromObservations(rows, header);
  const comparison = compareSignals(result, truth, {});

  it('shows the latency as withheld', () => {
    const lines = table({ result, truth, comparison } as Parameters<typeof table>[0]);
    expect(lines.at(-1)).toMatch(/^m:t +200 ±60 \(200\) .* withheld \(3\.75\)$/);
  });

  it('shows success as a percentage', () => {
    const lines = table({ result, truth, comparison } as Parameters<typeof table>[0]);
    expect(lines.slice(1).join('\n')).toMatch(/ success % [^]* \(100\.0\) /);
  });

  it('omits the placeholder from the standardised errors', () => {
    expect(comparison.standardised).toEqual({ count: 2, mean: 0, deviation: 0 });
  });
});
