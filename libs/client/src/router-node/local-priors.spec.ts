import {
  addStatistics,
  indexPriors,
  noOwnStatistics,
  type Prior,
  priorOf,
  priorOptionsSchema,
  type PriorsPack,
  rank,
  rankRequestSchema,
  statisticsOf,
} from '@secagg/priors';
import { type RouteRequest, routeRequestSchema, RoutingPipeline } from '@secagg/routing';
import { LocalPriors } from './local-priors';

const nowMs = Date.UTC(2026, 0, 1);

function createPrior(model: string, quality: number, failures: number): Prior {
  const good = addStatistics(noOwnStatistics, statisticsOf({ success: true, latency_s: 1, quality }), 1000);
  const statistics = addStatistics(good, statisticsOf({ success: false, latency_s: 1 }), failures);
  const evidence = { rounds: [], own: [{ timeMs: nowMs, statistics }], nowMs, isListed: true };
  return priorOf(`${model}:code`, evidence, priorOptionsSchema.parse(undefined));
}

async function createLocal(pack: Partial<PriorsPack>): Promise<LocalPriors> {
  const local = new LocalPriors({ priors: () => Promise.resolve({ pack: pack as PriorsPack, etag: '1' }) });
  await local.refresh();
  return local;
}

const priors = [createPrior('good', 0.9, 3), createPrior('poor', 0.2, 1)];
const request = { task: 'code', candidates: ['poor', 'good'] };
const price = (usd: number) => ({ input_usd_per_token: usd, output_usd_per_token: usd });

it.each<[string, Partial<RouteRequest>, string]>([
  ['quality', {}, 'good'],
  ['prices', { prices: { good: price(0.001), poor: price(0) } }, 'poor'],
  ['the default model', { task: 'other', default_model: 'GOOD' }, 'good'],
])('considers %s as the node does', async (_, fields, best) => {
  const { ranking } = new RoutingPipeline({ hash: (text) => text }).route(
    routeRequestSchema.parse({ ...request, ...fields }),
    { priors: indexPriors(priors), nowMs, random: Math.random },
  );
  expect((await createLocal({ priors })).rank({ ...request, ...fields })).toEqual({ ranking, best });
});

it.each([{ weights: {} }, { worth: { success_usd: 1 } }])('retains the meaning of %j', async (fields) => {
  const custom = { ...request, ...fields, taken: 'good' };
  const expected = rank(indexPriors(priors), rankRequestSchema.parse(custom), Math.random);
  expect(expected).toMatchObject({ best: 'poor', agrees: false });
  expect((await createLocal({ priors })).rank(custom)).toMatchObject(expected);
});

it.each([
  ['verify', 'good'],
  ['follow', 'poor'],
] as const)("applies the node's fleet advice %s", async (advice, best) => {
  const forged = [createPrior('good', 0.1, 0), createPrior('poor', 1, 0)];
  const misled = forged.map((prior, i) => ({ ...prior, own: { ...priors[i], scores: 1000 } }));
  expect((await createLocal({ priors: misled, fleet_advice: advice })).rank(request).best).toBe(best);
});
