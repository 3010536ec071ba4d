/** Eight real nodes with `--owners several` and periods, of which one is dead and one sends an invalid vector. */
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { promisify } from 'node:util';
import { type CoordinatorClient } from '@secagg/client';
import {
  auditTranscript,
  buildContribution,
  type Identity,
  type OpenedRound,
  type PublishedResult,
  publishedResult,
  splitTranscript,
  verifyAnnouncement,
  verifyEpoch,
} from '@secagg/protocol';
import { type ClusterHash } from '@secagg/schema';
import { random } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { readJson } from '../../apps/cli/src/files';
import { findReaderKeys } from '../../apps/cli/src/reader-keys';
import { withCoordinator } from '../../apps/cli/src/services';
import { secagg } from '../../apps/cli/test/support/secagg';
import { EmbeddedServices } from '../support/embedded-services';
import { MaintainedFleet } from '../support/maintained-fleet';
import { createRequests, MODEL_NAMES, summarise } from '../support/uneven-traffic';
import { runClassesRound } from '../support/classes-round';

jest.setTimeout(600_000);

const HONEST = ['a', 'b', 'c', 'd', 'e', 'f'];
/** The first four are the candidates, so the dead node has a seat and the faulty one has none. */
const NODES = ['dead', ...HONEST, 'faulty'];
const PAIR_LIMIT = 2500;
const SECOND_AUDITOR = resolve(__dirname, '../../tools/testing/second-auditor/audit.mjs');

let fleet: MaintainedFleet;
let cluster: ClusterHash;
const failingNodes = new EmbeddedServices();

/** Returns the URLs of the honest nodes. */
async function startFleet(input: string): Promise<string[]> {
  await fleet.init(
    `--owners several --input ${input} --models ${MODEL_NAMES.join()} --nodes ${NODES.join()} --every-s 10`,
  );
  [{ cluster }] = fleet.directory.policy().clusters;
  // The test starts the rounds, so that all traffic is in one period even on a slow machine.
  const file = fleet.directory.at('parties/coordinator/coordinator.json');
  const config = readJson(file) as { clusters: { trigger: object }[] };
  config.clusters[0].trigger = { kind: 'manual' };
  writeFileSync(file, JSON.stringify(config));
  await fleet.startCoordinator();
  for (const name of NODES)
    await fleet.json(`join ${fleet.url} @${fleet.directory.at('invitations', `${name}.txt`)}`, name);
  await fleet.maintain();
  const start = (services: EmbeddedServices, name: string): Promise<string> =>
    services.start('router-node', fleet.at(name, 'router-node.json'), { SECAGG_PORT: '0', SECAGG_PREPARE_MS: '6000' });
  for (const name of ['dead', 'faulty']) await start(failingNodes, name);
  return Promise.all(HONEST.map((name) => start(fleet.services, name)));
}

/** Starts a round as soon as its period allows. If a slow node makes it abort, the retry covers the same traffic. */
async function runRound(during?: () => Promise<void>): Promise<PublishedResult> {
  const start = async (): Promise<boolean> => (await secagg('round', 'start', '--max-participants', '8')).status === 0;
  for (let attempt = 1; ; attempt++) {
    await eventually('the start of a round', start, 180_000);
    await during?.();
    const { status, out, err } = await secagg('round', 'result', '--wait-s', '180');
    if (status === 0) return JSON.parse(out) as PublishedResult;
    if (attempt === 3) throw new Error(err);
  }
}

