/** The commands that a node's status advises. Usually, only the node that has the conditions runs. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { readJson } from '../../apps/cli/src/base/files';
import { Fleet } from '../support/fleet';
import { type Environment } from '../support/services';
import { listDue, type Scenario } from './advice-case';

const NODE = 'router-0';
const OTHERS = ['router-1', 'router-2', 'router-3', 'router-4', 'router-5'];
const HOOK_FILE = 'secagg_router.py';
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** Starts the node on the port in its configuration file, where the commands of its owner look for it. */
async function restartNode(fleet: Fleet, settings: Environment = {}): Promise<void> {
  if (fleet.nodes.has(NODE)) await fleet.stopNode(NODE);
  const file = fleet.at(NODE, 'router-node.json');
  const port = await freePort();
  writeFileSync(file, JSON.stringify({ ...(readJson(file) as object), port }));
  await fleet.startNode(NODE, { ...settings, SECAGG_PORT: String(port) });
  await eventually('the catalogue', async () => Boolean((await fleet.status(NODE)).names?.catalogue));
}

async function applySuggestedAlias(fleet: Fleet): Promise<void> {
  const problem = (await listDue(fleet, NODE)).find(({ reason }) => reason === 'names_unlisted');
  writeFileSync(fleet.at('aliases.json'), /\{.*\}/.exec(problem?.action ?? '')?.[0] ?? '');
  await restartNode(fleet, { SECAGG_ALIASES_FILE: fleet.at('aliases.json') });
}

async function sendSpans(fleet: Fleet, attributes: Record<string, string>): Promise<void> {
  const values = { 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'llama-3.3-70b', ...attributes };
  const span = {
    startTimeUnixNano: (Date.now() - 1000) * 1e6,
    endTimeUnixNano: Date.now() * 1e6,
    attributes: Object.entries(values).map(([key, stringValue]) => ({ key, value: { stringValue } })),
  };
  await fleet.fetch(`${fleet.node(NODE).url}/v1/traces`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({
      resourceSpans: [{ scopeSpans: [{ scope: { name: 'own' }, spans: Array<object>(20).fill(span) }] }],
    }),
  });
}

const checkSourceAfter = (reason: string, attributes: Record<string, string>): Scenario['cases'][number] => ({
  reason,
  node: NODE,
  commands: ['check-source'],
  cause: (fleet) => sendSpans(fleet, attributes),
  fillIn: () => ({ COMMAND: process.execPath }),
  addOptions: () => [join(__dirname, 'own-tracer.mjs')],
  needsBuild: true,
  isFix: false,
});

/** Reports a call like the hook in the node's directory, with the version that it states. */
async function reportThroughHook(fleet: Fleet): Promise<void> {
  const version = /^HOOK_VERSION = "(.+)"/m.exec(readFileSync(fleet.at(NODE, HOOK_FILE), 'utf8'))?.[1];
  const report = { cache_hit: true, response_cost_failure_debug_info: false, secagg: { hook_version: version } };
  await fleet.fetch(`${fleet.node(NODE).url}/v1/ingest/litellm`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(report),
  });
}

async function discardSignal(fleet: Fleet): Promise<void> {
  await fleet.node(NODE).client.submitSignal({
    schema_version: 1,
    cluster_hash: fleet.cluster,
    participant_count: 1,
    request_bounds: { latency_s: 60 },
    aggregation_round: 1,
    timestamp: new Date().toISOString(),
    reward_signals: { 'unknown:chat': { success_rate: 1, avg_latency: 1, total_samples: 10 } },
  });
  await fleet.stopNode(NODE);
  await fleet.startNode(NODE, { SECAGG_CLUSTER: 'ab'.repeat(32) });
  await eventually('the deletion', async () =>
    (await listDue(fleet, NODE)).some(({ reason }) => reason === 'signal_discarded'),
  );
  await restartNode(fleet);
}

/** Renews the parties, or all documents, for one day, and lets some hours pass after the node has received them. */
async function age(fleet: Fleet, parties: string, hours: number): Promise<void> {
  await fleet.operate(`fleet renew --days 1 ${parties}`);
  await eventually('the new certificate', async () => {
    const { certificate } = await fleet.status(NODE);
    return Date.parse(certificate?.ends ?? '') < Date.now() + 2 * DAY_MS;
  });
  fleet.clock.advanceTo(Date.now() + hours * HOUR_MS);
}

/** Runs a round with the listed model, and then reports only its successor for a period. */
async function retireModel(fleet: Fleet): Promise<void> {
  for (const id of fleet.ids) await fleet.observe(id, 300);
  await fleet.runRound();
  const call = { model: 'successor', task: 'chat', success: true, latency_s: 1 };
  await fleet.node(NODE).client.postObservations(Array.from({ length: 300 }, () => call));
  fleet.clock.advance(60_000);
}

