/**
 * Runs six real nodes with the defaults of `--owners several`. Only one of them uses the model `lone`. All use the model
 * `priced`, but only that node reports its cost and quality.
 */
import { unpack, WordSum } from '@secagg/crypto/internal/pad/words';
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import { forwardRequest, type ProxiedRequest, TestProxy } from '@secagg/fixtures/proxy';
import { auditTranscript, type PublishedResult } from '@secagg/protocol';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type AnswerBody, type Bytes, type Transcript } from '@secagg/schema';
import { answerBodyMessage, answerMessage } from '@secagg/schema/internal/messages/round';
import { eventually } from '@secagg/test-support/wait';
import { onTerminal, secagg } from '../../apps/cli/test/support/secagg';
import { readStoredPieces } from '../../apps/coordinator/test/support/stored-pieces';
import { Fleet } from '../support/fleet';
import { runSecondAuditor } from '../support/transcript-audit';

jest.setTimeout(300_000);

const NODES = ['a', 'b', 'c', 'd', 'e', 'f'];
const VALUES = { quality: 0.75, cost_usd: 0.011, tokens: 1000 };
const fleet = new Fleet(NODES);
let result: PublishedResult;
/** The output of `round result`. */
let printed: Awaited<ReturnType<typeof secagg>>;
let transcript: Transcript;
let urls: string[];
let proxy: TestProxy;
/** Every message that a node has sent to the coordinator. */
const messages: ProxiedRequest[] = [];

async function report(url: string, model: string, count: number, values = {}): Promise<void> {
  const body = JSON.stringify(
    Array.from({ length: count }, () => ({
      model,
      task: 'general',
      success: true,
      latency_s: 2,
      output_tokens: 200,
      ...values,
    })),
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
  await fleet.initialise({ options: '--models lone,priced,shared --tasks chat', hasPeriods: false });
  await fleet.startCoordinator();
  await fleet.enrol();
  proxy = await TestProxy.start((request) => {
    if (request.body.length > 0) messages.push(request);
    return forwardRequest(request, fleet.url);
  });
  await fleet.startNodes({ SECAGG_COORDINATOR_URL: proxy.origin });
  urls = NODES.map((id) => fleet.node(id).url);

  for (const url of urls) await report(url, 'shared', 600, VALUES);
  for (const url of urls.slice(1)) await report(url, 'priced', 600);
  // A count at its cap would open the measure once in 30,000 rounds, so both counts remain below their caps.
  await report(urls[0], 'priced', 150, VALUES);
  await report(urls[0], 'priced', 150, { ...VALUES, quality: undefined });
  await report(urls[0], 'priced', 300);
  await report(urls[0], 'lone', 2000, VALUES);
  await fleet.runRound();
  printed = await secagg('round', 'result');
  if (printed.status !== 0) throw new Error(printed.err);
  result = JSON.parse(printed.out) as PublishedResult;
  const { cluster_hash: cluster, aggregation_round: round } = result.signal;
  transcript = await fleet.client.transcript(cluster, round);
});
afterAll(async () => {
  await fleet.close();
  await proxy.stop();
});

it('publishes the shared models, and names the lone one', async () => {
  expect(printed.err).toBe('');
  expect(Object.keys(result.signal.reward_signals)).toEqual(['priced:general', 'shared:general']);
  expect(result.withheld).toContainEqual({ key: 'lone:general', reason: 'few_routers' });
  expect((await onTerminal('round', 'result')).out.replace(/\s+/g, ' ')).toMatch(
    /too few routers had enough requests: lone.* about 3 routers with \d+ requests each/,
  );
});

it('publishes a cost and a quality only if several routers supplied them', () => {
  const { 'priced:general': priced, 'shared:general': shared } = result.details;
  expect(result.withheld.filter(({ measure }) => measure)).toEqual([
    { key: 'priced:general', measure: 'quality_score', reason: 'few_suppliers' },
    { key: 'priced:general', measure: 'cost_efficiency', reason: 'few_suppliers' },
  ]);
  expect(Object.keys(priced.unclamped)).toEqual(['success_rate', 'avg_latency', 'total_samples']);
  const truth = { quality_score: VALUES.quality, cost_efficiency: VALUES.cost_usd / VALUES.tokens };
  for (const name of ['quality_score', 'cost_efficiency'] as const)
    expect(Math.abs(Number(shared.unclamped[name]) - truth[name])).toBeLessThan(
      6 * Number(shared.standard_errors[name]),
    );
});

it('shows the operator no earlier opening', async () => {
  const { cluster_hash: cluster, aggregation_round: round } = result.signal;
  await expect(fleet.client.presence(cluster, round)).rejects.toMatchObject({ code: 'wrong_role' });
});

