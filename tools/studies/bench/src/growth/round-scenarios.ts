/** The scenarios with published rounds: both pages' queries, and the commands that read a round or a store. */
import { rmSync } from 'node:fs';
import { fleetDocumentsMessage } from '@secagg/schema/internal/messages/fleet';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { startWithHistory } from '../history-fleet';
import { startOwnersFleet } from '../owners/fleet';
import { measureRounds } from '../owners/rounds';
import { command, oncePerFleet, route } from './cases';
import { type Case, type Fixture, type Growth, type Scenario } from './scenario';

const CLUSTER = 'coordinator GET /v1/clusters/{cluster}';
const PAIR = 'model-0:general';
/** The fleet of a history has twelve tasks. */
const TASKS = 12;

/** The arguments with which a command reads the fixture's coordinator. */
async function getTarget({ fleet }: Fixture, ...others: string[]): Promise<string[]> {
  const files = ['--authority', fleet.at('authority.pub'), '--token-file', fleet.write('token', fleet.token, 0o600)];
  return [await fleet.coordinator.url, '--cluster', fleet.cluster, ...files, ...others];
}

const getNodeUrl = async ({ fleet }: Fixture): Promise<string[]> => [await fleet.launcher.get('node').url];

async function startHistory({ fleet }: Fixture, rounds: number, models?: number): Promise<void> {
  await startWithHistory(fleet, rounds, { models, token: fleet.token });
}

/** @param onePair the growth of the coordinator's history of one pair */
const listPageCases = (growth: Growth, onePair: Growth): Case[] => [
  route('coordinator GET /v1/overview', growth, (f) => f.fleet.cluster),
  route(`${CLUSTER}/rounds?limit=50`, growth, '"published"'),
  route(`${CLUSTER}/signal`, growth, PAIR),
  route(`${CLUSTER}/signal?rounds=100`, growth, '"pooled"', { variant: 'pooled' }),
  // The chart of a pair covers every retained round.
  route(`${CLUSTER}/signal/history?pair=${PAIR}`, onePair, PAIR),
  route(`${CLUSTER}/trends?measure=success_rate`, growth, 'model-0'),
  route(`${CLUSTER}/regressions`, growth, { regressions: [], baseline: { complete: true } }),
  route(`${CLUSTER}/budget`, growth, '"spent'),
  route('coordinator GET /metrics', growth, 'federated_reward_batches_total'),
  route('node GET /v1/status', growth, '"signal_round"'),
  route('node GET /v1/signal', growth, PAIR),
  route('node GET /v1/signal?rounds=100', growth, '"pooled"', { variant: 'pooled' }),
  route(`node GET /v1/signal/history?pair=${PAIR}`, 'constant', PAIR),
  route('node GET /v1/history?model=model-0&task=general', 'constant', '"rounds"'),
  route('node GET /v1/own-values', growth, 'model-0'),
  route('node GET /v1/own-values/success?rounds=100', growth, '"models"'),
  route('node GET /v1/own-values/comparison?model=model-0&rounds=100', growth, 'model-0'),
  route('node GET /v1/priors', growth, 'model-0'),
  route('node GET /v1/regressions', growth, { regressions: [], baseline: { complete: true } }),
  route('node GET /v1/budget/history?limit=20', 'constant', '"entries"'),
  route('node GET /metrics', growth, 'model-0'),
];

const backUp = command('backup', 'linear', 'backup.db', {
  prepare: async ({ fleet }) => rmSync(fleet.at('backup.db'), { force: true }),
  args: ({ fleet }) => [fleet.dataDir('coordinator'), 'backup.db'],
});

const history: Scenario = {
  name: 'history',
  unit: 'rounds',
  usualSize: 146,
  start: (f) => startHistory(f, f.size, 1),
  cases: [
    ...listPageCases('constant', 'linear'),
    command('budget show', 'constant', '"spent', { args: getNodeUrl }),
    command('budget history', 'constant', '"entries"', { args: getNodeUrl }),
    backUp,
    command('restore', 'linear', 'restored', {
      prepare: async (f) => {
        rmSync(f.fleet.at('restored'), { recursive: true, force: true });
        await backUp.measure(f);
      },
      args: ['backup.db', 'restored'],
    }),
  ],
};

