// Creates the keys of a fleet, then runs the coordinator and four routers, each in a process of its own.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createSecureAggregationKeys } from '@secagg/protocol';

// The noise hides any one request, at epsilon 0.5 per round, and every router proves that its values are in range.
// The committee decrypts a model–task pair only if three routers used it.
const keys = createSecureAggregationKeys(4, { catalogue: ['gpt-4:code'] });
const directory = mkdtempSync('two-processes-');

function start(script, id, partyKeys, ...args) {
  const file = `${directory}/${id}.json`;
  writeFileSync(file, JSON.stringify(partyKeys), { mode: 0o600 });
  return fork(new URL(script, import.meta.url), [file, ...args]);
}

const coordinator = start('coordinator.mjs', 'coordinator', keys.coordinator);
const [url] = await once(coordinator, 'message');
const routers = keys.routers.map((router, i) => start('router.mjs', router.id, router, url, `${0.6 + i / 10}`));
const exits = await Promise.all(routers.map((router) => once(router, 'exit')));

coordinator.kill();
rmSync(directory, { recursive: true });
process.exitCode = exits.every(([status]) => status === 0) ? 0 : 1;
