/** Runs three real nodes with the defaults of `--owners several`. Only one of them uses the model `lone`. */
import { writeFileSync } from 'node:fs';
import { unpack, WordSum } from '@secagg/crypto';
import { auditTranscript, type OpenedRound, type PublishedResult } from '@secagg/protocol';
import { answerBodyMessage, type Transcript } from '@secagg/schema';
import { eventually } from '@secagg/test-support/wait';
import { forwardRequest, type ProxiedRequest, TestProxy } from '@secagg/testbed/proxy';
import { readJson } from '../../apps/cli/src/files';
import { withCoordinator } from '../../apps/cli/src/services';
import { onTerminal, secagg } from '../../apps/cli/test/support/secagg';
import { readStoredPieces } from '../../apps/coordinator/test/support/stored-pieces';
import { MaintainedFleet } from '../support/maintained-fleet';

jest.setTimeout(300_000);

const NODES = ['a', 'b', 'c'];
const fleet = new MaintainedFleet();
let result: PublishedResult;
let transcripts: Transcript[];
let urls: string[];
let proxy: TestProxy;
/** Every message that a node has sent to the coordinator. */
const messages: ProxiedRequest[] = [];

async function report(url: string, model: string, count: number): Promise<void> {
  const body = JSON.stringify(
    Array.from({ length: count }, () => ({ model, task: 'general', success: true, latency_s: 2 })),
  );
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(`${url}/v1/observations`, { method: 'POST', headers, body });
  if (!response.ok) throw new Error(await response.text());
}

async function startFleet(): Promise<void> {
  await fleet.init(`--owners several --models lone,shared --measures success --nodes ${NODES.join()} --dev`);
  const file = fleet.directory.at('parties/coordinator/coordinator.json');
  const config = readJson(file) as { clusters: { trigger: object }[] };
  config.clusters[0].trigger = { kind: 'manual' };
  writeFileSync(file, JSON.stringify(config));
  await fleet.startCoordinator();
  for (const name of NODES)
    await fleet.json(`join ${fleet.url} @${fleet.directory.at('invitations', `${name}.txt`)}`, name);
  await fleet.maintain();
  proxy = await TestProxy.start((request) => {
    if (request.body.length > 0) messages.push(request);
    return forwardRequest(request, fleet.url);
  });
  const environment = { SECAGG_COORDINATOR_URL: proxy.origin, SECAGG_PORT: '0', SECAGG_PREPARE_MS: '3000' };
  urls = await Promise.all(
    NODES.map((name) => fleet.services.start('router-node', fleet.at(name, 'router-node.json'), environment)),
  );
}

beforeAll(async () => {
  process.env.SECAGG_FLEET_DIR = fleet.directory.path;
  await startFleet();
});
afterAll(async () => {
  delete process.env.SECAGG_FLEET_DIR;
  await fleet.close();
  await proxy.stop();
});

it('publishes the shared model, and names the lone one', async () => {
  for (const url of urls) await report(url, 'shared', 600);
  await report(urls[0], 'lone', 2000);
  const start = async (): Promise<boolean> => (await secagg('round', 'start', '--max-participants', '3')).status === 0;
  await eventually('the start of a round', start, 60_000);
  const { out, err } = await secagg('round', 'result', '--wait-s', '120');
  expect(err).toBe('');
  result = JSON.parse(out) as PublishedResult;
  expect(Object.keys(result.signal.reward_signals)).toEqual(['shared:general']);
  expect(result.withheld).toContainEqual({ key: 'lone:general', reason: 'few_routers' });
  expect((await onTerminal('round', 'result')).out).toContain('too few routers used them: lone');
  const { cluster_hash: cluster, aggregation_round: round } = result.signal;
  transcripts = await withCoordinator(fleet.url, {}, (client) =>
    Promise.all([client.transcript(cluster, round), client.presence(cluster, round)]),
  );
});

it('lets the members attest, and warns no node of exposure', async () => {
  const { cluster_hash: cluster, aggregation_round: round } = result.signal;
  const readOutcome = () =>
    withCoordinator(fleet.url, {}, (client) => client.outcome(cluster, round, { waitMs: 5000 }));
  await eventually('the attested outcome', async () => (await readOutcome()) !== undefined, 60_000);
  await eventually('the settlement', async () => (await fetch(`${urls[0]}/v1/signal`)).ok, 60_000);
  expect(await (await fetch(`${urls[0]}/v1/status`)).text()).not.toContain('dominates_sum');
});

it('sends masks only in answers', async () => {
  await fleet.services.close();
  const kinds = messages.flatMap(({ path }) => /\/rounds\/\d+\/(\w+)/.exec(path)?.[1] ?? []);
  // These messages contain only ciphertexts, hashes and signatures.
  const opaque = ['contributions', 'outcomes', 'reports', 'transfers', 'votes'];
  expect([...new Set(kinds)].filter((kind) => !opaque.includes(kind))).toEqual(['answers']);
});

it('never gives the coordinator a mask of the lone model', async () => {
  const { round, sums } = auditTranscript(fleet.directory.publicKey(), transcripts[0]) as OpenedRound;
  const { keys, fields } = round.config.layout;
  const listNonzero = (words: ArrayLike<number>, key: string): string[] =>
    fields.filter((_, f) => words[keys.indexOf(key) * fields.length + f] !== 0).map(({ name }) => name);
  const stored = await readStoredPieces(fleet.at('server', 'data', 'coordinator.db'));
  // Each of the three pieces arrives in both openings.
  expect(stored.length).toBeGreaterThanOrEqual(6);
  const answers = messages
    .filter(({ path }) => path.endsWith('/answers'))
    .map(({ body }) => answerBodyMessage.decode(new Uint8Array(body)));
  expect(answers.length).toBeGreaterThanOrEqual(4);
  const pieces = [...stored, ...[...answers, ...transcripts].flatMap((each) => each.pieces.map(({ words }) => words))];
  const vectors = [sums[0].values, ...pieces.map((words) => unpack(words, 48, round.dimension))];
  for (const words of vectors) expect(listNonzero(words, 'lone:general')).toEqual(['presence']);
  expect(listNonzero(sums[0].values, 'shared:general')).toHaveLength(fields.length);
});

it('yields only random words if a reader decrypts the lone model anyway', () => {
  const [{ contributions, pieces }] = transcripts;
  const { round } = auditTranscript(fleet.directory.publicKey(), transcripts[0]) as OpenedRound;
  const { keys, fields, word_bits: bits } = round.config.layout;
  const cipher = round.cipher();
  const [ciphertexts, masks] = [cipher.newSum(), cipher.newKeystreamSum()];
  for (const { ciphertext } of contributions) ciphertexts.addPacked(ciphertext as Uint8Array);
  for (const { words } of pieces) masks.addPacked(words);
  const sum = new WordSum(round.dimension, bits);
  sum.addPacked(cipher.open(ciphertexts, masks, NODES.length));
  const values = sum.toSigned();
  const countRequests = (key: string): number => values[keys.indexOf(key) * fields.length] / fields[0].scale;
  expect(Math.abs(countRequests('shared:general') - 1800)).toBeLessThan(200);
  // A random word is this close to the true count with a probability below one in a million.
  expect(Math.abs(countRequests('lone:general') - 2000)).toBeGreaterThan(200);
});
