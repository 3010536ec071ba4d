/** Runs the demo of three gateways with a fifth of its training calls. gateways.scheduled.spec.ts runs the command. */
import { resolve } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { litellmProgram } from '@secagg/sandbox/litellm';
import { runGateways } from '../src/gateways';

jest.setTimeout(900_000);

if (litellmProgram === undefined) process.stderr.write('SKIPPED: LiteLLM is not installed (.ci/install-programs)\n');
const itIfInstalled = litellmProgram === undefined ? it.skip : it;
const inWorkspace = (path: string) => resolve(__dirname, '../../../..', path);

itIfInstalled("routes untagged requests to the better model using other gateways' data", async () => {
  const scripts = {
    coordinator: findShippedProgram('coordinator'),
    routerNode: findShippedProgram('router-node'),
  };
  let output = '';
  const context = { scripts, print: (line: string) => void (output += `${line}\n`) };
  // With this epsilon, the noise is smaller relative to the number of calls than in the demo.
  const status = await runGateways(inWorkspace('deploy/litellm/secagg_router.py'), context, { calls: 20, epsilon: 8 });
  expect({ status, output }).toEqual({ status: 0, output: expect.stringContaining('went to the better model') });
});
