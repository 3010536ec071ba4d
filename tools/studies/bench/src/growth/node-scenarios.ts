/** The scenarios of one node whose input or store grows. No round empties the store. */
import { createRecommendedTerms } from '@secagg/fixtures/recommended';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { ROWS_PER_NODE } from '@secagg/schema/internal/layout/signed-pairs';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { startPolicyServer } from '../ingestion/busy-node';
import { startSignalNode } from '../ingestion/signal-backlog';
import { createSpan, PAIRS } from '../ingestion/workloads';
import { command, route } from './cases';
import {
  createCalls,
  createEvaluations,
  createName,
  createNestedSpans,
  createObservations,
  createSiblingSpans,
  createSignal,
  createText,
  toAttribute,
  toLines,
  wrapSpans,
} from './inputs';
import { type Case, type Fixture, type Growth, list, type Scenario } from './scenario';

const PERIOD_MS = 6 * HOUR_MS;
const FILL_BATCH = 10_000;
const SMALL_BATCH = 100;
/** The cost of a smaller export would be hidden by the command's start-up. */
const BODIES_PER_EXPORT = 10;
const RANKING = { candidates: PAIRS.models, exploration: 'thompson' };
const LISTED_MODELS = list(400, (i) => `model-${i}x`);

async function startNode({ fleet }: Fixture): Promise<void> {
  await startPolicyServer(fleet, 'node', createRecommendedTerms(PAIRS, PERIOD_MS));
  await fleet.startNode('node', { maxRequestsPerRound: ROWS_PER_NODE, evaluationScale: '0..1' });
  await fleet.waitFor('the policy', 'node', 60_000, async () => (await fleet.router('node').status()).periods);
}

/** Reports requests, and returns their ids. */
async function report({ fleet, draw }: Fixture, count: number, createFields = (): object => ({})): Promise<string[]> {
  const rows = createObservations(draw, count).map((row) => ({ ...row, ...createFields() }));
  for (let i = 0; i < count; i += FILL_BATCH)
    await fleet.router('node').postObservations(rows.slice(i, i + FILL_BATCH));
  return rows.map(({ id }) => id as string);
}

const createScores = async (fixture: Fixture, count: number): Promise<object[]> =>
  (await report(fixture, count)).map((id) => ({ id, quality: fixture.draw.below(100) / 100 }));

const allAccepted = ({ size }: Fixture) => ({ accepted: size });
const ONE_ACCEPTED = { accepted: 1, rejected: [{ index: 0, code: 'invalid' }] };

const batch: Scenario = {
  name: 'batch',
  unit: 'rows in a body',
  usualSize: 200,
  sharesFleet: true,
  start: startNode,
  cases: [
    route('node POST /v1/observations', 'linear', allAccepted, { body: (f) => createObservations(f.draw, f.size) }),
    route('node POST /v1/observations', 'linear', ONE_ACCEPTED, {
      variant: 'invalid',
      body: (f) => [...list(f.size, () => ({ model: createName(f.draw) })), ...createObservations(f.draw, 1)],
    }),
    route('node POST /v1/ingest/litellm', 'linear', allAccepted, { body: (f) => createCalls(f.draw, f.size) }),
    route('node POST /v1/exported-calls', 'linear', allAccepted, {
      body: (f) =>
        toLines(
          createObservations(f.draw, f.size).map(({ id, ...observation }) => ({
            id,
            time_ms: Date.now(),
            observation,
          })),
        ),
    }),
    command('send', 'linear', (f) => ({ nodes: [{ accepted: BODIES_PER_EXPORT * f.size }] }), {
      args: async ({ fleet, draw, size }) => {
        const timestamp = new Date().toISOString();
        const rows = createObservations(draw, BODIES_PER_EXPORT * size).map((row) => ({ ...row, timestamp }));
        return [fleet.write('export.jsonl', toLines(rows)), '--node', await fleet.launcher.get('node').url];
      },
    }),
    route('node POST /v1/scores', 'linear', allAccepted, { body: (f) => createScores(f, f.size) }),
    route('node POST /v1/scores', 'linear', ONE_ACCEPTED, {
      variant: 'invalid',
      body: async (f) => [...list(f.size, () => ({ id: createName(f.draw) })), ...(await createScores(f, 1))],
    }),
    route('node POST /v1/traces', 'linear', allAccepted, {
      body: (f) => wrapSpans(list(f.size, () => createSpan(f.draw))),
    }),
    route('node POST /v1/traces', 'linear', (f) => ({ accepted: 1, skipped: { duplicate: f.size / 2 - 1 } }), {
      variant: 'nested',
      body: (f) => wrapSpans(createNestedSpans(f.draw, f.size)),
    }),
    route('node POST /v1/traces', 'linear', allAccepted, {
      variant: 'siblings',
      body: (f) => wrapSpans(createSiblingSpans(f.draw, f.size)),
    }),
    route(
      'node POST /v1/observations',
      'linear',
      { accepted: 1 },
      {
        variant: 'duplicates',
        body: (f) => new Array<object>(f.size).fill(createObservations(f.draw, 1)[0]),
      },
    ),
    route('node POST /v1/observations', 'linear', allAccepted, {
      variant: 'requesters',
      body: (f) => createObservations(f.draw, f.size).map((row, i) => ({ ...row, requester: i % 2 ? 'busy' : row.id })),
    }),
    route('node POST /v1/logs', 'linear', allAccepted, {
      body: async (f) => createEvaluations(f.draw, await report(f, f.size)),
    }),
    route('node POST /v1/observations', 'linear', allAccepted, {
      variant: 'unlisted',
      body: (f) => createObservations(f.draw, f.size).map((row) => ({ ...row, model: createName(f.draw) })),
    }),
  ],
};

