/** The parts of an application for host-process.full.spec.ts. Importing this file loads neither `fetch` nor Secagg. */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';

const require = createRequire(`${process.cwd()}/`);

/** Prints what the application sees of its own process. */
export async function describeProcess(url) {
  // A gateway that forwards its caller's headers sends Content-Length like this.
  const init = { method: 'POST', body: '{}', headers: { 'content-length': '2' } };
  const response = await fetch(url, init).then(
    (received) => received.text(),
    (error) => String(error.cause ?? error),
  );
  const listeners = process.eventNames().map((name) => `${String(name)}: ${process.listenerCount(name)}`);
  const metrics = require('prom-client').register.getMetricsAsArray().length;
  console.log(JSON.stringify({ response, listeners, metrics }));
}

async function waitUntil(isDone) {
  // The limit only guards against hangs.
  for (const endMs = Date.now() + 120_000; !(await isDone()); await pause(100))
    if (Date.now() > endMs) throw new Error(`timed out waiting for ${isDone}`);
}

/**
 * Embeds a coordinator and a node, and resolves when the node has verified a round. Both are still running then. The
 * round is held: this function creates `preparedFile` when the spec may release the node's slot.
 */
export async function runRound(
  { startCoordinator, startRouterNode },
  { coordinatorUrl, durationMs, environment, preparedFile },
) {
  const cwd = mkdtempSync(resolve('fleet-'));
  const cli = require.resolve('secagg/dist/tools/cli/main.js');
  const secagg = async (line) =>
    JSON.parse((await promisify(execFile)(process.execPath, [cli, ...line.split(' '), '--json'], { cwd })).stdout);
  await secagg(
    `fleet init host --cluster eu --coordinator ${coordinatorUrl} --models a --committee 1 --threshold 1 ` +
      '--owners one --dev --min-participants 1 --assumed-colluders 0',
  );
  const configFile = join(cwd, 'fleet/parties/coordinator/coordinator.json');
  const [plan] = JSON.parse(readFileSync(configFile, 'utf8')).clusters;
  const clusters = [{ ...plan, trigger: { kind: 'waiting', routers: 1 }, durationMs, maxParticipants: 1 }];
  const coordinator = await startCoordinator({ configFile, clusters, logLevel: 'error' });
  const { invitations } = await secagg('routers invite router-0');
  const { config } = await secagg(invitations[0].join.replace('secagg ', ''));
  await secagg('routers approve --all');
  const node = await startRouterNode(
    { configFile: config, port: 0, minHonestPerGroup: 1, logLevel: 'error' },
    { environment },
  );
  await node.observe({ model: 'a', task: 'code', success: true, latency_s: 1 });
  await waitUntil(async () => (await node.status()).participations.length > 0);
  writeFileSync(preparedFile, '');
  await waitUntil(() => node.signal());
  return () => node.close().then(() => coordinator.close());
}
