/**
 * A gateway that scores nothing learns from the fleet which model to use. The coordinator, five nodes and two LiteLLM
 * proxies are real. The models and the judge are mocks.
 *
 * The fleet has the recommended policy, with these exceptions:
 * - It has no minimum per pair, because one gateway supplies all verdicts.
 * - It has no limit on scores, as the manual advises if all members score their requests.
 * - The test starts the rounds, instead of a six-hour schedule.
 * - The first round has no noise, because LiteLLM is too slow to produce the hundreds of verdicts that would stand out
 *   from it. That round contains no scores other than the judge's.
 * - The second round has the default noise. Its scores are reported directly to the other nodes, and every request has
 *   one, so that a single round is conclusive.
 * - The judged gateway scores every answer, so that half of its calls are in the trial. The learner follows the fleet
 *   without verifying its advice, because it has no scores.
 * - The nodes have the highest spending ceiling, so that a few calls suffice to move to an expensive model.
 * - The timeouts allow for a busy machine.
 */
import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type PublishedSignal, type RouterNodeClient } from '@secagg/client';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import {
  callLitellm,
  deployment,
  HOOK_CALLBACK,
  type Litellm,
  litellmProgram,
  startLitellm,
} from '@secagg/sandbox/litellm';
import { type Provider, type ProviderCall, startProvider } from '@secagg/mock-services/provider';
import { eventually, pollUntil } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';

const TIMEOUT_MS = 900_000;
const ROUTERS = ['router-0', 'router-1', 'router-2', 'router-3', 'router-4'];
/** The price of a million input tokens. Output costs four times as much. `small` is the default model. */
const USD_PER_MILLION = { small: 0.15, medium: 0.6, large: 10 };
/** The judge's verdict on every answer of a model. */
const VERDICTS = { small: 0.125, medium: 0.875 };
/** Each model gets at least 37% of the trial, so it is left without a verdict with a probability below 10^-7. */
const JUDGED_CALLS = 80;
const CONCURRENT_CALLS = 8;
/** The scores of the second round. At `writing`, the lead of `large` is not worth its price. */
const SCORES = {
  analytical_reasoning: { small: 0.3, medium: 0.3, large: 0.9 },
  writing: { small: 0.3, medium: 0.9, large: 0.92 },
};
/** The noise on a lead is 0.0065, and at `writing`, `large` would need at least 0.04 more to be chosen. */
const REPORTS_PER_NODE_AND_PAIR = 1500;

const fleet = new Fleet(ROUTERS, 'trial');
const gateways: Litellm[] = [];
const nodes: RouterNodeClient[] = [];
let provider: Provider;
/** The gateway of `router-0`, which has neither a judge nor an application that scores. */
let learner: Litellm;
/** The gateway of `router-1`, which routes between `small` and `medium` and uses `large` as its judge. */
let judged: Litellm;

/** A model states its name, and the judge grades an answer by that name. */
function respond({ model, messages }: ProviderCall): string {
  const author = /BEGIN ANSWER.*I am (small|medium)/.exec(JSON.stringify(messages))?.[1] as keyof typeof VERDICTS;
  if (author === undefined) return `I am ${model}`;
  return JSON.stringify({ score: VERDICTS[author] });
}

/** Returns the URLs of the nodes. */
async function startFleet(): Promise<void> {
  const tasks = ['code_generation', ...Object.keys(SCORES)].join();
  await fleet.initialise({
    options: `--models ${Object.keys(USD_PER_MILLION).join()} --tasks ${tasks} --max-scores-per-pair off`,
    isExact: true,
  });
  await fleet.startCoordinator();
  await fleet.enrol();
  for (const id of ROUTERS) {
    const file = fleet.at(id, 'router-node.json');
    writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), maxCostRatio: 1000 }));
    await fleet.startNode(id, id === ROUTERS[0] ? { SECAGG_FLEET_ADVICE: 'follow' } : { SECAGG_SCORED_SHARE: '1' });
  }
  await fleet.waitForNodes();
}

async function startGateway(name: string, environment: Record<string, string>): Promise<Litellm> {
  const models = Object.entries(USD_PER_MILLION).map(([model, usd]) => {
    const price = { input_cost_per_token: usd / 1e6, output_cost_per_token: (4 * usd) / 1e6 };
    return deployment(model, provider.url, price);
  });
  const gateway = await startLitellm({
    folder: fleet.at(name),
    modules: [join(__dirname, '../../deploy/litellm/secagg_router.py')],
    config: {
      model_list: models,
      litellm_settings: { callbacks: [HOOK_CALLBACK] },
      router_settings: { model_group_alias: { best: 'small' } },
    },
    environment: { ROUTER_NODE_TIMEOUT_MS: '30000', ...environment },
  });
  gateways.push(gateway);
  return gateway;
}

/** Calls `best`. Every prompt is different, because a conversation would stay on its model. */
async function callBest(gateway: Litellm, task: string) {
  const body = { model: 'best', messages: [{ role: 'user', content: `Question ${randomUUID()}` }] };
  const response = await callLitellm(gateway, '/v1/chat/completions', body, {
    'x-litellm-spend-logs-metadata': JSON.stringify({ task }),
  });
  expect(response).toMatchObject({ status: 200, text: expect.stringContaining(`I am ${response.model}`) as string });
  return response;
}