const prompt: Scenario = {
  name: 'prompt',
  unit: 'characters in a prompt',
  usualSize: 50_000,
  sharesFleet: true,
  start: startNode,
  cases: [
    route('node POST /v1/rank', 'linear', '"best"', {
      body: (f) => ({ ...RANKING, messages: [{ role: 'user', content: createText(f.draw, f.size) }] }),
    }),
    route('node POST /v1/rank', 'linear', '"best"', {
      variant: 'turns',
      body: (f) => ({
        ...RANKING,
        messages: list(f.size / 500, (i) => ({ role: i % 2 ? 'user' : 'assistant', content: createText(f.draw, 500) })),
      }),
    }),
    route(
      'node POST /v1/ingest/litellm',
      'linear',
      { accepted: 10 },
      {
        body: (f) => createCalls(f.draw, 10, createText(f.draw, f.size)),
      },
    ),
    route(
      'node POST /v1/traces',
      'linear',
      { accepted: 10 },
      {
        body: ({ draw, size }) => {
          const messages = [{ role: 'user', parts: [{ type: 'text', content: createText(draw, size) }] }];
          const input = toAttribute('gen_ai.input.messages', JSON.stringify(messages));
          const spans = list(10, () => createSpan(draw));
          // The prompt replaces the task, so that the node must detect the task.
          return wrapSpans(spans.map((span) => ({ ...span, attributes: [...span.attributes.slice(0, -1), input] })));
        },
      },
    ),
  ],
};

const models: Scenario = {
  name: 'models',
  unit: 'models in a request',
  usualSize: 20,
  sharesFleet: true,
  start: startNode,
  cases: [
    route('node POST /v1/rank', 'linear', '"best"', {
      body: (f) => ({ ...RANKING, task: PAIRS.tasks[0], candidates: list(f.size, () => createName(f.draw)) }),
    }),
    route('node POST /v1/names', 'linear', '"catalogue"', {
      prepare: (f) => report(f, 10, () => ({ model: createName(f.draw) })),
      body: (f) => ({ models: Object.fromEntries(list(f.size, () => [createName(f.draw), PAIRS.models[0]])) }),
    }),
  ],
};

/** @param reports the growth of the requests that read all of the store's names */
const listStoreCases = (reports: Growth): Case[] => [
  route('node GET /v1/status', 'constant', (f) => ({ requests: { received: f.size } })),
  route('node GET /metrics', 'constant', 'router_'),
  route('node GET /v1/status', reports, '"received"', { variant: 'after_report', prepare: (f) => report(f, 1) }),
  route('node GET /v1/names', reports, '"catalogue"'),
  route('node POST /v1/names', reports, '"catalogue"', { body: { models: { old: PAIRS.models[0] } } }),
  route('node GET /v1/own-values', reports, '"models"'),
  route('node GET /v1/priors', reports, '"priors"'),
  route('node GET /v1/choices', reports, '"choices"'),
  route('node POST /v1/rank', 'constant', '"best"', { body: { ...RANKING, task: PAIRS.tasks[0] } }),
  route(
    'node POST /v1/observations',
    'constant',
    { accepted: SMALL_BATCH },
    {
      body: (f) => createObservations(f.draw, SMALL_BATCH),
    },
  ),
  route('node POST /v1/scores', 'constant', { accepted: SMALL_BATCH }, { body: (f) => createScores(f, SMALL_BATCH) }),
];

