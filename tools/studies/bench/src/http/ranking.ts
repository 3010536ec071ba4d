/** Measures the server-side time that a node needs to rank twenty models. */
import { type RouterNodeClient } from '@secagg/client';
import { median, quantile } from '@secagg/testbed/measure';
import { eventually } from '@secagg/test-support/wait';
import { request } from 'undici';
import { type RecordMetric } from '../targets';
import { type BenchFleet } from '../fleet';
import { models, startRouter, tasks } from './node-fleet';

const WARM_UP = 2000;
const REQUESTS = 10_000;

/** Builds the most expensive request possible, with all four weights and Thompson sampling. */
const buildRankRequest = (task: string) => ({
  task,
  candidates: models,
  weights: { success: 1, quality: 0.5, latency: 0.1, cost: 0.1 },
  exploration: 'thompson' as const,
});

/** Returns the 99th percentile of the ranking time. Throws on an invalid response. */
export async function rankP99Ms(fleet: BenchFleet, note: RecordMetric): Promise<number> {
  const { client, url } = await startRouter(fleet);
  await reportModels(client);
  const server: number[] = [];
  const roundTrip: number[] = [];
  for (let i = 0; i < WARM_UP + REQUESTS; i++) {
    const beganMs = performance.now();
    const serverMs = await rankOnce(url, i);
    if (i < WARM_UP) continue;
    server.push(serverMs);
    roundTrip.push(performance.now() - beganMs);
  }
  note('rank_median_ms', median(server));
  // The latency seen by a client that sends sequential requests over loopback.
  note('rank_round_trip_p99_ms', quantile(roundTrip, 0.99));
  return quantile(server, 0.99);
}

export const postJson = (url: string, body: string) =>
  request(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body });

/** Submits observations in which the last model performs best, and waits until the node ranks it first. */
export async function reportModels(client: RouterNodeClient): Promise<void> {
  for (const task of tasks)
    await client.postObservations(
      models.flatMap((model, i) =>
        Array.from({ length: 50 }, (_, j) => ({
          model,
          task,
          success: j < 25 + i,
          latency_s: 1 + (i % 5),
          quality: i / models.length,
          cost_usd: 0.001 * (i + 1),
          tokens: 500,
        })),
      ),
    );
  const best = models.at(-1);
  const isKnown = async (): Promise<boolean> => {
    const answers = await Promise.all(tasks.map((task) => client.rank({ task, candidates: models })));
    return answers.every((answer) => answer.best === best && answer.ranking.every(({ state }) => state === 'usable'));
  };
  await eventually('the node to rank the best model first', isKnown, 120_000);
}

/**
 * @returns the server-side duration in milliseconds
 * @throws Error on an invalid response
 */
export async function rankOnce(url: string, i: number): Promise<number> {
  const reply = await postJson(`${url}/v1/rank`, JSON.stringify(buildRankRequest(tasks[i % tasks.length])));
  const { ranking } = (await reply.body.json()) as { ranking?: unknown[] };
  const serverMs = Number(/dur=([\d.]+)/.exec(String(reply.headers['server-timing']))?.[1]);
  if (!(serverMs >= 0)) throw new Error('the response has no Server-Timing duration');
  if (ranking?.length !== models.length)
    throw new Error(`expected ${models.length} ranked models, got ${ranking?.length}`);
  return serverMs;
}
