/** Tests `npm run demo -- --litellm`, which demonstrates the whole system end to end. */
import { execFile } from 'node:child_process';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { litellmProgram } from '@secagg/sandbox/litellm';

jest.setTimeout(900_000);

if (litellmProgram === undefined) process.stderr.write('SKIPPED: LiteLLM is not installed (.ci/install-programs)\n');
const itIfInstalled = litellmProgram === undefined ? it.skip : it;

itIfInstalled("routes untagged requests to the better model using other gateways' data", async () => {
  const demo = findShippedProgram('demo');
  const { status, output } = await new Promise<{ status: unknown; output: string }>((done) => {
    execFile(process.execPath, [demo, '--litellm'], (error, stdout, stderr) =>
      done({ status: error ? error.code : 0, output: stdout + stderr }),
    );
  });
  expect({ status, output }).toEqual({ status: 0, output: expect.stringContaining('went to the better model') });
});
