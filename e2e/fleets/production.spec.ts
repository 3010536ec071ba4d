/**
 * Operates the guide's production layout from the maintainer's directory alone, with the default policy and its
 * six-hour periods. The tests are consecutive steps in the life of one fleet.
 */
import { type Overview } from '@secagg/client';
import { type PublishedResult } from '@secagg/protocol';
import { canRunNginx } from '@secagg/testbed/nginx';
import { ProductionFleet } from '../support/production-fleet';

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

let fleet: ProductionFleet;
let round = 0;
let hasFailed = false;

/** Fails immediately after an earlier step has failed, instead of waiting for a fleet in an unknown state. */
const step = (run: () => Promise<void>) => async (): Promise<void> => {
  if (hasFailed) throw new Error('an earlier step failed');
  hasFailed = true;
  await run();
  hasFailed = false;
};

async function report(nodes: readonly string[], models: readonly string[]): Promise<void> {
  const rows = models.flatMap((model) =>
    Array.from({ length: REQUESTS }, () => ({ model, task: 'general', success: true, latency_s: 1 })),
  );
  for (const name of nodes) {
    const response = await fetch(`${fleet.getService(name).url}/v1/observations`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(rows),
    });
    expect(await response.json()).toMatchObject({ accepted: rows.length });
  }
}

/** Runs the next scheduled round, whose verified result must count one report per model from every participant. */
async function expectResult(running: readonly string[], models: string[], senders = running): Promise<void> {
  await fleet.runRound(running.length, senders);
  const participants = senders.length;
  const { signal } = JSON.parse(await fleet.succeed('round result')) as PublishedResult;
  expect(signal).toMatchObject({ aggregation_round: ++round, participant_count: participants });
  const reports = Object.entries(signal.reward_signals).map(([key, { total_samples: count }]) => [
    key,
    Math.round(count / REQUESTS),
  ]);
  expect(reports).toEqual(models.map((model) => [`${model}:general`, participants]));
  await fleet.settle(running.length);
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
  await fleet.waitFor('status to show the running nodes', async () => {
    ({ status, out } = await fleet.run('status --json'));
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
    expect([path, await fleet.readAsStranger(`/v1/${path}`)]).toEqual([path, 401]);
  for (const path of ['/metrics', '/readyz']) expect([path, await fleet.readAsStranger(path)]).toEqual([path, 404]);
}

async function passAnHour(running: readonly string[]): Promise<void> {
  fleet.clock.advance(HOUR_MS);
  await fleet.settle(running.length);
}

(canRunNginx() ? describe : describe.skip)('a fleet of several owners behind nginx', () => {
  beforeAll(() => {
    fleet = new ProductionFleet();
    return fleet.start(`--owners several --models kept,old --nodes ${SIX.join()}`);
  });
  afterAll(() => fleet.stop());

  it(
    'names the nodes that it waits for, and then publishes',
    step(async () => {
      expect(await expectStatus([], ['no_routers'])).toMatchObject({ invited: SIX });
      await fleet.join(SIX);
      await fleet.settle(SIX.length);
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
      await fleet.succeed('cluster add-model new');
      await report(SIX, ['new']);
      await fleet.succeed('cluster remove-model old');
      await expectResult(SIX, MODELS);
      await expectStatus(SIX);
    }),
  );

  it(
    'adds three routers without losing the period',
    step(async () => {
      await report(SIX, MODELS);
      await passAnHour(SIX);
      await fleet.succeed(`routers invite ${ADDED.join(' ')} --preapprove`);
      // Eight routers need a minimum of six, so only the ninth must wait.
      const eight = NINE.slice(0, -1);
      await fleet.join(ADDED.slice(0, -1));
      await fleet.settle(eight.length);
      await fleet.join(ADDED.slice(-1));
      await fleet.waitFor('a deferral', () => fleet.maintainer.lastWords().includes('deferred the admission of seoul'));
      await fleet.settle(eight.length);
      await expectStatus(eight, ['approval']);
      await expectResult(eight, MODELS, SIX);
      await fleet.settle(NINE.length);
      await expectStatus(NINE);
    }),
  );

  it(
    'counts the new routers, and replaces a node without its disk',
    step(async () => {
      const others = NINE.filter((name) => name !== REPLACED);
      await report(NINE, MODELS);
      await fleet.destroy(REPLACED);
      await fleet.waitFor('its poll to end', ({ clusters }) => clusters[0].waiting === others.length);
      await passAnHour(others);
      await expectStatus(others, [], [REPLACED]);
      await fleet.succeed(`routers revoke ${REPLACED}`);
      await fleet.succeed(`routers invite ${REPLACED} --preapprove`);
      await fleet.join([REPLACED]);
      await expectResult(NINE, MODELS, others);
      await expectStatus(NINE);
    }),
  );

  it(
    'recovers from two dead candidates with the remedy that status prints',
    step(async () => {
      await report(NINE, MODELS);
      for (const name of DEAD) await fleet.destroy(name);
      await fleet.waitFor('their polls to end', ({ clusters }) => clusters[0].waiting === SURVIVORS.length);
      fleet.clock.advance(HOUR_MS);
      await fleet.waitFor(
        'the survivors to poll',
        ({ clusters, epoch }) =>
          clusters[0].next !== null && epoch?.members.filter(({ answers }) => answers).length === 2,
      );
      const [problem] = (await expectStatus(SURVIVORS, ['members_silent'], DEAD)).due;
      expect(problem).toMatchObject({ severity: 'broken', detail: expect.stringContaining(DEAD.join(', ')) });
      const remedy = /members_silent.*\n.*\(secagg (.+)\)/.exec((await fleet.run('status')).out)?.[1];
      await fleet.succeed(String(remedy).replace('NAMES', SURVIVORS.slice(0, 4).join()));
      // A round needs all seven survivors, so the replaced node must have some budget left.
      await expectResult(SURVIVORS, MODELS);
      await expectStatus(SURVIVORS, [], DEAD);
    }),
  );
});
