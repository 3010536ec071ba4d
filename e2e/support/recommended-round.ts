/**
 * The tests of a round among eight real nodes with `--owners several` and periods. One node is dead, and one sends an
 * invalid vector.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { promisify } from 'node:util';
import { type CoordinatorClient, type PublishedSignal } from '@secagg/client';
import { auditTranscript } from '@secagg/protocol';
import { splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { verifyEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { screenResult } from '@secagg/protocol/internal/local/screen-result';
import { random } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { findReaderKeys } from '../../apps/cli/src/requests/reader-keys';
import { withCoordinator } from '../../apps/cli/src/requests/clients';
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from './fleet';
import { createRequests, MODEL_NAMES, SHARED_MODELS, summarise } from './uneven-traffic';

export const HONEST = ['a', 'b', 'c', 'd', 'e', 'f'];
/** The first four are the candidates, so the dead node has a seat and the faulty one has none. */
const NODES = ['dead', ...HONEST, 'faulty'];
const PAIR_LIMIT = 2500;
const SECOND_AUDITOR = resolve(__dirname, '../../tools/testing/second-auditor/audit.mjs');

let fleet: Fleet;

async function send(method: string, url: string, body: object): Promise<void> {
  const headers = { 'content-type': 'application/json' };
  const response = await fleet.fetch(url, { method, headers, body: JSON.stringify(body) });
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
    cluster_hash: fleet.cluster,
    timestamp: new Date().toISOString(),
    request_bounds: { latency_s: 60 },
    reward_signals: Object.fromEntries(entries.filter(([, entry]) => entry.total_samples > 0)),
  });
}

/** Signs negative counts and sums, which no traffic can produce, with the key of the stopped node. */
async function sendInvalidVector(client: CoordinatorClient): Promise<void> {
  const { keys } = findReaderKeys({ node: fleet.at('faulty') });
  const identity = { id: 'faulty', secretKey: keys?.secretKeys[0] } as Identity;
  const view = verifyFleet(fleet.directory.publicKey(), await client.fleet());
  const open = await client.openRound(fleet.cluster, { after: 0, router: identity.id, waitMs: 0 });
  if (!open) throw new Error('no round is open');
  const round = verifyAnnouncement(view, verifyEpoch(view, open.epoch_certificate, Date.now()), open.announcement);
  const { fields } = round.config.layout;
  const vector = Float64Array.from({ length: round.dimension }, (_, i) => -3000 * fields[i % fields.length].scale);
  const { bytes } = buildContribution(round, identity, vector, random, Date.now(), 'invalid-proof');
  await Promise.allSettled([client.contribute(fleet.cluster, round.config.round, bytes)]);
}

async function saveTranscript(round: number): Promise<string> {
  const key = fleet.directory.publicKey();
  const transcript = await fleet.client.transcript(fleet.cluster, round);
  const result = publishedResult(auditTranscript(key, transcript) as OpenedRound);
  for (const [name, content] of splitTranscript(key, transcript, result)) {
    mkdirSync(dirname(fleet.at('transcript', name)), { recursive: true });
    writeFileSync(fleet.at('transcript', name), content);
  }
  return fleet.at('transcript');
}

/** Declares the round and its tests. Returns a function that gives further tests the round's result. */
export function testRecommendedRound(input: 'requests' | 'signals'): () => PublishedSignal {
  const report = input === 'requests' ? reportRequests : reportSignal;
  let result: PublishedSignal;

  beforeAll(async () => {
    fleet = new Fleet(NODES);
    await fleet.start({ options: `--input ${input} --models ${MODEL_NAMES.join()} --tasks chat` });
    await eventually('a committee', async () => (await fleet.client.currentEpoch()) !== undefined);
    for (const id of ['dead', 'faulty']) await fleet.stopNode(id);
    for (const [router, id] of HONEST.entries()) await report(fleet.node(id).url, router);
    const round = await fleet.startRound();
    await withCoordinator(fleet.url, { node: fleet.at('faulty') }, sendInvalidVector);
    result = await fleet.readResult(await fleet.finishRound(round));
  });
  afterAll(() => fleet.close());

  it('has a minimum of three routers per pair', () =>
    expect(fleet.directory.policy().clusters[0].layout?.pairs?.minimum?.routers).toBe(3));

  it('counts the honest nodes, and names only the faulty one', async () => {
    expect(result).toMatchObject({ participants: HONEST, invalid_inputs: [{ router: 'faulty' }] });
    expect((await secagg('status')).out).toContain('secagg routers revoke faulty');
  });

  it.each(SHARED_MODELS)('publishes the model %s within its stated errors', (model) => {
    const counted = HONEST.flatMap((_, router) => createRequests(router, model).slice(0, PAIR_LIMIT));
    const { avg_latency } = summarise(counted.filter(({ success }) => success || input === 'signals'));
    const expected = { ...summarise(counted), avg_latency };
    const published = result.signal.reward_signals[`${model}:general`];
    const { standard_errors: errors, latency_withheld } = result.details[`${model}:general`];
    expect(latency_withheld).toBeUndefined();
    for (const name of ['total_samples', 'success_rate', 'avg_latency'] as const)
      expect(Math.abs(published[name] - expected[name])).toBeLessThan(6 * errors[name]);
  });

  it('serves the same signal through every interface', async () => {
    const select = ({ signal, without_latency, details, withheld }: Partial<PublishedSignal>) =>
      JSON.parse(JSON.stringify({ signal, without_latency, details, withheld })) as object;
    const transcript = await fleet.client.transcript(fleet.cluster, result.signal.aggregation_round);
    const ofClasses = screenResult(auditTranscript(fleet.directory.publicKey(), transcript) as OpenedRound);
    const served = [ofClasses as unknown as PublishedSignal, (await fleet.client.signal(fleet.cluster))!];
    for (const id of HONEST)
      served.push((await (await fleet.fetch(`${fleet.node(id).url}/v1/signal`)).json()) as PublishedSignal);
    expect(served.map(select)).toEqual(served.map(() => select(result)));
  });

  it('passes both audits', async () => {
    expect(await secagg('audit')).toMatchObject({ status: 0, out: expect.stringMatching(/^VERIFIED.*opened/) });
    const directory = await saveTranscript(result.signal.aggregation_round);
    const { stdout } = await promisify(execFile)(process.execPath, [SECOND_AUDITOR, directory]);
    expect(stdout).toContain('6 routers');
  });

  return () => result;
}
