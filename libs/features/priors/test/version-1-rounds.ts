/** Seeded rounds that have everything on which the model versions differ: scores, rare failures and a brief dip. */
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { type CataloguedRound } from '../src/pack';

export const NOW_MS = 1_750_000_000_000;
const layout = { keys: ['a:t', 'a:u', 'b:t', 'b:u'], fields: defaultFields({ quality: true }) };

/** Returns the rounds in descending order of time. The oldest rounds exceed the age limit. */
export function createRounds(seed: number): CataloguedRound[] {
  const random = uniform(seed);
  const gaussian = gaussianFrom(random);
  const noise = [0, 10, 40][seed % 3] * layout.fields[0].scale;
  const requests = layout.keys.map(() => Math.floor(3000 * random() ** 2));
  return Array.from({ length: 10 }, (_, age) => {
    const sums = layout.keys.flatMap((key, i) => {
      const successes = age === 3 && key.startsWith('a') ? 0.4 : 0.99;
      const means: Record<string, number> = { successes, latency: 2, quality: 0.5 + 0.1 * i };
      return layout.fields.map(({ name, scale, centre_units: centre }) => {
        const count = name.startsWith('quality') ? Math.floor(requests[i] / 10) : requests[i];
        return Math.round(count * ((means[name] ?? 1) * scale - centre) + noise * gaussian());
      });
    });
    const source = { kind: 'sums', layout, sums: Float64Array.from(sums), noiseVariance: noise ** 2 } as const;
    return { cluster: 'c', round: 10 - age, timeMs: NOW_MS - age * 86_400_000, participants: 9, layout, source };
  });
}
