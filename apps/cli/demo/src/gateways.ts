/**
 * Demonstrates three gateways learning together. Each is a real LiteLLM proxy with its own node, and a mock provider
 * serves two models that are good at different tasks. Callers of two gateways choose a model themselves, and callers of
 * the third request `best`.
 */
import { callLitellm, deployment, HOOK_CALLBACK, type Litellm } from '@secagg/sandbox/litellm';
import { type ProviderCall, startProvider } from '@secagg/mock-services/provider';
import { getMean } from '@secagg/sandbox/statistics';
import { eventually, forEachConcurrently } from '@secagg/test-support/wait';
import { type ToolContext } from './demo';
import { DemoFleet } from './demo-fleet';
import { parseOptions } from './options';
import { makePlan } from './plan';
import { startRound } from './run-round';

const FLEET = ['--routers', '3', '--committee', '3', '--threshold', '2', '--min-participants', '3'];
/** The number of calls for `best` per task at the third gateway, which has no history of its own. */
const EVALUATION_CALLS = 50;
const CONCURRENCY = 16;
const TARGET_SHARE = 0.9;

interface Training {
  /** The number of calls per task and model at each of the two training gateways. */
  readonly calls: number;
  /** The privacy cost of the round. Fewer calls need a larger value to stand out from the noise. */
  readonly epsilon: number;
}

const SPECIALISTS = { writing: 'poet', code_generation: 'coder' } as const;
type Task = keyof typeof SPECIALISTS;
const TASKS = Object.keys(SPECIALISTS) as Task[];
const MODELS = Object.values(SPECIALISTS);

const THINGS = [
  'a harbour',
  'a lost key',
  'two brothers',
  'an old clock',
  'the first snow',
  'a night train',
  'a garden',
];
const VALUES = ['prime numbers', 'dates', 'words', 'file names', 'temperatures', 'prices', 'coordinates'];
const PROMPTS: Readonly<Record<Task, readonly string[]>> = {
  writing: THINGS.flatMap((thing) => [
    `Write a short story about ${thing}.`,
    `Write a poem about ${thing} in four verses.`,
    `Write a blog post about ${thing} for a travel magazine.`,
  ]),
  code_generation: VALUES.flatMap((value) => [
    `Write a Python function that sorts a list of ${value}.`,
    `Write a function in JavaScript that returns the largest of some ${value}.`,
    `Implement a Java method that counts ${value} in an array.`,
  ]),
};

/** Creates the mock provider. A model always succeeds at its own task, and fails three out of four other requests. */
function createProvider(): (call: ProviderCall) => string | number {
  let others = 0;
  return ({ model, messages }) => {
    const asked = String(messages?.at(-1)?.content);
    const task = TASKS.find((each) => PROMPTS[each].includes(asked));
    return task !== undefined && SPECIALISTS[task] === model ? 'Here it is.' : (others += 1) % 4 === 0 ? 'Well.' : 500;
  };
}

/**
 * Returns the exit status: 0 if at least 90% of the calls for `best` went to the right model for their task.
 * @param callback the path of deploy/litellm/secagg_router.py
 */
export async function runGateways(
  callback: string,
  { scripts, print }: ToolContext,
  training: Training = { calls: 100, epsilon: 1 },
): Promise<number> {
  const options = parseOptions([...FLEET, '--epsilon', String(training.epsilon)]);
  const rows = MODELS.flatMap((model) =>
    [...TASKS, 'general'].map((task) => ({ model, task, success: true, latency_s: 1, cost_usd: 0, tokens: 1 })),
  );
  const fleet = new DemoFleet(options, makePlan(rows, options, { largestPair: training.calls }), scripts);
  const provider = await startProvider(createProvider());
  const config = {
    model_list: MODELS.map((model) => deployment(model, provider.url)),
    litellm_settings: { callbacks: [HOOK_CALLBACK] },
    router_settings: { model_group_alias: { best: MODELS[0] }, num_retries: 0, disable_cooldowns: true },
  };
  const gateways: Litellm[] = [];
  try {
    // By default, a node without data of its own stays on its default model.
    await fleet.start([], { fleetAdvice: 'follow' });
    print('started a coordinator, and three router-nodes with the setting fleetAdvice: follow');
    for (const id of fleet.routers) {
      await eventually('a catalogue', async () => (await fleet.router(id).status()).names?.catalogue === 'planned');
      gateways.push(await fleet.startProxy(id, { config, modules: [callback] }));
    }
    print('started a LiteLLM proxy for each node');

    const [newcomer, ...teachers] = [...gateways].reverse();
    const trainingCalls = TASKS.flatMap((task) => MODELS.flatMap((model) => createCalls(task, training.calls, model)));
    await Promise.all(teachers.map((gateway) => callAll(gateway, trainingCalls)));
    for (const id of fleet.routers.slice(0, teachers.length)) {
      const hasAll = async () => (await fleet.router(id).status()).observations.waiting === trainingCalls.length;
      await eventually(`all reports at ${id}`, hasAll);
    }
    print(`${teachers.length} gateways reported ${trainingCalls.length} calls each, none tagged with a task`);

    await fleet.waitForEpoch();
    const phase = await fleet.waitForOutcome((await startRound(fleet)).round);
    if (phase !== 'published') throw new Error(`the round was not published: ${phase}`);
    const learner = fleet.router(fleet.routers[teachers.length]);
    await eventually(
      'the third node to receive the round',
      async () => (await learner.priors())?.pack.rounds.length === 1,
    );
    print('published one round; the third gateway has handled no calls of its own');

    const shares = [];
    for (const task of TASKS) {
      const chosen = await callAll(newcomer, createCalls(task, EVALUATION_CALLS, 'best'));
      const share = chosen.filter((model) => model === SPECIALISTS[task]).length / chosen.length;
      print(
        `  ${task.padEnd(16)} ${Math.round(100 * share)}% of ${EVALUATION_CALLS} calls ` +
          `for best went to ${SPECIALISTS[task]}`,
      );
      shares.push(share);
    }
    const share = getMean(shares);
    print(`${Math.round(100 * share)}% went to the better model for their task (target: ${100 * TARGET_SHARE}%)`);
    return share >= TARGET_SHARE ? 0 : 1;
  } finally {
    provider.close();
    await fleet.stop();
    fleet.removeFiles();
  }
}

const createCalls = (task: Task, count: number, model: string) =>
  Array.from({ length: count }, (_, i) => ({ model, prompt: PROMPTS[task][i % PROMPTS[task].length] }));

/** @returns the model selected for each call */
async function callAll(gateway: Litellm, calls: ReturnType<typeof createCalls>): Promise<(string | null)[]> {
  const chosen: (string | null)[] = [];
  await forEachConcurrently([...calls].reverse(), CONCURRENCY, async ({ model, prompt }) => {
    // Fallbacks would hide a wrong first choice.
    const body = { model, messages: [{ role: 'user', content: prompt }], disable_fallbacks: true };
    chosen.push((await callLitellm(gateway, '/v1/chat/completions', body)).model);
  });
  return chosen;
}
