/** The commands that `secagg doctor` advises. e2e/gateways/doctor-litellm.full.spec.ts checks a real proxy. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { listen } from '@secagg/test-support/ports';
import { Fleet } from '../support/fleet';
import { type Scenario } from './advice-case';

const NODE = 'router-0';
const OUTDATED_HOOK = '# an earlier version';

let proxyUrl: string;

const locateHook = (fleet: Fleet): string => fleet.at(NODE, 'secagg_router.py');

/** Responds like a LiteLLM proxy that loads the hook from the node's directory for every call. */
async function respondToCall(fleet: Fleet, response: ServerResponse): Promise<void> {
  if (!existsSync(locateHook(fleet))) return void response.writeHead(400).end('Invalid model name');
  const { client, url } = fleet.node(NODE);
  await client.rank({ task: 'chat', candidates: ['m'] });
  if (readFileSync(locateHook(fleet), 'utf8') === OUTDATED_HOOK) {
    const headers = { 'content-type': 'application/json' };
    await fleet.fetch(`${url}/v1/ingest/litellm`, { method: 'POST', headers, body: '[{}]' });
  } else await fleet.observe(NODE, 1);
  response.writeHead(200, { 'x-secagg-model': 'm', 'x-secagg-reason': 'guess', 'x-secagg-task': 'chat' }).end();
}

async function start(fleet: Fleet): Promise<void> {
  // The fixture's short period would exhaust the budget.
  await fleet.initialise({ options: '--models m --tasks chat', isScheduled: true });
  await fleet.startCoordinator();
  await fleet.enrol();
  await fleet.startNode(NODE);
  const proxy = createServer(({ method }, response) => {
    response.setHeader('connection', 'close');
    if (method === 'GET') response.end("I'm alive");
    else respondToCall(fleet, response).catch(() => response.writeHead(500).end());
  });
  proxyUrl = await listen(proxy.unref());
}

const checkProxy = (fleet: Fleet): string[] => [
  '--litellm',
  proxyUrl,
  '--node',
  ...fleet.selectNode(NODE),
  '--wait-s',
  '1',
];

export const DOCTOR_SCENARIOS: readonly Scenario[] = [
  {
    name: 'the findings of the doctor',
    createFleet: () => new Fleet(),
    start,
    cases: [
      { reason: 'schedule', doctor: () => [], commands: ['privacy plan'], isFix: false },
      { reason: 'litellm_hook_missing', node: NODE, doctor: checkProxy, commands: ['litellm init'], isFix: true },
      { reason: 'litellm_routing', node: NODE, doctor: checkProxy, commands: ['names'], isFix: false },
      {
        reason: 'litellm_report_discarded',
        node: NODE,
        doctor: checkProxy,
        cause: (fleet) => writeFileSync(locateHook(fleet), OUTDATED_HOOK),
        commands: ['litellm init', 'names'],
        isFix: true,
      },
    ],
  },
];
