/** Checks the node's table of finish reasons against the source code of the installed LiteLLM. */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { findFinishVerdict } from '@secagg/gateway-formats/provider-codes';
import { litellmProgram } from '@secagg/sandbox/litellm';

function readTranslatedReasons(program: string): string[] {
  const libraries = join(dirname(program), '../lib');
  const [python] = readdirSync(libraries).filter((name) => name.startsWith('python'));
  const path = join(libraries, python, 'site-packages/litellm/litellm_core_utils/core_helpers.py');
  const [table = ''] = /^_?FINISH_REASON_MAP\b[^]*?^}/m.exec(readFileSync(path, 'utf8')) ?? [];
  return [...table.matchAll(/^ +"(\w+)":/gm)].map(([, reason]) => reason);
}

if (litellmProgram === undefined) process.stderr.write('SKIPPED: LiteLLM is not installed (.ci/install-programs)\n');

(litellmProgram === undefined ? it.skip : it)('knows every finish reason that LiteLLM translates', () => {
  const reasons = readTranslatedReasons(litellmProgram ?? '');
  expect(reasons).toContain('end_turn');
  expect(reasons.filter((reason) => findFinishVerdict(reason) === undefined)).toEqual([]);
});
