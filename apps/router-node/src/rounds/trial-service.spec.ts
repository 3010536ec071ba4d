import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { createTasks } from '@secagg/fixtures/tasks';
import { createAliases } from '@secagg/gateway-formats/aliases';
import { computePublishedPriors } from '@secagg/priors/internal/trial/published-priors';
import { type Node } from '../node';
import { RankingIds } from '../store/observations/sample/ranking-ids';
import { TrialService } from './trial-service';

jest.mock('../secrets/secret-random', () => ({
  ...jest.requireActual('../secrets/secret-random'),
  drawUniform: () => 0.25,
}));

it('admits a request only if the feature serves the drawn model', async () => {
  const secretKey = new Uint8Array(32);
  const aliases = createAliases({ models: { '*': 'shared' }, tasks: {} });
  const node = {
    config: { scoredShare: 1 },
    aliases,
    tasks: createTasks(),
    context: { identity: { secretKey } },
  } as Node;
  const trial = new TrialService(node, {
    addEligible: async () => undefined,
    publishedPriors: async (options) => computePublishedPriors([], options),
  });
  trial.refresh();
  await yieldToEventLoop();
  const candidates = ['a', 'b'];
  const { draw, createRankingId } = trial.draw({ task: 't', candidates, can_score: true, exploration: 'mean' });
  const coins = candidates.map((model) => new RankingIds(secretKey).read(createRankingId(model), 'shared')?.coin);
  expect(draw.trialModel).toBe('a');
  expect(coins).toEqual([2 ** 30, undefined]);
});
