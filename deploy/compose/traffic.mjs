/**
 * Generates synthetic requests for the local fleet until it is stopped. Usage: node traffic.mjs URL[=TOKEN_FILE]...
 *
 * Reports 18,000 requests to each node immediately, so that the first round reaches the minimum of routers per pair,
 * and then creates the file in READY_FILE. It reports as many again in every two minutes, which stays within what a
 * round accepts. `large` is better at writing but slower.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const BATCH_REQUESTS = 1500;
const BATCHES_PER_ROUND = 12;

const nodes = process.argv.slice(2).map((argument) => argument.split(/=(.*)/s));
if (nodes.length === 0) {
  console.error('usage: node traffic.mjs URL[=TOKEN_FILE]...');
  process.exit(2);
}
// A container's first process receives only the signals that it handles.
for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => process.exit(0));

const MODELS = {
  small: { writing: 0.6, general: 0.85, latency: 0.8 },
  large: { writing: 0.9, general: 0.9, latency: 2.5 },
};

function request() {
  const model = Math.random() < 0.5 ? 'small' : 'large';
  const task = Math.random() < 0.5 ? 'writing' : 'general';
  const { latency, [task]: rate } = MODELS[model];
  return { model, task, success: Math.random() < rate, latency_s: latency * (0.5 + Math.random()) };
}

/** The file is missing until the node has joined. */
const authorize = (tokenFile) =>
  tokenFile && existsSync(tokenFile) ? { authorization: `Bearer ${readFileSync(tokenFile, 'utf8').trim()}` } : {};

/** Returns whether the node accepted the requests. This fails while the node is still starting. */
async function report(url, tokenFile) {
  try {
    const reply = await fetch(`${url}/v1/observations`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...authorize(tokenFile) },
      body: JSON.stringify(Array.from({ length: BATCH_REQUESTS }, request)),
      redirect: 'manual',
    });
    if (!reply.ok) console.error(`${url}: ${reply.status} ${await reply.text()}`);
    return reply.ok;
  } catch (error) {
    console.error(`${url}: ${error.cause?.code ?? error.message}`);
    return false;
  }
}

/** Retries until the node has accepted one batch. */
async function reportBatch([url, tokenFile]) {
  while (!(await report(url, tokenFile))) await sleep(500);
}

await Promise.all(
  nodes.map(async (node) => {
    for (let batch = 0; batch < BATCHES_PER_ROUND; batch++) await reportBatch(node);
  }),
);
if (process.env.READY_FILE) writeFileSync(process.env.READY_FILE, '');
console.error('every node has enough requests for the first round');

await Promise.all(
  nodes.map(async (node) => {
    for (;;) await Promise.all([sleep(10_000), reportBatch(node)]);
  }),
);
