/**
 * Measures the longest event-loop stall of a node that stores a million observations, in a fleet without quotas.
 * The workload is a round, large native and LiteLLM batches, and status requests.
 */
import { readdirSync } from 'node:fs';
import { setPriority } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { type RouterNodeClient } from '@secagg/client';
import { median } from '@secagg/testbed/measure';
import { eventually } from '@secagg/test-support/wait';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { type BenchFleet } from '../fleet';
import { prepareContributions } from './contributions';
import { models, startRouter, tasks } from './node-fleet';
import { postCalls } from './reports';
import { announceRound } from './rounds';

const STORED = 1_000_000;
const BATCH = 10_000;
const ROUNDS = 3;
/** A generous timeout for steps that normally take seconds. */
const LIMIT_MS = 120_000;
/** LiteLLM's batch size. */
const CALLS = 512;
/** The sampling interval, which is included in the measured delay. */
const RESOLUTION_MS = 10;
const [model] = models;
const [task] = tasks;
const observation = { model, task, success: true, latency_s: 1 };
const batch = Array.from({ length: BATCH }, () => observation);

/**
 * Returns the median, across rounds, of the longest stall in milliseconds. Throws if the node fails to take part in a
 * round.
 */
export async function longestBlockMs(fleet: BenchFleet): Promise<number> {
  const limits = { maxObservations: 2 * STORED, maxRequestsPerRound: STORED };
  const { client, url } = await startRouter(fleet, { maxRoundRho: 1000, budgetRho: 4000, ...limits });
  deprioritiseOthers(fleet);
  // Run a warm-up round first.
  await runRound(fleet, client, url);
  const longestMs: number[] = [];
  for (let round = 1; round <= ROUNDS; round++) {
    await fill(client);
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

/** A round with signed pairs consumes every waiting row, so each round needs a new million. */
async function fill(client: RouterNodeClient): Promise<void> {
  for (let sent = 0; sent < STORED; sent += BATCH) await client.postObservations(batch);
  const { waiting } = (await client.status()).observations;
  if (waiting < STORED) throw new Error(`expected at least ${STORED} waiting observations, got ${waiting}`);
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
  await Promise.all([postCalls(url, buildCalls(round)), client.postObservations(batch)]);
  await eventually('the node to send its contribution', () => isAt('sent'), LIMIT_MS);
  const { bodies } = prepareContributions(fleet.view, open, fleet.routers.slice(1));
  for (const body of bodies) await fleet.api.contribute(fleet.cluster, round, body);
  await fleet.untilPublished(round);
  await eventually('the node to be included in the result', () => isAt('included'), LIMIT_MS);
  const { participations } = await client.status();
  if (participations.length !== before + 1)
    throw new Error(`expected ${before + 1} participations after round ${round}, got ${participations.length}`);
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
  const found = /^nodejs_eventloop_lag_max_seconds (\S+)$/m.exec(await scrapeMetrics(url));
  if (!found) throw new Error('the node does not export nodejs_eventloop_lag_max_seconds');
  return 1000 * Number(found[1]);
}