it('passes the second auditor', async () => {
  expect(await runSecondAuditor(fleet, result.signal.aggregation_round)).toContain('OK: round 1, 6 routers');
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
    expect.stringMatching(/decrypt lone, so.* 2,000 of this node's 3,200 requests.* 3 routers with \d+ requests/),
  ]);
  expect(await listNotes('b')).toEqual([]);
  await report(urls[0], 'lone', 10);
  expect((await fleet.status('a')).requests?.summary).toContain('10 of them are in pairs that stayed encrypted');
});

describe('after the round has ended and the services have stopped', () => {
  let audited: OpenedRound;
  let answers: AnswerBody[];
  /** Every keystream sum in the members' messages, the coordinator's database and its transcript. */
  let pieces: Bytes[];

  /** Lists the fields of a pair for which any piece has a mask. */
  function listUnmasked(key: string): string[] {
    const { config, dimension } = audited.round;
    const start = config.layout.keys.indexOf(key) * config.layout.fields.length;
    const masks = pieces.map((words) => unpack(words, 48, dimension));
    const unmasked = config.layout.fields.filter((_, f) => masks.some((words) => words[start + f] !== 0));
    return [...new Set(unmasked.map(({ name }) => name))];
  }

  beforeAll(async () => {
    await waitForAttestedOutcome();
    await fleet.services.close();
    audited = auditTranscript(fleet.directory.publicKey(), transcript) as OpenedRound;
    const stored = await readStoredPieces(fleet.directory.at('parties', 'coordinator', 'data', 'coordinator.db'));
    // Each piece arrives in all three openings.
    expect(new Set(stored.map(hex)).size).toBe(3 * audited.round.epoch.pieces.length);
    answers = messages
      .filter(({ path }) => path.endsWith('/answers'))
      .map(({ body }) => answerBodyMessage.decode(new Uint8Array(body)));
    pieces = [...stored, ...[...answers, transcript].flatMap((source) => source.pieces.map(({ words }) => words))];
  });

  it('sends masks only in answers', () => {
    const kinds = messages.flatMap(({ path }) => /\/rounds\/\d+\/(\w+)/.exec(path)?.[1] ?? []);
    // These messages contain only ciphertexts, hashes and signatures.
    const opaque = ['contributions', 'outcomes', 'reports', 'transfers', 'votes'];
    expect([...new Set(kinds)].filter((kind) => !opaque.includes(kind))).toEqual(['answers']);
  });

  it('never gives the coordinator a mask of the lone model', () => {
    expect(listUnmasked('lone:general')).toEqual(['presence']);
  });

  it("never gives the coordinator a mask of one router's cost or quality", () => {
    const all = [...new Set(audited.round.config.layout.fields.map(({ name }) => name))];
    const unmasked = listUnmasked('priced:general');
    expect(all.filter((name) => !unmasked.includes(name))).toEqual(['quality', 'cost_knot']);
    expect(listUnmasked('shared:general')).toEqual(all);
  });

  // A hash of a sum with further masks would let the coordinator test guesses of the closed values.
  it('signs no hash of any other masks', () => {
    const signed = answers.map(({ answer }) => answerMessage.decode(answer.body));
    expect(new Set(signed.map(({ decision_hash: opening }) => hex(opening))).size).toBe(3);
    for (const { config_hash: config, decision_hash: opening, hashes } of signed)
      for (const { group, piece, hash } of hashes)
        expect(pieces.map((words) => hex(domainHash('piece-sum', config, opening, group, piece, words)))).toContain(
          hex(hash),
        );
  });
});

it('yields only random words if a reader decrypts the lone model anyway', () => {
  const { contributions, pieces } = transcript;
  const { round } = auditTranscript(fleet.directory.publicKey(), transcript) as OpenedRound;
  const { keys, fields, word_bits: bits } = round.config.layout;
  const cipher = round.cipher();
  const [ciphertexts, masks] = [cipher.newSum(), cipher.newKeystreamSum()];
  for (const { ciphertext } of contributions) ciphertexts.addPacked(ciphertext as Uint8Array);
  for (const { words } of pieces) masks.addPacked(words);
  const sum = new WordSum(round.dimension, bits);
  sum.addPacked(cipher.open(ciphertexts, masks, NODES.length));
  const values = sum.toSigned();
  // No true sum exceeds 3,600 requests' worth of units, and the noise adds less than 900.
  const limits = fields.map(({ bound_units: units }) => 4500 * units);
  const countPlausible = (key: string): number =>
    limits.filter((limit, f) => Math.abs(values[keys.indexOf(key) * fields.length + f]) < limit).length;
  expect(countPlausible('shared:general')).toBe(fields.length);

  // One random word is often plausible, because words are only as wide as the largest sum. By the Chernoff bound, half
  // of n words with a mean probability p are plausible with a probability of at most (4p(1 - p))^(n/2).
  const p = limits.reduce((total, limit) => total + (2 * limit) / 2 ** bits, 0) / fields.length;
  expect((4 * p * (1 - p)) ** (fields.length / 2)).toBeLessThan(1e-9);
  expect(countPlausible('lone:general')).toBeLessThan(fields.length / 2);
});