const store: Scenario = {
  name: 'store',
  unit: 'stored requests',
  usualSize: 5000,
  start: (f) => startNode(f).then(() => report(f, f.size)),
  cases: listStoreCases('constant'),
};

const unlisted: Scenario = {
  name: 'unlisted',
  unit: 'stored names of models',
  usualSize: 1000,
  start: (f) => startNode(f).then(() => report(f, f.size, () => ({ model: createName(f.draw) }))),
  cases: [
    ...listStoreCases('linear'),
    command('names', 'linear', '"catalogue"', { args: async (f) => [await f.fleet.launcher.get('node').url] }),
  ],
};

const rankings: Scenario = {
  name: 'rankings',
  unit: 'earlier rankings',
  usualSize: 200,
  start: async (f) => {
    await startNode(f);
    for (let i = 0; i < f.size; i++) {
      const [caller, session] = list(2, () => createName(f.draw));
      const request = { ...RANKING, task: f.draw.pick(PAIRS.tasks), caller, conversation: { session } };
      await f.fleet.send('node', 'POST', '/v1/rank', JSON.stringify(request));
    }
  },
  cases: [
    route('node GET /v1/rank/usage?period=day', 'constant', (f) => ({ requests: f.size })),
    route('node GET /v1/rank/decisions?limit=5', 'constant', (f) => ({ decisions: [{ id: f.size }] })),
    route('node POST /v1/rank', 'constant', '"best"', { body: { ...RANKING, task: PAIRS.tasks[0] } }),
  ],
};

const startSender = ({ fleet }: Fixture): Promise<unknown> =>
  startSignalNode(fleet, 'node', { models: LISTED_MODELS, tasks: [GENERAL_TASK] }, PERIOD_MS);

const signal: Scenario = {
  name: 'signal',
  unit: 'pairs in a signal',
  usualSize: LISTED_MODELS.length / 10,
  sharesFleet: true,
  start: startSender,
  cases: [route('node PUT /v1/signal', 'linear', '', { body: (f) => createSignal(f, LISTED_MODELS.slice(0, f.size)) })],
};

const waiting: Scenario = {
  name: 'waiting',
  unit: 'unlisted pairs of earlier signals',
  usualSize: 500,
  start: async (f) => {
    await startSender(f);
    for (let sent = 0; sent < f.size; sent += 500)
      await f.fleet.router('node').submitSignal(
        createSignal(
          f,
          list(500, () => createName(f.draw)),
        ),
      );
  },
  cases: [
    route('node PUT /v1/signal', 'constant', '', { body: (f) => createSignal(f, LISTED_MODELS.slice(0, 8)) }),
    route('node GET /v1/status', 'constant', '"unlisted"'),
  ],
};

const vector: Scenario = {
  name: 'vector',
  unit: 'elements',
  usualSize: 10_000,
  start: async ({ fleet, size }) => {
    const candidates = [fleet.certify('member', ['committee']).id];
    for (const id of ['node', 'peer']) fleet.enrolNode(id, ['router']);
    const terms = { privacy_units: ['router' as const], min_participants_per_group: 2 };
    fleet.writePolicy(terms, { committee: { candidates, size: 1, threshold: 1 } });
    const plan = { vector: { length: size, l2Bound: 1 }, minParticipantsPerGroup: 2, privacy: { rho: 0.1 } };
    await fleet.startCoordinator({ clusters: [{ cluster: fleet.cluster, ...plan }] });
    await fleet.startNode('node', { privacyUnit: 'router' });
  },
  cases: [
    route(
      'node PUT /v1/vector',
      'linear',
      { l2_bound: 1, clipped: false },
      {
        body: (f) => list(f.size, () => (f.draw.below(1e6) - 5e5) / 1e9),
      },
    ),
  ],
};

export const nodeScenarios: Scenario[] = [batch, prompt, models, store, unlisted, rankings, signal, waiting, vector];
