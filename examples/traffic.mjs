// Stands in for your gateways: reports invented requests, with scores and costs, to the nodes of a local fleet.
// Usage: node traffic.mjs [--local] [--dir FLEET] [--models NAMES] [PORT or URL ...]
// By default, it reports the task `writing` to ROUTER_NODE_URL, or else to port 8500.
// With --local, it reports the task `general`, by default to the six nodes of `secagg fleet up --local`.
// It finds the token of a local fleet in the working directory or in --dir. For other nodes, set ROUTER_NODE_TOKEN.
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { createHeaders } from './trial-token.mjs';

const { ROUTER_NODE_URL = '8500' } = process.env;
const { values, positionals } = parseArgs({
  options: { local: { type: 'boolean' }, dir: { type: 'string' }, models: { type: 'string' } },
  allowPositionals: true,
});
const defaultNodes = values.local ? ['8500', '8501', '8502', '8503', '8504', '8505'] : [ROUTER_NODE_URL];
const nodes = positionals.length > 0 ? positionals : defaultNodes;

const REQUESTS_PER_MODEL = 800;
const STARTUP_WAIT_S = 60;
/** The true means, which you can compare with the fleet's result. */
const MODELS = [
  { model: 'small', successRate: 0.9, quality: 0.6, latencyS: 0.8, tokensPerS: 250, usdPerMillionTokens: 0.4 },
  { model: 'large', successRate: 0.98, quality: 0.8, latencyS: 4.5, tokensPerS: 90, usdPerMillionTokens: 6 },
  { model: 'reasoning', successRate: 0.95, quality: 0.9, latencyS: 40, tokensPerS: 45, usdPerMillionTokens: 30 },
];
/** Other names reuse these means in rotation. */
const models =
  values.models?.split(',').map((model, index) => ({
    ...(MODELS.find((known) => known.model === model) ?? MODELS[index % MODELS.length]),
    model,
  })) ?? MODELS;

/** Draws from a log-normal distribution, which has a long tail like real latencies. */
function drawLogNormal(mean, sigma) {
  const normal = Math.sqrt(-2 * Math.log(1 - Math.random())) * Math.cos(2 * Math.PI * Math.random());
  return mean * Math.exp(sigma * normal - sigma ** 2 / 2);
}

function inventRequest({ model, successRate, quality, latencyS, tokensPerS, usdPerMillionTokens }) {
  const latency = drawLogNormal(latencyS, 0.6);
  const outputTokens = Math.ceil(latency * drawLogNormal(tokensPerS, 0.2));
  const tokens = Math.ceil(drawLogNormal(1000, 0.5)) + outputTokens;
  return {
    model,
    task: values.local ? 'general' : 'writing',
    success: Math.random() < successRate,
    quality: quality + 0.2 * (Math.random() - 0.5),
    latency_s: latency,
    tokens,
    output_tokens: outputTokens,
    cost_usd: (tokens * drawLogNormal(usdPerMillionTokens, 0.2)) / 1e6,
  };
}

/** Waits for a node that is still starting. Retries only if it could not connect, so no request counts twice. */
async function report(url, requests) {
  for (let attempt = 0; ; attempt++) {
    try {
      const headers = await createHeaders(url, values.dir);
      const body = JSON.stringify(requests);
      return await fetch(`${url}/v1/observations`, { method: 'POST', headers, body, redirect: 'manual' });
    } catch (error) {
      if (error.cause?.code !== 'ECONNREFUSED' || process.uptime() > STARTUP_WAIT_S) throw error;
      if (attempt === 0) console.error(`waiting up to ${STARTUP_WAIT_S} s for ${url} to start`);
      await sleep(500);
    }
  }
}

for (const node of nodes) {
  const url = /^\d+$/.test(node) ? `http://127.0.0.1:${node}` : node.replace(/\/$/, '');
  const requests = models.flatMap((model) => Array.from({ length: REQUESTS_PER_MODEL }, () => inventRequest(model)));
  try {
    const response = await report(url, requests);
    const reply = await response.text();
    if (!response.ok || JSON.parse(reply).accepted !== requests.length)
      throw new Error(`status ${response.status}: ${reply}`);
    console.log(`${url} accepted ${requests.length} requests`);
  } catch (error) {
    console.error(`cannot report all requests to ${url}: ${error.cause?.message ?? error.message}`);
    process.exitCode = 1;
  }
}
