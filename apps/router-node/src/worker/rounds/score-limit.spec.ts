import { verifiedRequestNorm } from '@secagg/crypto/internal';
import { type RewardObservation } from '@secagg/schema';
import { defaultFields, encodeObservation, requestNorm } from '@secagg/schema/internal';
import { uniform } from '@secagg/test-support/random';
import { ScoreLimit } from './score-limit';

const fields = defaultFields({ unitsPerRequest: 128, quality: true, weights: { quality: 4, quality_samples: 2 } });
const layout = { keys: ['m:a', 'm:b'], fields, max_requests_per_router: 20, max_participants: 4, word_bits: 30 };
const config = { layout, verified_inputs: { max_scored_per_router: 2 } };

/** Sums rows whose ids are their positions. The row `zeroed` stays selected but contributes nothing. */
function sumRows(rows: readonly RewardObservation[], idsByDraw: number[], zeroed?: number): Float64Array {
  const [vector, encoded] = [new Float64Array(10), new Float64Array(5)];
  const scores = new ScoreLimit(config, idsByDraw);
  rows.forEach((row, id) => {
    const key = encodeObservation(layout, row, encoded);
    if (id === zeroed) encoded.fill(0);
    encoded.forEach((value, field) => (vector[5 * key + field] += value));
    scores.note(key, encoded);
  });
  scores.removeExcess(vector);
  return vector;
}

it('retains the scores with the lowest draws and counts every request', () => {
  const rows = [0, 1, undefined, 0, 1].map((quality) => ({
    model: 'm',
    task: 'a',
    success: true,
    latency_s: 1,
    quality,
  }));
  const [samples, , , quality, scored] = sumRows(rows, [2, 4, 1, 0, 3]);
  expect([samples, quality, scored]).toEqual([5 * 128, 2 * 512, 2 * 256]);
});

it('moves the vector by at most the announced sensitivity per request', () => {
  const next = uniform(47);
  const coin = () => Math.round(next());
  const ids = [3, 0, 5, 1, 4, 2];
  let largest = 0;
  for (let trial = 0; trial < 300; trial++) {
    const rows = ids.map(() => ({
      model: 'm',
      task: coin() ? 'a' : 'b',
      success: coin() === 1,
      latency_s: 100 * coin(),
      quality: next() < 0.2 ? undefined : coin(),
    }));
    const all = sumRows(rows, ids);
    for (const id of ids) largest = Math.max(largest, Math.hypot(...sumRows(rows, ids, id).map((x, i) => x - all[i])));
  }
  expect(largest).toBeGreaterThan(requestNorm(layout));
  expect(Math.ceil(largest)).toBe(verifiedRequestNorm({ layout, maxScored: 2 }));
});
