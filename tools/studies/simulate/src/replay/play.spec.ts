import { uniform } from '@secagg/sandbox/random';
import { always, federated, local, oracle, pooled } from './policies';
import {
  bestOverall,
  halfTime,
  lateRouters,
  createTrial,
  runPolicy,
  type PlayOptions,
  type Policy,
  type Request,
} from './play';
import { parseOutcomes } from '../../test/support/parse-outcomes';

const header = 'prompt,task,model,score,input_tokens,output_tokens,cost_usd';

/**
 * Generates outcomes for two models. `good` always succeeds on odd tasks and `other` on even tasks. Each succeeds
 * occasionally on the remaining tasks.
 */
function known(tasks: number, prompts = 10, elsewhere = 0.2): string {
  const next = uniform(7);
  const rows = Array.from({ length: tasks * prompts }, (_, i) => {
    const task = i % tasks;
    return ['good', 'other'].map((model, m) => {
      const score = task % 2 === 1 - m ? 1 : Number(next() < elsewhere);
      return `p${i},t${task},${model},${score},10,10,${m === 0 ? 0.002 : 0.001}`;
    });
  });
  return [header, ...rows.flat()].join('\n');
}

const options: PlayOptions = { routers: 10, rounds: 4, requests: 10, successWorthUsd: 1000 };
const world = (text: string, others: Partial<PlayOptions> = {}, seed = 1) =>
  createTrial(parseOutcomes(text), { ...options, ...others }, seed);

describe('the oracle policy', () => {
  it('has zero regret in every timeline', () => {
    const trial = world(known(6));
    for (const timeline of ['steady', 'newModel'] as const) {
      const { all, late, secondHalf } = runPolicy(trial, oracle(trial), timeline);
      expect([all.regret, late.regret, secondHalf.regret]).toEqual([0, 0, 0]);
    }
    expect(runPolicy(trial, oracle(trial)).all.success).toBe(1);
  });

  it('selects the cheaper model if a success is worth little', () => {
    const text = [header, 'p,t,dear,1,1,1,0.2', 'p,t,cheap,0.5,1,1,0.1'].join('\n');
    const chosen = (successWorthUsd: number) =>
      runPolicy(world(text, { successWorthUsd }), oracle(world(text, { successWorthUsd }))).all.costUsd;
    expect(chosen(0.3)).toBeCloseTo(0.2, 12);
    expect(chosen(0.1)).toBeCloseTo(0.1, 12);
  });
});

it('computes the exact regret of a fixed model', () => {
  const trial = world(known(2, 10, 0));
  const { all } = runPolicy(trial, always(0));
  // Each request for task 0 adds a regret of 1, because only the other model succeeds there.
  const [at, requests] = trial.requests
    .flat(2)
    .reduce(
      ([bad, total], request) => (request ? [bad + Number(request.task === 0), total + 1] : [bad, total]),
      [0, 0],
    );
  expect(all.regret).toBeCloseTo(at / requests, 4);
  expect(all.success).toBeCloseTo(1 - at / requests, 12);
});

it('sends requests to late routers only in the second half', () => {
  const trial = world(known(2));
  const asked = new Map<number, number[]>();
  let round = 0;
  const policy: Policy = {
    choose: (router) => {
      asked.set(router, [...(asked.get(router) ?? []), round]);
      return 0;
    },
    roundOver: (seen) => {
      expect(seen.filter((requests) => requests === undefined)).toHaveLength(
        round < halfTime(options) ? lateRouters(options) : 0,
      );
      round++;
    },
  };
  runPolicy(trial, policy);
  expect(new Set(asked.get(0))).toEqual(new Set([0, 1, 2, 3]));
  expect(new Set(asked.get(9))).toEqual(new Set([2, 3]));
});

it('withholds the new model until the second half', () => {
  const text = known(3);
  const trial = world(text);
  const newcomer = bestOverall(trial);
  const there: (readonly number[])[] = [];
  const policy: Policy = { choose: (_router, _request, models) => (there.push(models), models[0]) };
  runPolicy(trial, policy, 'newModel');
  const early = there.slice(0, 2 * 9 * 10);
  expect(early.every((models) => !models.includes(newcomer))).toBe(true);
  expect(there.slice(2 * 9 * 10).every((models) => models.length === 2)).toBe(true);
  // There is no regret while only one model is available.
  expect(runPolicy(trial, always(1 - newcomer), 'newModel').all.regret).toBeLessThan(
    runPolicy(trial, always(1 - newcomer), 'newModel').secondHalf.regret,
  );
});

it('generates the same requests for a seed regardless of policy', () => {
  const text = known(6);
  expect(createTrial(parseOutcomes(text), options, 5).requests).toEqual(
    createTrial(parseOutcomes(text), options, 5).requests,
  );
  expect(createTrial(parseOutcomes(text), options, 5).requests).not.toEqual(
    createTrial(parseOutcomes(text), options, 6).requests,
  );
  const trial = world(text);
  const recorded = (choice: number): Request[] => {
    const requests: Request[] = [];
    runPolicy(trial, { choose: (_router, request) => (requests.push(request), choice) });
    return requests;
  };
  expect(recorded(0)).toEqual(recorded(1));
});

describe('Thompson sampling', () => {
  // With many tasks and few requests, a router's own data is barely sufficient.
  const sparse = world(known(12, 10, 0.6), { requests: 12 });

  it('ranks local data between pooled data and a fixed model', () => {
    const [alone, together] = [runPolicy(sparse, local(sparse)), runPolicy(sparse, pooled(sparse))];
    expect(together.all.regret).toBeLessThan(alone.all.regret);
    expect(together.late.regret).toBeLessThan(alone.late.regret);
    for (const model of [0, 1]) expect(alone.all.regret).toBeLessThan(runPolicy(sparse, always(model)).all.regret);
  });

  it('approaches pooled data if the noise is negligible', () => {
    const together = runPolicy(sparse, pooled(sparse)).all.regret;
    const alone = runPolicy(sparse, local(sparse)).all.regret;
    const rounds = federated(sparse, 900, 'seed');
    const { regret } = runPolicy(sparse, rounds).all;
    expect(rounds.countNoise()).toBeLessThan(2);
    expect(regret).toBeLessThan((together + alone) / 2);
  });

  it('performs similarly with sampled noise and the real protocol', () => {
    const [played, drawn] = [false, true].map((drawNoise) => federated(sparse, 20, 'seed', drawNoise));
    const [a, b] = [played, drawn].map((policy) => runPolicy(sparse, policy).all.regret);
    expect(drawn.countNoise()).toBeCloseTo(played.countNoise(), 9);
    expect(Math.abs(a - b)).toBeLessThan(0.05);
  });

  it('produces reproducible federated results from a seed', () => {
    const short = world(known(4, 10, 0.6), { requests: 12, rounds: 2 });
    const regret = (seed: string) => runPolicy(short, federated(short, 20, seed)).all.regret;
    expect(regret('a')).toBe(regret('a'));
    expect(regret('a')).not.toBe(regret('b'));
  });
});
