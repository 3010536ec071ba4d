/** Uses the embedded services as an application would, and prints what it saw for embedded-services.full.spec.ts. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { collectDefaultMetrics, Histogram, register } from 'prom-client';
import { startRouterNode } from 'secagg';
import { startTrialFleet } from '../../../../examples/embedded-node/trial-fleet.mjs';

const describeProcess = () => ({
  listeners: ['SIGTERM', 'SIGINT', 'SIGHUP', 'uncaughtException', 'unhandledRejection'].map((name) =>
    process.listenerCount(name),
  ),
  umask: process.umask(),
  exposesGc: runInNewContext('typeof gc') !== 'undefined',
  metrics: register.getMetricsAsArray().length,
});
const getFailure = (promise) =>
  promise.then(
    () => undefined,
    ({ code, message }) => ({ code, message }),
  );

collectDefaultMetrics();
new Histogram({ name: 'http_request_duration_seconds', help: "The application's own metric" });
const seen = { before: describeProcess() };
const fleet = await startTrialFleet(['a', 'b']);
// The services must ignore these variables, each of which would prevent the node from working.
Object.assign(process.env, { SECAGG_MISSPELT: '1', SECAGG_UNSAFE_CRASH_AT: 'before-durable:check', HTTP_PROXY: 'x' });
const logged = [];
const log = (message) => logged.push(message);
const logger = { debug: log, info: log, warn: log, error: log };
const settings = { configFile: fleet.configFile, port: 0 };
const options = { logger, registry: register };

const occupied = createServer().listen(0, '127.0.0.1');
await new Promise((resolve) => occupied.once('listening', resolve));
seen.portInUse = await getFailure(startRouterNode({ ...settings, port: occupied.address().port }, options));
occupied.close();
seen.misspelt = await getFailure(startRouterNode({ ...settings, prot: 1 }, options));

const node = await startRouterNode(settings, options);
const otherSettings = { ...settings, dataDir: 'other-node' };
seen.sharedRegistry = await getFailure(startRouterNode(otherSettings, options));
const other = await createRequire(import.meta.url)('secagg').startRouterNode(otherSettings, { logger });
seen.urls = [node.url, other.url];
seen.unapproved = await getFailure(node.waitUntilReady({ timeoutMs: 0 }));

const observation = { id: 'one', model: 'a', task: 'code', success: true, latency_s: 1 };
const batch = [observation, observation, { ...observation, id: 'two', latency_s: -1 }];
const token = readFileSync(join(dirname(fleet.configFile), 'token.key'), 'utf8').trim();
const headers = { 'content-type': 'application/json', authorization: `Bearer ${token}` };
const init = { method: 'POST', headers, body: JSON.stringify(batch) };
seen.direct = await node.observe(batch);
seen.http = await (await fetch(`${other.url}/v1/observations`, init)).json();
seen.notANumber = await node.observe({ ...observation, id: 'three', quality: NaN });
seen.invalidRank = await getFailure(node.rank({ candidates: ['a'] }));
seen.dashboard = (await fetch(`${node.url}/dashboard/`)).status;
seen.metrics = await register.metrics();

const pending = node.observe({ ...observation, id: 'four' });
await Promise.all([node.close(), node.close(), other.close(), node.closed]);
seen.duringClose = await pending;
seen.afterClose = await getFailure(node.observe(observation));
const restarted = await startRouterNode(settings, options);
seen.afterRestart = await restarted.observe([observation, { ...observation, id: 'four' }]);
await restarted.close();
await fleet.close();
console.log(JSON.stringify({ ...seen, logged, after: describeProcess() }));
