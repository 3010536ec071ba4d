/**
 * Runs the loop of ranking, calling, reporting and scoring on two nodes, through the real routes. Both nodes have the
 * same coins and the same published round, and their histories differ in the outcome of one request. Each node uses its
 * own task, so that a round without noise reveals both vectors.
 */
import { RoutingService } from '@secagg/node-routing/ranking/routing-service';
import { auditTranscript } from '@secagg/protocol';
import { type RouteRequest } from '@secagg/routing';
import { uniform } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { type RewardObservation, type RoundConfig, transcriptMessage } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import * as undici from 'undici';
import { TrialService } from '../../../src/rounds/trial-service';
import { CoordinatorDouble } from '../../support/coordinator-double';
import { NodeFleet } from '../../support/fleet';
import { TestNode } from '../../support/test-node';
import { fixPauseBetweenPriors } from '../../support/prior-pause';

let mockRandom: () => number = Math.random;
jest.mock('../../../src/secrets/secret-random', () => ({
  ...jest.requireActual('../../../src/secrets/secret-random'),
  drawUniform: () => mockRandom(),
}));
let mockRecommended: string | undefined;
jest.mock('@secagg/node-comparison/main', () => ({
  startComparison: () => ({ routes: [], findRecommended: () => mockRecommended }),
}));
jest.setTimeout(600_000);

const LATER_REQUESTS = 60;
/** With this share, coins below 0.4 are in the trial. */
const SCORED_SHARE = 0.8;
const [TRIAL_COIN, PRIVATE_COIN] = [0.1, 0.6];

type Preset = 'recommended-exact' | 'basic';
type Outcome = Pick<RewardObservation, 'success' | 'quality' | 'cost_usd'>;
interface Scenario {
  readonly name: string;
  readonly coin: number;
  /** The outcome of the changed request at each node. */
  readonly outcomes: readonly Outcome[];
  /** The number of failures before the changed request. The fifth opens the breaker. */
  readonly failures?: number;
  /** The models' prices in USD per million tokens. The second model is then the default. */
  readonly prices?: readonly number[];
  /** Whether the changed request's verdict makes the first node recommend the first model. */
  readonly isRecommending?: boolean;
}
const SCORES = [0, 1].map((quality) => ({ success: true, quality }));
const SCENARIOS: Scenario[] = [
  { name: 'private-score', coin: PRIVATE_COIN, outcomes: SCORES },
  { name: 'trial-score', coin: TRIAL_COIN, outcomes: SCORES },
  { name: 'trial-failure', coin: TRIAL_COIN, outcomes: [{ success: true }, { success: false }], failures: 4 },
  {
    name: 'private-verdict',
    coin: PRIVATE_COIN,
    outcomes: [{ success: true }, { success: true }],
    // The trial could not draw the fifth model if the recommended model were the default.
    prices: [0.95, 1, 2.5, 2.5, 2.8, 20],
    isRecommending: true,
  },
  // The large bill uses up the credit of one node's spending ceiling.
  {
    name: 'private-bill',
    coin: PRIVATE_COIN,
    outcomes: [0.0001, 50].map((usd) => ({ success: true, cost_usd: usd })),
    prices: [0.5, 1, 2.5, 2.5, 3, 20],
  },
];
const CONTROL: Scenario = { name: 'control', coin: PRIVATE_COIN, outcomes: SCORES };
const ALL = [...SCENARIOS, CONTROL];

const listModels = ({ name }: Scenario): string[] => [0, 1, 2, 3, 4, 5].map((i) => `${name}-${i}`);
const getTask = ({ name }: Scenario, side: number): string => `${name}-side-${side}`;
const listKeys = (scenario: Scenario, side: number): string[] =>
  listModels(scenario).map((model) => `${model}:${getTask(scenario, side)}`);

let isRecommended: boolean;
let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
const nodes: TestNode[] = [];
/** The number of later requests for which the two nodes chose different models. */
const diverted = new Map<Scenario, number>();
const appliedRules = new Set<string | undefined>();
let config: RoundConfig;
let sums: ArrayLike<number>;