async function send(method: string, url: string, body: object): Promise<void> {
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(url, { method, headers, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(await response.text());
}

async function reportRequests(url: string, router: number): Promise<void> {
  const requests = MODEL_NAMES.flatMap((model) => createRequests(router, model));
  while (requests.length > 0) await send('POST', `${url}/v1/observations`, requests.splice(0, 2000));
}

function reportSignal(url: string, router: number): Promise<void> {
  const entries = MODEL_NAMES.map((model) => [`${model}:general`, summarise(createRequests(router, model))] as const);
  return send('PUT', `${url}/v1/signal`, {
    schema_version: 1,
    aggregation_round: 1,
    participant_count: 1,
    cluster_hash: cluster,
    timestamp: new Date().toISOString(),
    request_bounds: { latency_s: 60 },
    reward_signals: Object.fromEntries(entries.filter(([, entry]) => entry.total_samples > 0)),
  });
}

/** Signs negative counts and sums, which no traffic can produce, with the key of the stopped node. */
async function sendInvalidVector(client: CoordinatorClient): Promise<void> {
  const { keys } = findReaderKeys({ node: fleet.at('faulty') });
  const identity = { id: 'faulty', secretKey: keys?.secretKeys[0] } as Identity;
  const view = await fleet.fetchPublished();
  const open = await client.openRound(cluster, { after: 0, router: identity.id, waitMs: 0 });
  if (!open) throw new Error('no round is open');
  const round = verifyAnnouncement(view, verifyEpoch(view, open.epoch_certificate, Date.now()), open.announcement);
  const { fields } = round.config.layout;
  const vector = Float64Array.from({ length: round.dimension }, (_, i) => -3000 * fields[i % fields.length].scale);
  const { bytes } = buildContribution(round, identity, vector, random, Date.now(), 'invalid-proof');
  await Promise.allSettled([client.contribute(cluster, round.config.round, bytes)]);
}

async function saveTranscript(round: number): Promise<string> {
  const key = fleet.directory.publicKey();
  const transcript = await withCoordinator(fleet.url, {}, (client) => client.transcript(cluster, round));
  const result = publishedResult(auditTranscript(key, transcript) as OpenedRound);
  for (const [name, content] of splitTranscript(key, transcript, result)) {
    mkdirSync(dirname(fleet.at('transcript', name)), { recursive: true });
    writeFileSync(fleet.at('transcript', name), content);
  }
  return fleet.at('transcript');
}

describe.each([
  ['requests', reportRequests],
  ['signals', reportSignal],
])('with --input %s', (input, report) => {
  let result: PublishedResult;

  beforeAll(async () => {
    fleet = new MaintainedFleet();
    process.env.SECAGG_FLEET_DIR = fleet.directory.path;
    const urls = await startFleet(input);
    await runRound();
    await failingNodes.close();
    for (const [router, url] of urls.entries()) await report(url, router);
    result = await runRound(() => withCoordinator(fleet.url, { node: fleet.at('faulty') }, sendInvalidVector));
  });
  afterAll(async () => {
    delete process.env.SECAGG_FLEET_DIR;
    await failingNodes.close();
    await fleet.close();
  });

  it('counts the honest nodes, and names only the faulty one', async () => {
    expect(result).toMatchObject({ participants: HONEST, invalid_inputs: [{ router: 'faulty' }] });
    expect((await secagg('status')).out).toContain('secagg routers revoke faulty');
  });

  it.each(MODEL_NAMES)('publishes the model %s within its stated errors', (model) => {
    const counted = HONEST.flatMap((_, router) => createRequests(router, model).slice(0, PAIR_LIMIT));
    const { avg_latency } = summarise(counted.filter(({ success }) => success || input === 'signals'));
    const expected = { ...summarise(counted), avg_latency };
    const published = result.signal.reward_signals[`${model}:general`];
    const { standard_errors: errors, latency_withheld } = result.details[`${model}:general`];
    expect(latency_withheld).toBeUndefined();
    for (const name of ['total_samples', 'success_rate', 'avg_latency'] as const)
      expect(Math.abs(published[name] - expected[name])).toBeLessThan(6 * errors[name]);
  });

  if (input === 'signals')
    it('publishes the same values as the aggregator classes', () => {
      const classes = runClassesRound(HONEST.length);
      for (const key of MODEL_NAMES.map((model) => `${model}:general`))
        for (const name of ['total_samples', 'success_rate', 'avg_latency'] as const) {
          const [ours, theirs] = [result, classes].map(({ signal }) => signal.reward_signals[key][name]);
          const error = Math.hypot(...[result, classes].map(({ details }) => details[key].standard_errors[name]));
          expect(Math.abs(ours - theirs)).toBeLessThan(6 * error);
        }
    });

  it('passes both audits', async () => {
    expect(await secagg('audit')).toMatchObject({ status: 0, out: expect.stringMatching(/^VERIFIED.*opened/) });
    const directory = await saveTranscript(result.signal.aggregation_round);
    const { stdout } = await promisify(execFile)(process.execPath, [SECOND_AUDITOR, directory]);
    expect(stdout).toContain('6 routers');
  });
});
