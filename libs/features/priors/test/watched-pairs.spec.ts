import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { priorOptionsSchema } from '../src';
import { publishedPriors } from '../src/pack';
import { computePublishedPriors } from '../src/trial/published-priors';
import { createRounds, NOW_MS } from './version-1-rounds';

const options = priorOptionsSchema.parse({});

/** Replaces the first key with a watched pair, whose quality sum is `quality`. */
const createWatchedRounds = (quality: number) =>
  createRounds(1).map((round) => {
    if (round.source.kind !== 'sums') throw new Error('expected sums');
    const { keys, fields } = round.source.layout;
    const layout = { keys: [...buildWatchKeys(['a', 'b']), ...keys.slice(1)], fields };
    round.source.sums[fields.findIndex(({ name }) => name === 'quality')] = quality;
    return { ...round, layout, source: { ...round.source, layout } };
  });

describe.each([
  ['a pack', (quality: number) => publishedPriors(createWatchedRounds(quality), NOW_MS, options)],
  ['the trial', (quality: number) => [...computePublishedPriors(createWatchedRounds(quality), options).byKey.values()]],
])('the priors of %s', (_, compute) => {
  it('omit watched pairs', () => {
    expect(compute(0).map(({ model }) => model)).toEqual(['a', 'b', 'b']);
  });

  it('do not depend on the verdicts', () => {
    expect(compute(1e7)).toEqual(compute(-1e7));
  });
});
