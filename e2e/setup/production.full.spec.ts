/**
 * Operates the guide's production layout from the maintainer's directory alone, with the default policy and its
 * six-hour periods. The tests are consecutive steps in the life of one fleet.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { type Overview, type PublishedSignal } from '@secagg/client';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { canRunNginx } from '@secagg/testbed/nginx';
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';
import { addNodes, deployBehindNginx, destroyNode, readAsStranger } from '../support/production-layout';

jest.setTimeout(600_000);

const HOUR_MS = 3_600_000;
const SIX = ['berlin', 'lagos', 'lima', 'osaka', 'oslo', 'perth'];
const ADDED = ['pune', 'quito', 'seoul'];
const NINE = [...SIX, ...ADDED];
const REPLACED = 'perth';
const DEAD = NINE.slice(0, 2);
const SURVIVORS = NINE.slice(2);
/** The catalogue after the second step. */
const MODELS = ['kept', 'new'];
/** Half of one node's requests is far more than the noise in a count. */
const REQUESTS = 1000;
const WAIT_LIMIT_MS = 180_000;
const POLL_MS = 400;

let fleet: Fleet;
let maintainer: ServiceProcess;
let round = 0;
let hasFailed = false;

/** Fails immediately after an earlier step has failed, instead of waiting for a fleet in an unknown state. */
const step = (run: () => Promise<void>) => async (): Promise<void> => {
  if (hasFailed) throw new Error('an earlier step failed');
  hasFailed = true;
  await run();
  hasFailed = false;
};

async function waitFor(what: string, condition: (overview: Overview) => boolean | Promise<boolean>): Promise<Overview> {
  for (const endMs = performance.now() + WAIT_LIMIT_MS; performance.now() < endMs; await pause(POLL_MS)) {
    const overview = await fleet.client.overview();
    if (await condition(overview)) return overview;
  }
  const services = [['coordinator', fleet.coordinator] as const, ...fleet.nodes];
  const logs = services.map(([name, service]) => `${name}:\n${service?.log().slice(-1500)}`);
  logs.push(`maintainer:\n${maintainer.readLogTail(6)}`);
  throw new Error([`timed out waiting for ${what}`, (await secagg('status')).out, ...logs].join('\n\n'));
}

/** Waits until at least this many routers are polling, and a full committee serves under the published policy. */
function settle(routers: number): Promise<Overview> {
  return waitFor(`${routers} routers and a committee`, async ({ clusters, committee, documents, epoch }) => {
    const answering = epoch?.members.filter(({ answers }) => answers).length;
    if (Number(clusters[0].waiting) < routers || clusters[0].next === null || answering !== committee.seats)
      return false;
    const certificate = await fleet.client.currentEpoch();
    return certificate !== undefined && epochMessage.decode(certificate.body).policy_version === documents.policy;
  });
}

/** Skips to the time that the coordinator has scheduled, and finishes that round with these nodes. */
async function runScheduledRound(routers: number, participants: readonly string[]): Promise<void> {
  const [before] = (await settle(routers)).clusters;
  const last = before.latest?.round ?? 0;
  fleet.clock.advanceTo(Date.parse(String(before.next)));
  await waitFor(`round ${last + 1}`, ({ clusters: [{ latest, next, waiting }] }) => {
    if (Number(latest?.round) > last) return true;
    // The coordinator waits for dead routers that took part in the previous round.
    const lacksRouters = routers < (before.latest?.contributions ?? 0);
    if (lacksRouters && waiting === routers && Date.parse(String(next)) > fleet.clock.nowMs)
      fleet.clock.advance(30_000);
    return false;
  });
  const held = await fleet.waitForRound(last);
  await held.finish(participants.map((name) => fleet.node(name).client));
}

async function report(nodes: readonly string[], models: readonly string[]): Promise<void> {
  const rows = models.flatMap((model) =>
    Array.from({ length: REQUESTS }, () => ({ model, task: 'general', success: true, latency_s: 1 })),
  );
  for (const name of nodes) {
    const response = await fleet.fetch(`${fleet.node(name).url}/v1/observations`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(rows),
    });
    expect(await response.json()).toMatchObject({ accepted: rows.length });
  }
}

/** Runs the next scheduled round, whose verified result must count one report per model from every participant. */
async function expectResult(running: readonly string[], models: string[], senders = running): Promise<void> {
  await runScheduledRound(running.length, senders);
  const participants = senders.length;
  const { signal, without_latency: others } = (await fleet.secagg('round', 'result')) as unknown as PublishedSignal;
  expect(signal).toMatchObject({ aggregation_round: ++round, participant_count: participants });
  const reports = Object.entries({ ...signal.reward_signals, ...others }).map(([key, { total_samples: count }]) => [
    key,
    Math.round(count / REQUESTS),
  ]);
  expect(Object.fromEntries(reports)).toEqual(
    Object.fromEntries(models.map((model) => [`${model}:general`, participants])),
  );
  await settle(running.length);
}

