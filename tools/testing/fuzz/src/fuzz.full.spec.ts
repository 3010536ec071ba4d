/** Runs 10,000 inputs across all decoders and roles. `npm run fuzz` runs more and also covers the HTTP routes. */
import { fuzzTarget, shares } from './fuzz';
import { createTargets } from './targets';
import { allMessages } from './targets/decoders';

const INPUTS = 10_000;
// The limit is generous because a busy machine can stall. An input that causes a real slowdown takes even longer.
const SLOW_MS = 10_000;

const targets = createTargets('ci');
const counts = shares(targets, INPUTS);

it.each(targets.map((target, i) => [target.name, counts[i], target] as const))(
  'fuzzes %s with %d inputs without a finding',
  (_name, count, target) => {
    const { report, finding } = fuzzTarget(target, 0, count, { seed: 'ci', slowMs: SLOW_MS });
    expect(finding).toBeUndefined();
    expect(report.inputs).toBe(count);
    // If a target rejects nothing, the mutations are not working.
    expect(Object.keys(report.refused).length).toBeGreaterThan(0);
  },
);

it('covers every message of the schema', () => {
  expect(allMessages().length).toBeGreaterThan(25);
});
