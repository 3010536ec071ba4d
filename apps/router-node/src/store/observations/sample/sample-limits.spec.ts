import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROWS_PER_NODE } from '@secagg/schema/internal';
import { countRetainedRows, getSampleLimits } from './sample-limits';

const readPage = (path: string): string => readFileSync(join(__dirname, '../../../../../../docs', path), 'utf8');

describe('with the limits that join writes', () => {
  const rows = countRetainedRows(getSampleLimits({ maxRequestsPerRound: ROWS_PER_NODE }));

  it('retains as many rows as the reference states', () => {
    expect(readPage('reference/privacy.md')).toContain(`a limit above ${rows.toLocaleString('en-US')} requests`);
  });

  it('fills the store in six hours at the documented rate', () => {
    expect(Math.round(rows / (6 * 3600))).toBe(6);
    expect(readPage('reference/privacy.md')).toContain('which is about six requests a second');
  });
});
