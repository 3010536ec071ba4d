/** The commands with which an operator manages a fleet's directory. */
import { readFileSync, renameSync } from 'node:fs';
import { askToEnrol, parseInvitation } from '@secagg/protocol/internal/core/fleet/enrolment';
import { enrolmentRequestMessage } from '@secagg/schema/internal/messages/fleet';
import { freePort } from '@secagg/test-support/ports';
import { asStep, command, oncePerFleet, route } from './cases';
import { createName } from './inputs';
import { type Case, type Expected, type Fixture, type Input, list, type Scenario } from './scenario';

const listNodes = ({ size }: Fixture): string[] => list(size, (i) => `node-${i}`);
const lastNode = ({ size }: Fixture): string => `node-${size - 1}`;
const createNames = ({ draw }: Fixture, count: number): string[] => list(count, () => createName(draw));

const init = asStep(
  command('fleet init', 'linear', (f) => `at least ${0.75 * f.size} routers`, {
    args: async (f) => {
      const url = `http://127.0.0.1:${await freePort()}`;
      return ['acme', '--owners', 'several', '--coordinator', url, '--models', 'a,b', '--nodes', listNodes(f).join()];
    },
  }),
);

const startCoordinator = oncePerFleet(async (f) => {
  await init.measure(f);
  await f.fleet.startCoordinatorWith(f.fleet.at('fleet/parties/coordinator/coordinator.json'));
});

const enrol = asStep({
  name: 'coordinator_post_enrolments',
  growth: 'linear',
  covers: ['coordinator POST /v1/enrolments'],
  measure: async (f) => {
    await startCoordinator(f);
    const read = (id: string): string => readFileSync(f.fleet.at('fleet', 'invitations', `${id}.txt`), 'utf8').trim();
    return sendEnrolments(f, listNodes(f).map(read));
  },
});

/** Requests certificates as `join` does, and returns the coordinator's CPU time. */
function sendEnrolments({ fleet, draw }: Fixture, invitations: readonly string[]): Promise<number> {
  const requests = invitations.map((text) => askToEnrol(parseInvitation(text), draw.bytes(32)));
  return fleet.measureService('coordinator', async () => {
    for (const request of requests)
      await fleet.send('coordinator', 'POST', '/v1/enrolments', enrolmentRequestMessage.encode(request));
  });
}

/** Invites new routers, and returns their invitations. */
async function invite(f: Fixture, count: number): Promise<string[]> {
  const { output } = await f.fleet.runCommand(['routers', 'invite', ...createNames(f, count), '--json']);
  return (JSON.parse(output) as { invitations: { join: string }[] }).invitations.map(({ join }) => join.split(' ')[3]);
}

/** The operator approves half of the routers, and the maintainer admits the others. */
const approve = asStep(
  command('routers approve', 'linear', (f) => `node-${f.size / 2 - 1}`, {
    prepare: enrol.measure,
    args: (f) => listNodes(f).slice(0, f.size / 2),
  }),
);
const admit = asStep(command('fleet maintain', 'linear', lastNode, { prepare: approve.measure, args: ['--once'] }));

/** Saves the requests of new routers, as an operator does whose authority key is offline. */
async function saveRequests(f: Fixture): Promise<string[]> {
  await sendEnrolments(f, await invite(f, f.size / 2));
  const [key, hidden] = [f.fleet.at('fleet', 'authority.key'), f.fleet.at('offline.key')];
  renameSync(key, hidden);
  await f.fleet.runCommand(['routers', 'approve', '--all', '--out', 'requests']).finally(() => renameSync(hidden, key));
  return ['requests', '--all'];
}

/** Defines a command that runs after every router has been admitted. */
const manage = (name: string, expected: Input<Expected>, args: Input<readonly string[]> = []): Case => ({
  ...command(name, 'linear', expected, { prepare: admit.measure, args }),
  runsOnce: true,
});

const PUBLISHED = '"taken"';

export const operatorScenario: Scenario = {
  name: 'roster',
  unit: 'routers in a directory',
  usualSize: 60,
  cases: [
    init,
    enrol,
    route('coordinator GET /v1/enrolments', 'linear', lastNode, { prepare: enrol.measure }),
    command('routers list', 'linear', lastNode, { variant: 'pending', prepare: enrol.measure }),
    approve,
    admit,
    route('coordinator GET /v1/fleet', 'linear', lastNode, { prepare: admit.measure }),
    manage('routers list', lastNode),
    manage('status', { fleet: 'acme' }),
    manage('doctor', { findings: [{ check: 'documents', state: 'ok' }] }),
    manage('fleet show', lastNode),
    manage('fleet policy', '"version"'),
    manage('fleet upgrade', lastNode, ['--dry-run']),
    manage('fleet issue', '"serial"', (f) => [...createNames(f, 1), '--roles', 'router']),
    manage('fleet roster', '"certificates"'),
    manage('fleet freshness sign', '"ends_at"'),
    manage('fleet publish', PUBLISHED),
    manage('fleet renew', lastNode),
    manage('routers invite', 'secagg join', (f) => createNames(f, f.size)),
    manage('join', '"id"', async (f) => [await f.fleet.coordinator.url, ...(await invite(f, 1)), '--dir', 'joined']),
    manage('routers revoke', { revoked: ['node-10'] }, (f) => listNodes(f).slice(10, 10 + f.size / 5)),
    manage('cluster add-model', 'name-', (f) => createNames(f, f.size / 20)),
    manage('fleet hand-over', PUBLISHED),
    manage('fleet sign', 'name-', saveRequests),
  ],
};
