/** The traffic that the dashboard's tests send to a node. */
import { type RouterNodeClient } from '@secagg/client';
import { type RewardObservation } from '@secagg/schema';
import { eventually } from '@secagg/test-support/wait';

export const MODELS = { 'atlas-mini': 0.78, 'atlas-pro': 0.93, 'open-70b': 0.84 };
const USD_PER_TOKEN = { 'atlas-mini': 0.15e-6, 'atlas-pro': 2.5e-6, 'open-70b': 0.6e-6 };
export const TASKS = { general: 0, writing: 0.06 };
const REQUESTS = 600;
const GOLDEN_RATIO = 0.618034;

/** Reports a task that only one model has served. */
export async function reportRareTask(client: RouterNodeClient): Promise<void> {
  const row = { model: 'atlas-mini', task: 'poetry', success: true, latency_s: 1 };
  await client.postObservations(Array.from({ length: 30 }, () => row));
}

/** Reports scored requests, in which a cheap model is good at one task, and waits until the priors include them. */
export async function reportScores(client: RouterNodeClient): Promise<void> {
  const scored = generateTraffic(0).map((row, i) => ({ ...row, success: true, quality: scoreAnswer(row, i) }));
  await client.postObservations(scored);
  await eventually('the scores are in the priors', async () => {
    const { ranking } = await client.rank({ task: 'general', candidates: ['atlas-pro'], taken: 'atlas-pro' });
    return ranking[0].quality !== null;
  });
}

/** Routes requests with prices, and with the most expensive model as the default. */
export async function routeRequests(client: RouterNodeClient, count: number, isReported = false): Promise<void> {
  const prices = Object.fromEntries(
    Object.entries(USD_PER_TOKEN).map(([model, usd]) => [
      model,
      { input_usd_per_token: usd, output_usd_per_token: 4 * usd },
    ]),
  );
  const request = { candidates: Object.keys(MODELS), default_model: 'atlas-pro', prices, can_score: true };
  const rows: RewardObservation[] = [];
  for (let i = 0; i < count; i++) {
    const task = i % 3 === 0 ? 'writing' : 'general';
    // The first requests measure the default model on both tasks, so that every request is compared.
    const candidates = i < 15 ? [request.default_model] : request.candidates;
    const answer = await client.rank({ ...request, task, candidates });
    const row = { model: answer.best, task, success: true, latency_s: 1, ranking_id: answer.ranking_id };
    const quality = answer.score_requested ? scoreAnswer(row, i) : undefined;
    rows.push({ ...row, quality, cost_usd: answer.ranking[0].expected_cost_usd ?? undefined });
  }
  if (isReported) await client.postObservations(rows);
}

/** Routes a request, reports that the chosen model fails, and routes another. Returns the failing model. */
export async function simulateOutage(client: RouterNodeClient): Promise<string> {
  const traffic = generateTraffic(0);
  const request = { task: traffic[0].task, candidates: [...new Set(traffic.map(({ model }) => model))] };
  const { best } = await client.rank(request);
  const failure = { model: best, task: request.task, success: false, latency_s: 0 };
  await client.postObservations(Array.from({ length: 12 }, () => failure));
  await client.rank(request);
  return best;
}

function scoreAnswer({ model, task }: Pick<RewardObservation, 'model' | 'task'>, i: number): number {
  const rate = model === 'atlas-pro' ? 0.86 : model === 'open-70b' && task === 'general' ? 0.93 : 0.6;
  // The scores vary little, so that a few hundred give a margin that is narrow enough for the page to show.
  return rate + 0.1 * (((i * GOLDEN_RATIO) % 1) - 0.5);
}

/** Generates one day of requests for every model and task. `open-70b` improves each day. */
export const generateTraffic = (day: number): RewardObservation[] =>
  Object.entries(MODELS).flatMap(([model, skill]) =>
    Object.entries(TASKS).flatMap(([task, hardness]) => {
      const rate = skill - hardness + (model === 'open-70b' ? 0.015 * day : 0);
      return Array.from({ length: REQUESTS }, (_, i) => ({
        model,
        task,
        // Spread successes evenly so that any slice of the requests has about the same success rate.
        success: (i * GOLDEN_RATIO) % 1 < rate,
        latency_s: 0.4 + skill + (i % 10) / 10,
        cost_usd: 0.002 * skill ** 4,
        tokens: 900,
      }));
    }),
  );