async function post(side: number, path: string, body: object): Promise<void> {
  const init = { method: 'POST' as const, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  const response = await undici.request(`http://127.0.0.1:${nodes[side].port}${path}`, init);
  expect(await response.body.json()).toMatchObject({ accepted: 1 });
}

/** Reports one attempt as an observation or as a LiteLLM payload. */
function report(side: number, row: RewardObservation, asPayload: boolean): Promise<void> {
  if (!asPayload) return post(side, '/v1/observations', row);
  // A period lasts a millisecond here, so a report would expire unless its end is still ahead on arrival.
  const endTime = Math.floor(Date.now() / 1000) + (isRecommended ? 120 : 1);
  return post(side, '/v1/ingest/litellm', {
    ...{ id: row.id, model_group: row.model, request_tags: [`task:${row.task}`] },
    ...{ startTime: endTime - (row.latency_s ?? 0), endTime, secagg: { ranking_id: row.ranking_id } },
    ...(row.success ? { status: 'success' } : { status: 'failure', error_information: { error_code: 500 } }),
  });
}

interface Request {
  readonly seed: number;
  readonly coin?: number;
  readonly candidates: string[];
  readonly conversation?: { readonly session: string; readonly first_turn: boolean };
  /** Returns the outcome of calling a model. */
  call(model: string): Outcome;
}

function describePrices(scenario: Scenario): Pick<RouteRequest, 'default_model' | 'prices'> {
  const models = listModels(scenario);
  const toPrice = (usd: number) => ({ input_usd_per_token: usd / 1e6, output_usd_per_token: usd / 1e6 });
  const prices = scenario.prices?.map((usd, i) => [models[i], toPrice(usd)] as const);
  return prices ? { default_model: models[1], prices: Object.fromEntries(prices) } : {};
}

/** Acts as a gateway, with fallbacks and scores. @returns the first model that it called */
async function serve(scenario: Scenario, side: number, { seed, coin, call, ...fields }: Request): Promise<string> {
  const task = getTask(scenario, side);
  const [first, random] = [coin === undefined ? [] : [coin], uniform(seed)];
  mockRandom = () => first.pop() ?? random();
  mockRecommended = scenario.isRecommending && side === 0 ? listModels(scenario)[0] : undefined;
  const preferred = scenario.failures ? { default_model: listModels(scenario)[0] } : {};
  const ranking = await nodes[side].client.rank({
    task,
    can_score: true,
    ...preferred,
    ...describePrices(scenario),
    // Without prices, the ceiling cannot overrule the recommendation.
    ...(scenario.isRecommending && seed % 2 === 1 && { prices: undefined }),
    ...fields,
  });
  if (mockRecommended) appliedRules.add(ranking.explanation?.rule);
  for (const model of [ranking.best, ...(ranking.fallbacks ?? [])]) {
    const { quality, ...outcome } = call(model);
    const id = `${task}-${seed}-${model}`;
    // The latency identifies the request, so that two requests cannot swap models unnoticed.
    const row = { id, model, task, ...outcome, latency_s: Math.max(0, seed) / 4, ranking_id: ranking.ranking_id };
    await report(side, row, seed > 0 && seed % 2 === 0);
    if (quality !== undefined && ranking.score_requested) await post(side, '/v1/scores', { id, quality });
    if (outcome.success) break;
  }
  return ranking.best;
}

async function sendChangedRequest(scenario: Scenario, side: number): Promise<void> {
  const { coin, outcomes, failures = 0 } = scenario;
  const candidates = listModels(scenario).slice(0, 1);
  for (let seed = -failures; seed < 0; seed++)
    await serve(scenario, side, { seed, coin: PRIVATE_COIN, candidates, call: () => ({ success: false }) });
  await serve(scenario, side, { seed: 0, coin, candidates, call: () => outcomes[side] });
}

async function sendLaterRequests(scenario: Scenario): Promise<void> {
  const candidates = listModels(scenario);
  let count = 0;
  for (let seed = 1; seed <= LATER_REQUESTS; seed++) {
    // Some requests share a session, and some fail with every second model.
    const conversation =
      seed % 3 === 0 ? { session: `${scenario.name}-${seed % 4}`, first_turn: seed % 9 > 0 } : undefined;
    const call = (model: string): Outcome =>
      seed % 10 === 0 && candidates.indexOf(model) % 2 === 0 ? { success: false } : { success: true, quality: 0.5 };
    const request = { seed, candidates, conversation, call };
    if ((await serve(scenario, 0, request)) !== (await serve(scenario, 1, request))) count += 1;
  }
  diverted.set(scenario, count);
}

/** Steers the trial by each node's private priors. They are frozen, so that the result does not depend on timing. */
async function runControl(): Promise<void> {
  const frozen = new Map<unknown, unknown>();
  const original = Reflect.get(RoutingService.prototype, 'route');
  const route = jest.spyOn(RoutingService.prototype, 'route');
  // The feature interface offers no way to do this, so the test writes to the core's private field.
  route.mockImplementation(function (this: RoutingService, request) {
    if (!frozen.has(this)) frozen.set(this, this['priors'].ready.index);
    const trial = this['node'].trial as TrialService;
    const published = trial['published'];
    Object.assign(trial, { published: { byKey: frozen.get(this) } });
    return original.call(this, request).finally(() => Object.assign(trial, { published }));
  });
  await sendLaterRequests(CONTROL);
  route.mockRestore();
}

async function publishRound(): Promise<void> {
  // With quotas, a node allows time for the places of every pair, however few requests it has.
  const plan = { durationMs: 2 * HELD_ROUND_MS };
  const key = await coordinator.publishRound(nodes, plan);
  ({ config } = coordinator.round(key).verified);
  const audited = auditTranscript(fleet.view.authorityKey, transcriptMessage.decode(coordinator.local.publish(key)));
  if (!('sums' in audited)) throw new Error('the round has no sums');
  sums = audited.sums[0].values;
}

async function runScenarios(preset: Preset): Promise<void> {
  isRecommended = preset === 'recommended-exact';
  fleet = new NodeFleet({
    preset,
    routers: 2,
    committee: { size: 1, threshold: 1 },
    pairs: {
      models: ALL.flatMap(listModels),
      tasks: ALL.flatMap((scenario) => [0, 1].map((side) => getTask(scenario, side))),
      // This exceeds every history. With so many pairs, the default makes the send slot much longer.
      maxRequests: 2 * LATER_REQUESTS,
    },
  });
  coordinator = new CoordinatorDouble(fleet);
  const pauses = fixPauseBetweenPriors();
  const draw = jest.spyOn(TrialService.prototype, 'draw');
  const settings = {
    SECAGG_SCORED_SHARE: String(SCORED_SHARE),
    SECAGG_MAX_COST_RATIO: '2',
    SECAGG_LOG_LEVEL: 'warn',
  };
  await coordinator.listen();
  for (const { id } of fleet.routers)
    nodes.push(await TestNode.start(fleet.environment(id, coordinator.port, settings)));
  coordinator.startEpoch();

  const seedRow = { success: true, latency_s: 1, quality: 0.5 };
  for (const [side, { client }] of nodes.entries())
    await client.postObservations(
      ALL.flatMap((scenario) =>
        listModels(scenario).map((model) => ({ ...seedRow, model, task: getTask(scenario, side) })),
      ),
    );
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  await publishRound();
  for (const { client } of nodes)
    await eventually('the published priors', async () => {
      await client.rank({ task: 'other', candidates: ['other'], taken: 'other' });
      return Boolean((draw.mock.contexts.at(-1) as TrialService)['published']?.byKey.size);
    });
  draw.mockRestore();

  for (const [side, { client }] of nodes.entries()) {
    for (const scenario of ALL) await sendChangedRequest(scenario, side);
    const { quality } = CONTROL.outcomes[side];
    await eventually('the last score in the private priors', async () => {
      const candidates = listModels(CONTROL).slice(0, 2);
      const { ranking } = await client.rank({ task: getTask(CONTROL, side), candidates, taken: candidates[0] });
      const [changed, other] = candidates.map((name) => ranking.find(({ model }) => model === name)?.expected_quality);
      return (quality === 1 ? 1 : -1) * (Number(changed) - Number(other)) > 0.01;
    });
  }
  pauses.mockRestore();
  await runControl();
  for (const scenario of [...SCENARIOS].reverse()) await sendLaterRequests(scenario);
  await publishRound();
}

/** Returns a node's vector without the contribution of the changed request. */
function sumOtherRequests(scenario: Scenario, side: number): number[] {
  const { keys, fields } = config.layout;
  const changed = {
    ...scenario.outcomes[side],
    model: listModels(scenario)[0],
    task: getTask(scenario, side),
    latency_s: 0,
  };
  const own = accumulate(config.layout, scenario.coin === TRIAL_COIN ? [changed] : []).vector;
  return listKeys(scenario, side)
    .flatMap((key) => fields.map((_, field) => keys.indexOf(key) * fields.length + field))
    .map((index) => sums[index] - own[index]);
}

/** The scenarios share this module's state, so call this function only once in a spec. */
export function testClosedLoop(preset: Preset): void {
  beforeAll(() => runScenarios(preset));
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    await coordinator.close();
    fleet.remove();
  });

  describe.each(SCENARIOS)('after a change of one $name', (scenario) => {
    it('routes later requests differently', () => {
      expect(diverted.get(scenario)).toBeGreaterThan(0);
    });

    it("changes no other request's contribution", () => {
      expect(Math.hypot(...sumOtherRequests(scenario, 0))).toBeGreaterThan(2 * config.privacy.clip_norm);
      expect(sumOtherRequests(scenario, 1)).toEqual(sumOtherRequests(scenario, 0));
    });
  });

  it('serves some of the later requests by a recommendation', () => {
    expect(appliedRules).toContain('recommendation');
  });

  describe('if the trial used private priors', () => {
    it('would move the vector by more than the sensitivity', () => {
      const [first, second] = [0, 1].map((side) => sumOtherRequests(CONTROL, side));
      expect(Math.hypot(...first.map((value, i) => value - second[i]))).toBeGreaterThan(config.privacy.clip_norm);
    });
  });
}