/** Checks what `status` tells the operator, and that a stranger learns nothing. */
async function expectStatus(
  connected: readonly string[],
  problems: readonly string[] = [],
  missing: readonly string[] = [],
): Promise<Overview> {
  let status: unknown;
  let out = '';
  // After the clock has jumped, a running node appears missing until its next poll.
  await waitFor('status to show the running nodes', async () => {
    ({ status, out } = await secagg('status', '--json'));
    const seen = (JSON.parse(out) as Overview).contacts?.filter((contact) => contact.in_contact) ?? [];
    return seen.length >= connected.length;
  });
  const overview = JSON.parse(out) as Overview;
  const { due, contacts = [], clusters } = overview;
  const listNodes = (isConnected: boolean): string[] =>
    contacts.flatMap(({ party, in_contact: inContact }) => (inContact === isConnected ? party : []));
  expect(due.filter(({ severity }) => severity !== 'note')).toMatchObject(problems.map((reason) => ({ reason })));
  expect(status).toBe(problems.length > 0 ? 2 : 0);
  expect({ connected: listNodes(true), missing: listNodes(false) }).toEqual({ connected, missing });
  expect(clusters[0].published?.round ?? 0).toBe(round);
  await expectNothingPublic(clusters[0].cluster);
  return overview;
}

async function expectNothingPublic(cluster: string): Promise<void> {
  const ofRound = ['', '/transcript', '/outcome', '/decision'].map((path) => `rounds/${round || 1}${path}`);
  const ofCluster = ['signal', 'catalogue', 'rounds/latest', 'rounds/open?router=lima&wait_ms=0', ...ofRound];
  const ofFleet = ['overview', 'fleet', 'freshness', 'enrolments', 'epochs/current'];
  for (const path of [...ofFleet, ...ofCluster.map((rest) => `clusters/${cluster}/${rest}`)])
    expect([path, await readAsStranger(fleet, `/v1/${path}`)]).toEqual([path, 401]);
  for (const path of ['/metrics', '/readyz']) expect([path, await readAsStranger(fleet, path)]).toEqual([path, 404]);
}

async function passAnHour(running: readonly string[]): Promise<void> {
  fleet.clock.advance(HOUR_MS);
  await settle(running.length);
}

(canRunNginx() ? describe : describe.skip)('a fleet of several owners behind nginx', () => {
  beforeAll(async () => {
    fleet = new Fleet(SIX);
    maintainer = await deployBehindNginx(fleet, `--owners several --models kept,old --nodes ${SIX.join()}`);
  });
  afterAll(() => fleet.close());

  it(
    'names the nodes that it waits for, and then publishes',
    step(async () => {
      expect(await expectStatus([], ['no_routers'])).toMatchObject({ invited: SIX });
      await addNodes(fleet, SIX);
      await settle(SIX.length);
      await passAnHour(SIX);
      await report(SIX, ['kept', 'old']);
      await expectResult(SIX, ['kept', 'old']);
      await expectStatus(SIX);
    }),
  );

  it(
    'adds and removes models without losing the period',
    step(async () => {
      await report(SIX, ['kept', 'old']);
      await fleet.operate('cluster add-model new');
      await fleet.waitForPolicy(SIX);
      await report(SIX, ['new']);
      await fleet.operate('cluster remove-model old');
      await expectResult(SIX, MODELS);
      await expectStatus(SIX);
    }),
  );

  it(
    'adds three routers without losing the period',
    step(async () => {
      await report(SIX, MODELS);
      await passAnHour(SIX);
      await fleet.operate(`routers invite ${ADDED.join(' ')} --preapprove`);
      // Eight routers need a minimum of six, so only the ninth must wait.
      const eight = NINE.slice(0, -1);
      await addNodes(fleet, ADDED.slice(0, -1));
      await settle(eight.length);
      await addNodes(fleet, ADDED.slice(-1));
      await waitFor('a deferral', () => maintainer.readLogTail().includes('deferred the admission of seoul'));
      await settle(eight.length);
      await expectStatus(eight, ['approval']);
      await expectResult(eight, MODELS, SIX);
      await settle(NINE.length);
      await expectStatus(NINE);
    }),
  );

  it(
    'counts the new routers, and replaces a node without its disk',
    step(async () => {
      const others = NINE.filter((name) => name !== REPLACED);
      await report(NINE, MODELS);
      await destroyNode(fleet, REPLACED);
      await waitFor('its poll to end', ({ clusters }) => clusters[0].waiting === others.length);
      await passAnHour(others);
      await expectStatus(others, [], [REPLACED]);
      await fleet.operate(`routers revoke ${REPLACED}`);
      await fleet.operate(`routers invite ${REPLACED} --preapprove`);
      await addNodes(fleet, [REPLACED]);
      await expectResult(NINE, MODELS, others);
      await expectStatus(NINE);
    }),
  );

  it(
    'recovers from two dead candidates with the remedy that status prints',
    step(async () => {
      await report(NINE, MODELS);
      for (const name of DEAD) await destroyNode(fleet, name);
      await waitFor('their polls to end', ({ clusters }) => clusters[0].waiting === SURVIVORS.length);
      fleet.clock.advance(HOUR_MS);
      await waitFor(
        'the survivors to poll',
        ({ clusters, epoch }) =>
          clusters[0].next !== null && epoch?.members.filter(({ answers }) => answers).length === 2,
      );
      const [problem] = (await expectStatus(SURVIVORS, ['members_silent', 'routers_missing'], DEAD)).due;
      expect(problem).toMatchObject({ severity: 'broken', detail: expect.stringContaining(DEAD.join(', ')) });
      const remedy = /members_silent:.*\n(?: {4}.*\n)*? +secagg (.*NAMES.*)/.exec((await secagg('status')).out)?.[1];
      await fleet.operate(String(remedy).replace('NAMES', SURVIVORS.slice(0, 4).join()));
      // A round needs all seven survivors, so the replaced node must have some budget left.
      await expectResult(SURVIVORS, MODELS);
      await expectStatus(SURVIVORS, ['routers_missing'], DEAD);
    }),
  );
});
