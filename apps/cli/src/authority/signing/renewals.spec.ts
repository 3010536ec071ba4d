import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { json } from '../../../test/support/secagg';
import { FleetDirectory } from '../../fleet-directory/fleet-directory';
import { readStatement, renewStatement } from './renewals';

const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
afterAll(() => rmSync(root, { recursive: true }));

it('replaces a future-dated freshness statement after the clock is corrected', async () => {
  const path = join(root, 'fleet');
  await json(
    'fleet',
    'init',
    'acme',
    '--cluster',
    'eu',
    '--models',
    'm',
    '--committee',
    '1',
    '--threshold',
    '1',
    '--dir',
    path,
  );
  await json('fleet', 'roster', '--dir', path);
  const renewAt = (timeMs: number): number | undefined => {
    const directory = new FleetDirectory(path, () => timeMs);
    renewStatement(directory);
    return readStatement(directory)?.issued_at_ms;
  };
  const nowMs = Date.now();
  const aheadMs = nowMs + 3 * DAY_MS;
  expect([aheadMs, nowMs, nowMs + 1000].map(renewAt)).toEqual([aheadMs, nowMs, nowMs]);
});
