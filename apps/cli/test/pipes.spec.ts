/** Tests output piped to a command that stops reading early, such as `head`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { findShippedProgram } from '@secagg/fixtures/programs';

it.each([
  ['cli', ['settings']],
  ['cli', ['--help']],
  ['coordinator', ['--settings']],
] as const)('exits quietly on a closed pipe: %s %p', async (app, args) => {
  const script = findShippedProgram(app);
  const child = spawn(process.execPath, [script, ...args], { stdio: ['ignore', 'pipe', 'pipe'] });
  // Close the pipe before the first byte is written.
  child.stdout.destroy();
  const [said, [status]] = await Promise.all([text(child.stderr), once(child, 'exit')]);
  expect({ said, status: status as number }).toEqual({ said: '', status: 0 });
});