export const NODE_SCENARIOS: readonly Scenario[] = [
  {
    name: 'a member of a fleet',
    createFleet: () => new Fleet([NODE, ...OTHERS]),
    async start(fleet) {
      await fleet.initialise({ options: '--models llama-3.3-70b --input signals' });
      await fleet.startCoordinator();
      await fleet.enrol();
      await restartNode(fleet);
    },
    cases: [
      {
        reason: 'names_unlisted',
        node: NODE,
        commands: ['names'],
        cause: (fleet) =>
          fleet
            .node(NODE)
            .client.postObservations([
              { model: 'groq/llama-3.3-70b-versatile', task: 'general', success: true, latency_s: 1 },
            ]),
        finish: applySuggestedAlias,
        isFix: true,
      },
      checkSourceAfter('spans_all_skipped', { 'gen_ai.operation.name': 'invoke_agent' }),
      checkSourceAfter('untested_tracers', {}),
      checkSourceAfter('spans_look_cancelled', { 'gen_ai.response.finish_reasons': '[]' }),
      {
        reason: 'hook_outdated',
        node: NODE,
        commands: ['litellm init'],
        cause(fleet) {
          writeFileSync(fleet.at(NODE, HOOK_FILE), 'HOOK_VERSION = "0.18.0"');
          return reportThroughHook(fleet);
        },
        async finish(fleet) {
          await reportThroughHook(fleet);
          fleet.clock.advanceTo(Date.now() + HOUR_MS / 4);
        },
        isFix: true,
      },
      {
        reason: 'signal_discarded',
        node: NODE,
        commands: ['names'],
        cause: discardSignal,
        finish: restartNode,
        isFix: false,
      },
      {
        reason: 'not_a_member',
        node: NODE,
        commands: ['fleet policy', 'fleet publish'],
        async cause(fleet) {
          await fleet.operate(`fleet policy --cluster ${fleet.cluster} --members ${OTHERS.join()}`);
          await fleet.operate('fleet publish');
        },
        isFix: true,
      },
      {
        reason: 'terms_weakened',
        node: NODE,
        commands: ['privacy accept'],
        async cause(fleet) {
          await fleet.operate('fleet policy --max-epoch-hours 200');
          await fleet.operate('fleet publish');
          await fleet.node(NODE).client.putFleet(fleet.directory.documents());
        },
        isFix: true,
      },
      {
        reason: 'consent_missing',
        owner: NODE,
        commands: ['privacy accept'],
        async cause(fleet) {
          await fleet.operate('fleet policy --max-epoch-hours 300');
          await fleet.operate('fleet publish');
          await fleet.node(NODE).client.putFleet(fleet.directory.documents());
        },
        isFix: true,
      },
      {
        reason: 'certificate_ends',
        node: NODE,
        commands: ['fleet renew'],
        cause: (fleet) => age(fleet, NODE, 23),
        isFix: true,
      },
      {
        reason: 'certificate_expired',
        node: NODE,
        commands: ['fleet renew'],
        cause: (fleet) => age(fleet, NODE, 25),
        isFix: true,
      },
      {
        reason: 'documents_expired',
        node: NODE,
        commands: ['fleet renew'],
        cause: (fleet) => age(fleet, '', 25),
        isFix: true,
      },
      {
        reason: 'documents_stale',
        node: NODE,
        commands: ['fleet maintain'],
        cause: (fleet) => fleet.clock.advanceTo(Date.now() + 8 * DAY_MS),
        keepsRunning: true,
        isFix: true,
      },
      {
        reason: 'not_on_roster',
        node: 'newcomer',
        commands: ['routers approve'],
        async cause(fleet) {
          await fleet.secagg(...(await fleet.invite('newcomer')), '--json');
          await fleet.startNode('newcomer');
        },
        isFix: true,
      },
    ],
  },
  {
    name: 'a busy member of a fleet without quotas',
    createFleet: () => new Fleet([NODE, ...OTHERS]),
    async start(fleet) {
      await fleet.initialise({ options: '--models busy --quotas off --max-scores-per-pair off' });
      await fleet.startCoordinator();
      await fleet.enrol();
      await restartNode(fleet, { SECAGG_MAX_OBSERVATIONS: '100' });
      // The switch to quotas checks the version of every node.
      await fleet.startNodes();
    },
    cases: [
      {
        reason: 'store_full',
        node: NODE,
        commands: ['fleet policy', 'fleet publish'],
        cause: (fleet) =>
          fleet
            .node(NODE)
            .client.postObservations(
              Array.from({ length: 101 }, () => ({ model: 'busy', task: 'general', success: true, latency_s: 1 })),
            ),
        isFix: true,
      },
    ],
  },
  {
    name: 'a member whose model has been retired',
    createFleet: () => new Fleet(),
    start: (fleet) => fleet.start({ options: '--models m --tasks chat' }),
    cases: [
      {
        reason: 'names_stopped_matching',
        node: NODE,
        commands: ['cluster add-model'],
        cause: retireModel,
        isFix: true,
      },
    ],
  },
];
