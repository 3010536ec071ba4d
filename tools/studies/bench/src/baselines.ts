/** Helpers for baselines, which measure HTTP or a database without Secagg. */
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { type Launcher } from '@secagg/fixtures/launcher';

/** Starts a bare Node.js server. `handler` is the source text of a function body that has `request` and `response`. */
export function startBareServer(launcher: Launcher, handler: string): ServiceProcess {
  const source = `
    const server = require('node:http').createServer((request, response) => { ${handler} });
    server.listen(0, '127.0.0.1', () => console.log(JSON.stringify({ msg: 'listening', ...server.address() })));`;
  const wrap = () => [process.execPath, '-e', source];
  return launcher.spawn({ name: 'bare', script: process.execPath, environment: {}, wrap });
}

/** Repeats `step` in concurrent loops, and returns the number of steps per second. */
export async function measureRate(step: () => unknown, seconds: number, loops = 1): Promise<number> {
  const startedMs = performance.now();
  let done = 0;
  const loop = async (): Promise<void> => {
    for (; performance.now() - startedMs < 1000 * seconds; done++) await step();
  };
  await Promise.all(Array.from({ length: loops }, loop));
  return done / ((performance.now() - startedMs) / 1000);
}
