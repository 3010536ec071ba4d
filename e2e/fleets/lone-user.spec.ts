/** Runs three real nodes with the defaults of `--owners several`. Only one of them uses the model `lone`. */
import { unpack, WordSum } from '@secagg/crypto/internal';
import { forwardRequest, type ProxiedRequest, TestProxy } from '@secagg/fixtures/proxy';
import { auditTranscript, type PublishedResult } from '@secagg/protocol';
import { type OpenedRound } from '@secagg/protocol/internal';
import { type Transcript } from '@secagg/schema';
import { answerBodyMessage } from '@secagg/schema/internal';
import { eventually } from '@secagg/test-support/wait';
import { onTerminal, secagg } from '../../apps/cli/test/support/secagg';
import { readStoredPieces } from '../../apps/coordinator/test/support/stored-pieces';
import { Fleet } from '../support/fleet';

jest.setTimeout(300_000);

const NODES = ['a', 'b', 'c'];
const fleet = new Fleet(NODES);
let result: PublishedResult;
/** The output of `round result`. */
let printed: Awaited<ReturnType<typeof secagg>>;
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
  const response = await fleet.fetch(`${url}/v1/observations`, { method: 'POST', headers, body });
  if (!response.ok) throw new Error(await response.text());
}

function waitForAttestedOutcome(): Promise<void> {
  const { cluster_hash: cluster, aggregation_round: round } = result.signal;
  const readOutcome = () => fleet.client.outcome(cluster, round, { waitMs: 5000 });
  return eventually('the attested outcome', async () => (await readOutcome()) !== undefined, 60_000);
}

beforeAll(async () => {
  await fleet.initialise({ options: '--models lone,shared --tasks chat', hasPeriods: false });
  await fleet.startCoordinator();
  await fleet.enrol();
  proxy = await TestProxy.start((request) => {
    if (request.body.length > 0) messages.push(request);
    return forwardRequest(request, fleet.url);
  });
  await fleet.startNodes({ SECAGG_COORDINATOR_URL: proxy.origin });
  urls = NODES.map((id) => fleet.node(id).url);

  for (const url of urls) await report(url, 'shared', 600);
  await report(urls[0], 'lone', 2000);
  await fleet.runRound();
  printed = await secagg('round', 'result');
  if (printed.status !== 0) throw new Error(printed.err);
  result = JSON.parse(printed.out) as PublishedResult;
  const { cluster_hash: cluster, aggregation_round: round } = result.signal;
  transcripts = await Promise.all([fleet.client.transcript(cluster, round), fleet.client.presence(cluster, round)]);
});
afterAll(async () => {
  await fleet.close();
  await proxy.stop();
});

it('publishes the shared model, and names the lone one', async () => {
  expect(printed.err).toBe('');
  expect(Object.keys(result.signal.reward_signals)).toEqual(['shared:general']);
  expect(result.withheld).toContainEqual({ key: 'lone:general', reason: 'few_routers' });
  expect((await onTerminal('round', 'result')).out.replace(/\s+/g, ' ')).toMatch(
    /too few routers had enough requests: lone.* about 3 routers have \d+ requests each/,
  );
});

it('lets the members attest, and warns no node of exposure', async () => {
  await waitForAttestedOutcome();
  expect(await (await fleet.fetch(`${urls[0]}/v1/status`)).text()).not.toContain('dominates_sum');
});

it('names the lone model only in the status of its user', async () => {
  const listNotes = async (id: string): Promise<string[]> =>
    ((await fleet.status(id)).due ?? []).flatMap(({ reason, detail }) =>
      reason === 'requests_encrypted' ? detail : [],
    );
  await eventually('the note', async () => (await listNotes('a')).length > 0, 60_000);
  expect(await listNotes('a')).toEqual([
    expect.stringMatching(/decrypt lone, so.* 2,000 of this node's 2,600 requests.* 3 routers have \d+ requests/),
  ]);
  expect(await listNotes('b')).toEqual([]);
  await report(urls[0], 'lone', 10);
  expect((await fleet.status('a')).requests?.summary).toContain('10 of them are in pairs that stayed encrypted');
});

describe('after the round has ended and the services have stopped', () => {
  beforeAll(async () => {
    await waitForAttestedOutcome();
    await fleet.services.close();
  });

  it('sends masks only in answers', () => {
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
    const stored = await readStoredPieces(fleet.directory.at('parties', 'coordinator', 'data', 'coordinator.db'));
    // Each of the three pieces arrives in both openings.
    expect(stored.length).toBeGreaterThanOrEqual(6);
    const answers = messages
      .filter(({ path }) => path.endsWith('/answers'))
      .map(({ body }) => answerBodyMessage.decode(new Uint8Array(body)));
    expect(answers.length).toBeGreaterThanOrEqual(4);
    const pieces = [
      ...stored,
      ...[...answers, ...transcripts].flatMap((each) => each.pieces.map(({ words }) => words)),
    ];
    const vectors = [sums[0].values, ...pieces.map((words) => unpack(words, 48, round.dimension))];
    for (const words of vectors) expect(listNonzero(words, 'lone:general')).toEqual(['presence']);
    expect(listNonzero(sums[0].values, 'shared:general')).toEqual(expect.arrayContaining(['samples', 'successes']));
  });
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
  // No true sum exceeds 2,000 requests' worth of units, and the noise adds far less than 1,000.
  const limits = fields.map(({ bound_units: units }) => 3000 * units);
  const countPlausible = (key: string): number =>
    limits.filter((limit, f) => Math.abs(values[keys.indexOf(key) * fields.length + f]) < limit).length;
  expect(countPlausible('shared:general')).toBe(fields.length);

  // One random word is often plausible, because words are only as wide as the largest sum. By the Chernoff bound, half
  // of n words with a mean probability p are plausible with a probability of at most (4p(1 - p))^(n/2).
  const p = limits.reduce((total, limit) => total + (2 * limit) / 2 ** bits, 0) / fields.length;
  expect((4 * p * (1 - p)) ** (fields.length / 2)).toBeLessThan(1e-9);
  expect(countPlausible('lone:general')).toBeLessThan(fields.length / 2);
});