const pairs: Scenario = {
  name: 'pairs',
  unit: 'pairs in 28 rounds',
  usualSize: 2 * TASKS,
  start: (f) => startHistory(f, 28, f.size / TASKS),
  cases: [
    ...listPageCases('linear', 'constant'),
    route(`${CLUSTER}/rounds/{round}/details`, 'linear', '"published"'),
    route(`${CLUSTER}/catalogue`, 'linear', PAIR),
    command('round result', 'linear', PAIR, { args: (f) => getTarget(f, '--round', '1') }),
    command('audit', 'linear', { verified: true, outcome: 'opened' }, { args: (f) => getTarget(f, '--round', '1') }),
    command('priors export', 'linear', 'model-0', { args: getNodeUrl }),
    command('status', 'linear', '"signal_round"', { args: getNodeUrl }),
  ],
};

/** The first round warms up the services. `measureRounds` checks each sum. */
const runRounds = oncePerFleet(async ({ fleet }) => {
  const createdAtMs = Date.now();
  await startOwnersFleet(fleet, { pairs: 4, committee: { size: 3, threshold: 2 } });
  await measureRounds(fleet, 1, createdAtMs);
  return measureRounds(fleet, 1, createdAtMs);
});

const ROUND = '/v1/clusters/{cluster}/rounds/{round}';
const ROUND_ROUTES = [
  'POST /v1/clusters/{cluster}/rounds',
  'GET /v1/clusters/{cluster}/rounds/open',
  'GET /v1/committee/work',
  ...['contributions', 'reports', 'votes', 'answers', 'outcomes'].map((name) => `POST ${ROUND}/${name}`),
  ...['arrivals', 'views', 'outcome', 'transcript'].map((name) => `GET ${ROUND}/${name}`),
];

const roundCost = (party: 'coordinator' | 'member'): Case => ({
  name: `round_${party}`,
  growth: 'linear',
  covers: ROUND_ROUTES.map((operation) => `coordinator ${operation}`),
  runsOnce: true,
  measure: async (f) => 1000 * (await runRounds(f))[`${party}_cpu_s`],
});

/** The fleet's nodes are only committee members, so this starts its first router as a node. */
const startRouter = oncePerFleet(async ({ fleet }) => {
  fleet.launcher.processes.set('node', await fleet.startNode(fleet.routers[0].id));
});

const lastRouter = ({ size }: Fixture): string => `router-${size - 1}`;

const routers: Scenario = {
  name: 'routers',
  unit: 'routers in a round',
  usualSize: 50,
  simulatesRouters: true,
  start: runRounds,
  cases: [
    roundCost('coordinator'),
    roundCost('member'),
    route('coordinator GET /v1/overview', 'linear', (f) => f.fleet.cluster),
    route('coordinator GET /metrics', 'linear', 'federated_reward_batches_total'),
    route(`${CLUSTER}/routers`, 'linear', lastRouter),
    route(`${CLUSTER}/rounds?limit=50`, 'constant', '"published"'),
    route(`${CLUSTER}/rounds/{round}/details`, 'linear', '"published"'),
    route(`${CLUSTER}/rounds/{round}/progress`, 'linear', '"published"'),
    route(`${CLUSTER}/rounds/{round}/inclusion?router=router-0`, 'constant', 'router-0'),
    route(`${CLUSTER}/rounds/{round}/outcome`, 'constant', 'sums'),
    route(`${CLUSTER}/rounds/{round}`, 'constant', 'published'),
    route(`${CLUSTER}/rounds/latest`, 'constant', (f) => ({ contributions: f.size })),
    route(`${CLUSTER}/rounds/{round}/decision`, 'constant', 'ready'),
    route(`${CLUSTER}/budget`, 'linear', '"spent'),
    route(`${CLUSTER}/signal`, 'constant', (f) => ({ signal: { participant_count: f.size } })),
    command('audit', 'linear', { verified: true, outcome: 'opened' }, { args: getTarget }),
    command('round result', 'linear', (f) => ({ signal: { participant_count: f.size } }), { args: getTarget }),
    command('decision', 'linear', (f) => ({ verified: true, contributions: f.size }), {
      args: (f) => getTarget(f, '--round', '1'),
    }),
    ...['coordinator', 'node'].map((service) =>
      route(`${service} PUT /v1/freshness`, 'constant', '', {
        prepare: startRouter,
        body: ({ fleet }) => freshnessProofMessage.encode(fleet.statement()),
      }),
    ),
    route('node GET /v1/status', 'constant', 'router-0', { prepare: startRouter }),
    ...['node', 'coordinator'].map((service) =>
      route(`${service} PUT /v1/fleet`, 'linear', '', {
        prepare: startRouter,
        body: ({ fleet }) => fleetDocumentsMessage.encode(fleet.signDocuments(fleet.view.policy)),
      }),
    ),
  ],
};

export const roundScenarios: Scenario[] = [history, pairs, routers];
