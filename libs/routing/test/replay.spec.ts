/** Detects any change in routing. If you intend one, run this spec with `-u` and review the counts. */
import { createHash } from 'node:crypto';
import { runScenario, SCENARIOS } from './scenarios';

/** Sorts fields and rounds numbers, so that neither a refactoring nor the platform changes the digest. */
function normalise(key: string, value: unknown): unknown {
  if (key === 'explanation') return undefined;
  if (typeof value === 'number') return Math.fround(value);
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}

it.each(Object.keys(SCENARIOS))('replays the recorded decisions: %s', (name) => {
  const decisions = runScenario(SCENARIOS[name]);
  const count = (field: 'best' | 'reason'): string => {
    const values = decisions.map(({ answer }) => answer[field]).sort();
    return [...new Set(values)].map((value) => `${value} ${values.filter((v) => v === value).length}`).join(', ');
  };
  const digest = createHash('sha256').update(JSON.stringify(decisions, normalise)).digest('hex').slice(0, 16);
  expect({ models: count('best'), reasons: count('reason'), digest }).toMatchSnapshot();
});
