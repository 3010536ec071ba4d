// A gateway that needs no Secagg package. For each request, it asks its node for a ranking, tries the models in that
// order and reports every attempt. Set ROUTER_NODE_URL, and ROUTER_NODE_TOKEN unless the node belongs to a trial.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { createHeaders } from './trial-token.mjs';

const { ROUTER_NODE_URL = 'http://127.0.0.1:8500' } = process.env;
let headers;
const candidates = ['example-small', 'example-large']; // The first model is the default.
const toPrice = (input, output) => ({ input_usd_per_token: input, output_usd_per_token: output });
const prices = { 'example-small': toPrice(1e-6, 4e-6), 'example-large': toPrice(2e-6, 8e-6) };

/** Returns the node's response, or undefined on failure. A node that is down must never fail a user's request. */
async function post(path, body, timeoutMs) {
  try {
    // In production, use the content type application/json and the header `Authorization: Bearer TOKEN`.
    headers ??= await createHeaders(ROUTER_NODE_URL);
    const init = { method: 'POST', headers, body: JSON.stringify(body), signal: AbortSignal.timeout(timeoutMs) };
    const response = await fetch(ROUTER_NODE_URL + path, { ...init, redirect: 'manual' });
    if (!response.ok) throw new Error(`status ${response.status}: ${await response.text()}`);
    return await response.json();
  } catch (error) {
    console.error(`POST ${path} failed: ${error.cause?.message ?? error.message}`);
    return undefined;
  }
}

/** Replace this function with a call to your provider. In this example, the small model is down. */
async function callModel(model) {
  await sleep(10);
  if (model === 'example-small') throw new Error('503 Service Unavailable');
  return 'Paris.';
}

const reports = [];
async function complete(task, prompt) {
  // In production, use a timeout of about 50 ms, so that a slow node cannot delay requests.
  const decision = await post('/v1/rank', { task, candidates, default_model: candidates[0], prices }, 10_000);
  let firstError;
  for (const model of decision ? [decision.best, ...decision.fallbacks] : candidates) {
    const start = performance.now();
    const { text, error } = await callModel(model, prompt).then(
      (text) => ({ text }),
      (error) => ({ error }),
    );
    const latency_s = (performance.now() - start) / 1000;
    // The privacy guarantee requires a ranking id for the chosen model, and `private` for every other attempt.
    const ranking_id = model === decision?.best ? decision.ranking_id : 'private';
    // Report in the background. Each attempt needs its own id, because reports with the same id count once.
    const observation = { id: randomUUID(), model, task, success: !error, latency_s, ranking_id };
    reports.push(post('/v1/observations', [observation], 10_000));
    if (!error) return `${model} (${decision?.reason ?? 'no ranking'}): ${text}`;
    firstError ??= error;
  }
  throw firstError;
}

for (let request = 0; request < 10; request++) console.log(await complete('chat', 'What is the capital of France?'));
const accepted = (await Promise.all(reports)).filter((response) => response?.accepted === 1).length;
console.log(`the node accepted ${accepted} of ${reports.length} reports`);
process.exitCode = accepted === reports.length ? 0 : 1;
