// Publishes a count with differential privacy until the budget is exhausted. A file preserves the spending.
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { DpNoiseError, PrivacyBudget } from '@secagg/dp-noise';

const directory = mkdtempSync('private-count-');
const file = `${directory}/budget.json`;

function publishCount(trueCount) {
  const budget = existsSync(file)
    ? PrivacyBudget.fromJSON(readFileSync(file, 'utf8'))
    : new PrivacyBudget({ epsilon: 1, delta: 1e-6, windowDays: 30 });
  const { value, standardError } = budget.count(trueCount, { epsilon: 0.5 });
  // Store the spending before you publish the result, so that a crash cannot refund it.
  writeFileSync(`${file}.new`, JSON.stringify(budget), { flush: true });
  renameSync(`${file}.new`, file);
  const margin = (2 * standardError).toFixed(0);
  console.log(`${value} ± ${margin} users (95% interval), epsilon ${budget.remaining().epsilon.toFixed(2)} remains`);
}

try {
  for (let release = 0; release < 10; release++) publishCount(1000);
} catch (error) {
  if (!(error instanceof DpNoiseError && error.code === 'budget_exhausted')) throw error;
  console.log(error.message);
} finally {
  rmSync(directory, { recursive: true });
}
