/**
 * Measures the longest event-loop stall of a node that stores a million observations, almost all for model–task pairs
 * outside the catalogue. The workload is a round, large native and LiteLLM batches, and status requests.
 */
import { readdirSync } from 'node:fs';
import { setPriority } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { type RouterNodeClient } from '@secagg/client';
import { median } from '@secagg/testbed/measure';
import { eventually } from '@secagg/test-support/wait';
import Libsql from 'libsql';
import { request } from 'undici';
import { type BenchFleet } from '../fleet';
import { keys, startRouter } from './basic-fleet';
import { prepareContributions } from './contributions';
import { postCalls } from './reports';
import { announceRound } from './rounds';

const STORED = 1_000_000;
const LISTED = 20_000;
const ROUNDS = 3;
/** A generous timeout for steps that normally take seconds. */
const LIMIT_MS = 120_000;
/** LiteLLM's batch size. */
const CALLS = 512;
/** The sampling interval, which is included in the measured delay. */
const RESOLUTION_MS = 10;
/** A model–task pair that is in the catalogue. */
const [key] = keys;
const [model, task] = key.split(':');
const observation = { model, task, success: true, latency_s: 1 };

/**
 * Returns the median, across rounds, of the longest stall in milliseconds. Throws if the node fails to take part in a
 * round.
 */
export async function longestBlockMs(fleet: BenchFleet): Promise<number> {
  const start = () => startRouter(fleet, { maxRoundRho: 1000, budgetRho: 4000, maxObservations: 2 * STORED });
  // Start the node once so that it creates its database.
  await (await start()).service.stop();
  fill(join(fleet.dataDir(fleet.routers[0].id), 'observations.db'));
  const { client, url } = await start();
  deprioritiseOthers(fleet);
  // Run a warm-up round first.
  await runRound(fleet, client, url);
  const longestMs: number[] = [];
  for (let round = 1; round <= ROUNDS; round++) {
    await lagMs(url);
    await runRound(fleet, client, url);
    longestMs.push(await lagMs(url));
  }
  return Math.max(0, median(longestMs) - RESOLUTION_MS);
}

/**
 * Lowers the priority of all other processes, which would run on separate machines in a real fleet. Call this after the
 * node has started, because child processes inherit the priority.
 */
function deprioritiseOthers({ coordinator, nodes }: BenchFleet): void {
  for (const { pid } of [process, coordinator, ...nodes])
    for (const thread of readdirSync(`/proc/${pid}/task`)) setPriority(Number(thread), 19);
}

function fill(file: string): void {
  const database = new Libsql(file);
  const text = (value: string): string => `'${value.replaceAll("'", "''")}'`;
  // Avoid a prepared statement, which would keep the file locked after the database is closed.
  database.exec(
    `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${STORED})
     INSERT INTO observation (key, body, received_at_ms)
     SELECT iif(i % ${STORED / LISTED} = 0, ${text(key)}, 'unlisted-' || (i % 40) || ':task'), ${text(JSON.stringify(observation))}, ${Date.now()} FROM n`,
  );
  database.close();
}

async function runRound(fleet: BenchFleet, client: RouterNodeClient, url: string): Promise<void> {
  const before = (await client.status()).participations.length;
  const open = await announceRound(fleet, fleet.routers.length);
  const { round } = open;
  const isAt = async (state: string): Promise<boolean> => {
    // Poll slowly, so that polling does not dominate the measurement.
    await pause(200);
    const [last] = (await client.status()).participations;
    return last?.round === round && last.state === state;
  };
  const batch = Array.from({ length: 10_000 }, () => observation);
  await Promise.all([postCalls(url, buildCalls(round)), client.postObservations(batch)]);
  await eventually('the node to send its contribution', () => isAt('sent'), LIMIT_MS);
  const { bodies } = prepareContributions(fleet.view, open, fleet.routers.slice(1));
  for (const body of bodies) await fleet.api.contribute(fleet.cluster, round, body);
  await fleet.untilPublished(round);
  await eventually('the node to be included in the result', () => isAt('included'), LIMIT_MS);
  const { participations, observations } = await client.status();
  if (participations.length !== before + 1)
    throw new Error(`expected ${before + 1} participations after round ${round}, got ${participations.length}`);
  // A published round deletes every observation of its catalogue, so only the others must remain.
  if (observations.waiting < STORED - LISTED)
    throw new Error(`expected at least ${STORED - LISTED} waiting observations, got ${observations.waiting}`);
}

interface LitellmCall {
  readonly id: string;
  readonly call_type: string;
  readonly status: string;
  readonly model: string;
  readonly request_tags: readonly string[];
  readonly startTime: number;
  readonly endTime: number;
  readonly messages: readonly { readonly role: string; readonly content: string }[];
}

/** Builds a LiteLLM batch, which is about ten megabytes including the prompts. */
function buildCalls(round: number): LitellmCall[] {
  const startTime = Date.now() / 1000;
  const messages = [{ role: 'user', content: 'x'.repeat(20_000) }];
  return Array.from({ length: CALLS }, (_, i) => ({
    id: `${round}/${i}`,
    call_type: 'completion',
    status: 'success',
    model,
    request_tags: [`task:${task}`],
    startTime,
    endTime: startTime + 1,
    messages,
  }));
}

/** Returns the longest event-loop delay since the previous scrape. */
async function lagMs(url: string): Promise<number> {
  const { body } = await request(`${url}/metrics`);
  const found = /^nodejs_eventloop_lag_max_seconds (\S+)$/m.exec(await body.text());
  if (!found) throw new Error('the node does not export nodejs_eventloop_lag_max_seconds');
  return 1000 * Number(found[1]);
}
