/** The option `--verified-inputs` of `fleet init` and `fleet policy`. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { policyMessage, signedMessage } from '@secagg/schema/internal';
import { json, secagg } from '../../apps/cli/test/support/secagg';

let directory: string;
beforeEach(() => void (directory = mkdtempSync(join(tmpdir(), 'secagg-verified-inputs-'))));
afterEach(() => rmSync(directory, { recursive: true }));

const toArguments = (command: string): string[] => ['fleet', ...command.split(' '), '--dir', join(directory, 'fleet')];

function readLimits() {
  const { body } = signedMessage.decode(readFileSync(join(directory, 'fleet', 'policy.cbor')));
  return policyMessage.decode(body).clusters[0].verified_inputs;
}

it('signs the limits in the first policy and in later ones', async () => {
  await json(...toArguments('init demo --cluster eu --verified-inputs 10000,1000'));
  expect(readLimits()).toEqual({ max_requests_per_router: 10_000, max_scored_per_router: 1000 });
  await json(...toArguments('policy --cluster eu --verified-inputs off'));
  expect(readLimits()).toBeUndefined();
  const { warnings } = await json(...toArguments('policy --cluster eu --verified-inputs 2000,200'));
  expect(readLimits()).toEqual({ max_requests_per_router: 2000, max_scored_per_router: 200 });
  expect(warnings).toContainEqual(expect.stringContaining('upgrade them before you publish it'));
});

it('warns that loose limits do not protect routing', async () => {
  const loose = await json(...toArguments('init demo --cluster eu --verified-inputs 10000,1000'));
  expect(String(loose.warnings)).toContain('can still invent 1000 quality scores');
  const tight = await json(...toArguments('policy --cluster eu --verified-inputs 1000,100'));
  expect(String(tight.warnings)).not.toContain('can still invent');
});

it.each([
  ['--unit router', 'requires --unit request'],
  ['--unit both', 'requires --unit request'],
  ['--coordinator URL --vector-length 8 --l2-bound 1', 'cannot be combined with vectors'],
])('rejects a new fleet with %s', async (options, message) => {
  const flags = options.replace('URL', await claimUnreachableUrl());
  const { err } = await secagg(...toArguments(`init demo --cluster eu --verified-inputs 10000,1000 ${flags}`));
  expect(err).toContain(message);
});
