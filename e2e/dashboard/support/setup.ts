/** Sets up a fleet for the dashboard's tests, with logins, a round per day and a parent that has no totals. */
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { FleetFiles } from '@secagg/fixtures/fleet';
import { addRecommendedMinimum, createPairLayout, RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { clusterTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { type PartyId } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { DAY_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { listen } from '@secagg/test-support/ports';
import { type Fleet } from '../../support/fleet';
import { MODELS, TASKS } from './traffic';

type Pairs = Partial<Parameters<typeof createPairLayout>[0]>;

export const ROUTERS = ['router-0', 'router-1', 'router-2', 'router-3'];
/** Duration of a round with a missing router. Other rounds close as soon as all routers have contributed. */
export const ROUND_MS = 30 * MINUTE_MS;
const ROUND_RHO = 0.05;
/** The budget covers more rounds than fit in the window. */
const BUDGETED_ROUNDS = 40;

/**
 * Writes the fleet's documents and configuration. `fleet.token` then logs in to the coordinator and to every node.
 * @param pairs overrides the signed pairs
 * @param tasks the tasks in the coordinator's plan
 * @returns a function that creates a link like the one that `secagg login link` prints
 */
export async function setUpDashboards(fleet: Fleet, pairs: Pairs, tasks = Object.keys(TASKS)): Promise<() => string> {
  const files = new FleetFiles({ name: fleet.name, folder: fleet.root, lifetimeMs: 90 * DAY_MS });
  fleet.cluster = files.cluster;
  fleet.token = files.writeLogin('alice', 'operator');
  files.write('token', fleet.token, 0o600);
  files.enrol('coordinator', ['coordinator']);
  const operator = files.certify('alice', ['operator']);
  for (const id of ROUTERS) {
    files.enrol(id, ['committee', 'router']);
    files.writeStoreKey(id);
    mkdirSync(files.at(id));
    files.write(join(id, 'token.key'), fleet.token, 0o600);
  }
  signPolicy(files, pairs);
  fleet.coordinatorFile = configureCoordinator(files, tasks);
  // A node would report an unreachable parent after a minute.
  const emptyParent = createServer((_, response) => response.writeHead(204, { connection: 'close' }).end());
  const parent = { parentUrl: await listen(emptyParent.unref()), parentKey: '00'.repeat(32) };
  fleet.getNodeSetup = (id) => ({ file: configureNode(files, id, fleet.url, id === ROUTERS[0] ? parent : {}) });

  return () => {
    const signed = signedMessage.encode(files.request(operator, { action: 'log-in' }));
    return `${fleet.url}/dashboard/#login=${Buffer.from(signed).toString('base64url')}`;
  };
}

/** Starts a node, and waits for its first priors. Until then, a page would log their status 503 as a console error. */
export async function startRouter(fleet: Fleet, id: string): Promise<void> {
  await fleet.startNode(id);
  await fleet.waitForPriors(id);
}

/** Waits until the coordinator has scheduled a round, and lets every node publish it. */
export async function finishScheduledRound(fleet: Fleet, number: number): Promise<void> {
  const round = await fleet.waitForRound(number - 1);
  expect(await fleet.finishRound(round)).toBe(number);
}

/** Signs the recommended policy without periods, because a test needs a round to start without enough routers. */
function signPolicy(files: FleetFiles, pairs: Pairs): void {
  const layout = createPairLayout({ models: Object.keys(MODELS), tasks: Object.keys(TASKS), ...pairs });
  const quorum = { nodes: 4, threshold: 2, minParticipants: 3, colluders: 1, rho: ROUND_RHO };
  files.signDocuments({
    ...RECOMMENDED_FLEET_TERMS,
    clusters: [
      clusterTerms(files.cluster, {
        privacy_units: ['request'],
        layout: addRecommendedMinimum(layout, quorum)?.layout ?? layout,
        min_participants_per_group: 3,
        min_assumed_colluders: 1,
        max_round_rho_units: rhoToBudgetUnits(ROUND_RHO),
        budget_rho_units: rhoToBudgetUnits(BUDGETED_ROUNDS * ROUND_RHO),
      }),
    ],
    committee: { candidates: ROUTERS as PartyId[], size: 4, threshold: 2, max_epoch_ms: 30 * DAY_MS },
  });
  files.writeDocuments();
}

function configureCoordinator(files: FleetFiles, tasks: readonly string[]): string {
  return files.configureCoordinator({
    loginsFile: files.at('logins'),
    epochLifetimeMs: 30 * DAY_MS,
    clusters: [
      {
        cluster: files.cluster,
        models: Object.keys(MODELS),
        tasks,
        minParticipantsPerGroup: 3,
        maxParticipants: 4,
        privacy: { rho: ROUND_RHO },
        durationMs: ROUND_MS,
        trigger: { kind: 'interval', everyMs: DAY_MS, maxSkippedIntervals: 0, spreadBudget: false },
      },
    ],
  });
}

function configureNode(files: FleetFiles, id: string, coordinatorUrl: string, settings: object): string {
  return files.configureRouter(id, coordinatorUrl, {
    clusterName: 'europe',
    tokenFile: files.at(id, 'token.key'),
    budgetRho: BUDGETED_ROUNDS * ROUND_RHO,
    pollWaitMs: 2000,
    retryMaxMs: 1000,
    // The savings report needs many scores.
    scoredShare: 0.6,
    ...settings,
  });
}