/** Returns the distinct choices that the learner makes in ten calls. */
async function listChoices(task: string): Promise<string[]> {
  const responses = await Promise.all(Array.from({ length: 10 }, () => callBest(learner, task)));
  return [...new Set(responses.map(({ model, reason }) => `${model} (${reason})`))];
}

/** Sends calls until enough have been graded, and returns the number of those that are in the trial. */
async function sendJudgedTraffic(): Promise<number | undefined> {
  for (let calls = CONCURRENT_CALLS; calls <= 2 * JUDGED_CALLS; calls += CONCURRENT_CALLS) {
    await Promise.all(Array.from({ length: CONCURRENT_CALLS }, () => callBest(judged, 'code_generation')));
    const isSettled = await pollUntil(async () => {
      const { reports, scores } = await nodes[1].status();
      return scores?.received === scores?.requested && Number(reports?.accepted) >= calls + Number(scores?.received);
    }, 60_000);
    const { reports, scores, trial } = await nodes[1].status();
    if (!isSettled)
      throw new Error(
        `scores are missing: ${JSON.stringify({ calls, reports, scores })}\n${judged.process.readLogTail()}`,
      );
    if (Number(scores?.received) >= JUDGED_CALLS) return trial?.drawn;
  }
  throw new Error(`the judge graded too few answers\n${judged.process.readLogTail()}`);
}

const runRound = async (options = '') => fleet.readResult(await fleet.runRound(ROUTERS, options));

async function expectMove(task: string, model: string): Promise<void> {
  // The node recomputes its priors in the background.
  await eventually(`${model} for ${task}`, async () => (await callBest(learner, task)).model === model);
  expect(await listChoices(task)).toEqual([`${model} (ranked)`]);
}

afterAll(async () => {
  await Promise.all(gateways.map(({ process }) => process.kill()));
  await fleet.close();
  provider?.close();
});

if (litellmProgram === undefined) process.stderr.write('SKIPPED: LiteLLM is not installed (.ci/install-programs)\n');

// The tests are the steps of one scenario, and must run in order.
(litellmProgram === undefined ? describe.skip : describe)('a gateway that scores nothing', () => {
  jest.setTimeout(TIMEOUT_MS);

  beforeAll(async () => {
    provider = await startProvider(respond);
    await startFleet();
    nodes.push(...ROUTERS.map((id) => fleet.node(id).client));
    const judge = {
      ROUTER_NODE_JUDGE: 'large',
      ROUTER_NODE_JUDGE_DAILY_USD: '1000',
      ROUTER_NODE_JUDGE_SPEND_FILE: fleet.at('judge-spend.db'),
      ROUTER_NODE_CANDIDATES: 'small,medium',
    };
    [learner, judged] = await Promise.all([
      startGateway('learner', fleet.getGatewayVariables(ROUTERS[0])),
      startGateway('judged', { ...fleet.getGatewayVariables(ROUTERS[1]), ...judge }),
    ]);
    for (const node of nodes) await eventually('a ready node', async () => !(await node.status()).not_ready?.length);
  });

  it('starts on its default model', async () => {
    expect(await listChoices('code_generation')).toEqual(['small (default)']);
  });

  describe("after a round with another gateway's verdicts", () => {
    let drawn: number | undefined;
    let result: PublishedSignal;

    beforeAll(async () => {
      drawn = await sendJudgedTraffic();
      expect(await listChoices('general')).toEqual(['small (default)']);
      result = await runRound();
    });

    it("receives only the trial's calls and their scores", () => {
      const pairs = result.signal.reward_signals;
      expect(Object.keys(pairs).filter((key) => key.startsWith('large'))).toEqual([]);
      expect(pairs['small:code_generation'].total_samples + pairs['medium:code_generation'].total_samples).toBe(drawn);
      expect(drawn).toBeLessThan(JUDGED_CALLS);
      expect(pairs['small:code_generation'].quality_score).toBeCloseTo(VERDICTS.small, 3);
      expect(pairs['medium:code_generation'].quality_score).toBeCloseTo(VERDICTS.medium, 3);
    });

    it('moves to the model that the judge prefers', () => expectMove('code_generation', 'medium'));
  });

  describe('after a round with the default noise', () => {
    beforeAll(async () => {
      const observations = Object.entries(SCORES).flatMap(([task, scores]) =>
        Object.entries(scores).flatMap(([model, quality]) =>
          Array.from({ length: REPORTS_PER_NODE_AND_PAIR }, () => ({
            model,
            task,
            quality,
            success: true,
            latency_s: 1,
          })),
        ),
      );
      for (const node of nodes.slice(1)) await node.postObservations(observations);
      expect(await listChoices('analytical_reasoning')).not.toContainEqual(expect.stringContaining('large'));
      const { privacy, details } = await runRound(`--epsilon ${DEFAULT_ROUND_PLAN.epsilon}`);
      // The fifth contribution adds noise beyond the quorum's, which lowers the cost.
      expect(privacy).toMatchObject({ unit: 'request', epsilon: expect.closeTo(0.4, 1) as number });
      // With more noise, the next tests would fail by chance.
      for (const model of Object.keys(SCORES.writing))
        expect(details[`${model}:writing`].standard_errors.quality_score).toBeLessThan(0.006);
    });

    it('moves to an expensive model that is much better', () => expectMove('analytical_reasoning', 'large'));

    it('uses the cheaper of two similar models', () => expectMove('writing', 'medium'));
  });
});
