import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json, secagg } from '../../../test/support/secagg';

let directory: string;
beforeEach(() => (directory = mkdtempSync(join(tmpdir(), 'secagg-decay-'))));
afterEach(() => rmSync(directory, { recursive: true }));

const INIT = 'fleet init f --json --cluster eu --coordinator http://127.0.0.1:8400 --models m'.split(' ');

it.each(['0.02', '2%', '1/50'])('writes the allocation for --decay %s', async (fraction) => {
  const made = await json(...INIT, '--decay', fraction, '--dir', directory);
  const [{ privacy }] = JSON.parse(readFileSync(String(made.coordinator), 'utf8')).clusters;
  expect(privacy).toEqual({ allocation: { kind: 'decay', numerator: 20_000, denominator: 1_000_000 } });
  expect(made.decay).toContain('2% of the remaining budget');
});

it('rejects --decay if rounds share no budget', async () => {
  const { out, err } = await secagg(...INIT, '--decay', '2%', '--budget-protects', 'event', '--dir', directory);
  expect(out + err).toContain('requires --budget-protects window');
});
