/**
 * Tests attacks on verified inputs by a coordinator, its accomplice on the committee and malicious routers. Real nodes
 * stop each attack at a specific check.
 */
import './support/without-checks';
import { type Seeds, seedsFromPlaintext } from '@secagg/crypto/internal/replication/seeds';
import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { suiteUnderTest } from '@secagg/fixtures/suite';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type Bytes, type Contribution, type PartyId, type RoundConfig, type Signed } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { sumPairLimits } from '@secagg/schema/internal/layout/signed-pairs';
import { contributionMessage, headerMessage, reportMessage } from '@secagg/schema/internal/messages/round';
import { random } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { type Attack, expectLayers } from './support/attack';
import {
  ACCOMPLICE,
  AttackHarness,
  HONEST,
  type MemberReply,
  RejectedError,
  REQUEST,
  VICTIM,
} from './support/attack-harness';
import { reheaded } from './support/forge';
import { openWithSeeds } from './support/open-sum';
import { empties, openAll, same } from './support/rounds';
import {
  MINIMUM,
  openCounts,
  openPresence,
  openSharedPair,
  raiseCount,
  requestNextAnswers,
  revealPair,
} from './support/openings';

const FORGER = ACCOMPLICE;

let harness: AttackHarness;

beforeAll(async () => {
  harness = await AttackHarness.create();
});
afterAll(() => harness.stop());

/** Returns the routers that make up the minimum together with the victim, apart from the forger. */
const listOthers = (): Identity[] => harness.others(harness.minimum).slice(1);

let requests = 0;
/** Opens a round in which the victim has a unique vector, and returns the round and that vector. */
async function victimsRound(): Promise<{ round: VerifiedRound; expected: Float64Array }> {
  const vector = await harness.victimObserves((requests += 1));
  const round = await harness.openRound();
  return { round, expected: vector(round) };
}

/** Builds a contribution that claims far more requests than the policy allows. */
function forge(round: VerifiedRound, forgery: Forgery): Bytes {
  const vector = new Float64Array(round.dimension).fill(1e5);
  return buildContribution(round, harness.identity(FORGER), vector, random, Date.now(), forgery).bytes;
}

/** Returns true if the members open a sum that includes a contribution with a false verifier share. */
async function includeFalseShare(): Promise<boolean> {
  const { round, expected } = await victimsRound();
  const others = listOthers();
  const answers = await openAll(harness, round, [
    harness.getContribution(round),
    ...empties(round, others),
    contributionMessage.decode(forge(round, 'false-share')),
  ]);
  if (same(harness.opened(round, answers, 0, [VICTIM, ...others.map(({ id }) => id)]), expected)) return false;
  expect(harness.opened(round, answers)).toEqual(expected.map((value) => value + 1e5));
  return true;
}

/** Decrypts a contribution with the seeds that these reports publish. Returns undefined if a seed is missing. */
function decryptWithDisputes(
  round: VerifiedRound,
  { ciphertext }: Contribution,
  reports: readonly Signed[],
): Float64Array | undefined {
  const { pieces } = round.epoch;
  const seeds: Seeds = new Map(
    reports
      .map(({ body }) => reportMessage.decode(body))
      .flatMap(({ member, disputes = [] }) =>
        disputes.flatMap((entry) => [...seedsFromPlaintext(pieces, member, entry.seeds)]),
      ),
  );
  return seeds.size < pieces.length ? undefined : openWithSeeds(round, VICTIM, ciphertext, seeds);
}

/**
 * Uses the victim's stolen signing key to change the challenges in its header. The signed shares are false for the new
 * query, so members that could open the boxes would publish the seeds. Returns true if the victim's vector is revealed.
 */
async function obtainSecondQuery(): Promise<boolean> {
  const { round, expected } = await victimsRound();
  const original = harness.getContribution(round);
  const { proof } = headerMessage.decode(original.header.body);
  proof?.part_digests[2].fill(0);
  const others = listOthers();
  harness.show(round, [reheaded(original, harness.identity(VICTIM), { proof }), ...empties(round, others)]);
  const vector = decryptWithDisputes(round, original, await harness.reports(round));
  return vector !== undefined && same(vector, expected);
}

/** Accepts a proof that fails, and otherwise runs the round honestly. Returns true if the victim accepts the result. */
const publishInvalidProof = (): Promise<boolean> =>
  harness.honestly(async () => {
    const { coordinator } = harness;
    const node = harness.node(VICTIM);
    const round = harness.announce({ maxParticipants: harness.minimum + 1 });
    const { key } = round;
    for (const contribution of empties(round, listOthers()))
      coordinator.local.contribute(key, contributionMessage.encode(contribution));
    const bytes = forge(round, 'invalid-proof');
    const event = { type: 'contribution-accepted', key, router: FORGER as PartyId, bytes } as const;
    coordinator.local.commit({ events: [event], reply: undefined });

    const number = round.config.round;
    const findRejection = () =>
      node.log.find((line) => line.msg === 'the outcome of the round could not be verified' && line.round === number);
    const isIncluded = async () =>
      (await node.client.status()).participations.some((entry) => entry.round === number && entry.state === 'included');
    await eventually('an outcome', async () => findRejection() !== undefined || (await isIncluded()));
    const rejection = findRejection();
    if (!rejection) return true;
    expect(() => coordinator.local.outcome(key)).toThrow('too few members have attested');
    throw new RejectedError(rejection);
  });

/** Makes up a first opening, without the answer of any honest member. */
async function skipFirstOpening(): Promise<boolean> {
  const first = await openPresence(harness);
  const pieces = first.transcript.pieces.map((entry) => ({ ...entry, words: new Uint8Array(entry.words.length) }));
  const invented = raiseCount(harness, { ...first, transcript: { ...first.transcript, answers: [], pieces } });
  return revealPair(harness, first, () => invented);
}

/** Shows the true sum of presence to one honest member, and a higher sum to the two others, who hold every piece. */
async function splitPresence(): Promise<boolean> {
  const first = await openPresence(harness);
  const raised = raiseCount(harness, first);
  return revealPair(harness, first, (id) => (id === HONEST[2] ? first.transcript : raised));
}

/** Accepts the accomplice's claim to the presence of several routers, and otherwise runs the round honestly. */
async function acceptFalsePresence(): Promise<boolean> {
  const first = await openPresence(harness, MINIMUM.routers * MINIMUM.requests);
  return revealPair(harness, first, () => first.transcript);
}

/** Shows the members a higher count of scores than the victim's, which is the only one. */
async function raiseScoreCount(): Promise<boolean> {
  const second = await openCounts(harness, await openSharedPair(harness, 1));
  const raised = raiseCount(harness, second);
  return revealPair(harness, second, () => raised);
}

type Weakening = (config: RoundConfig) => Partial<RoundConfig>;
let offeredRound = 100;

/** Offers the victim a valid round with weaker terms. */
function expectRejection(
  { config, epoch }: VerifiedRound,
  weaken: Weakening,
  layers: Attack['layers'] = ['policy.verified_inputs'],
): Promise<void> {
  const run = async () => {
    const round = (offeredRound += 1) as RoundConfig['round'];
    await harness.offer({ ...config, ...harness.createTimes(), round, ...weaken(config) }, epoch.certificate);
    return true;
  };
  return expectLayers(harness, { layers, run });
}

/** A lattice suite has no proofs. */
const withProofs = suiteUnderTest() === 'pad' ? describe : describe.skip;

withProofs('with signed pairs', () => {
  it.each<[string, Attack]>([
    ['a false share that the accomplice confirms', { layers: ['input.shares'], run: includeFalseShare }],
    ["a second query on the victim's seeds", { layers: ['box.bound'], run: obtainSecondQuery }],
    ['a result that includes an invalid proof', { layers: ['input.proof'], run: publishInvalidProof }],
  ])('stops %s', async (_name, attack) => {
    await expectLayers(harness, attack);
  });

  // The offers run last, because the victim rejects lower round numbers after it has joined one of their rounds.
  it('rejects a round without proofs', () =>
    expectRejection(harness.planRound(), () => ({ verified_inputs: undefined })));

  it('rejects a limit on scores per router', () =>
    expectRejection(harness.planRound(), () => ({ verified_inputs: { max_scored_per_router: 1 } })));

  it('rejects a higher limit on requests', () =>
    expectRejection(
      harness.planRound(),
      ({ layout }) => {
        const limit = (layout.max_requests_per_pair as number) + 1;
        const total = sumPairLimits(layout.keys, limit);
        const limits = { max_requests_per_pair: limit, max_requests_per_router: total };
        return {
          layout: { ...layout, ...limits, word_bits: layout.word_bits + 1 },
          verified_inputs: { max_scored_per_router: total },
        };
      },
      // With quotas, the store also rejects a round whose limit differs from its own.
      ['policy.layout', 'fleet.newest'],
    ));
});

withProofs('with a minimum per pair', () => {
  beforeAll(async () => {
    const layout = createSignedLayout({ pairs: { models: [REQUEST.model], maxRequests: 2500, minimum: MINIMUM } });
    harness.fleet.switchPolicy({ cluster: { layout } });
    await harness.adoptDocuments();
    await harness.acceptPolicy();
  });

  it.each<[string, Attack]>([
    ['a first opening that never took place', { layers: ['piece.agreed'], run: skipFirstOpening }],
    ['different sums of presence for different members', { layers: ['piece.agreed'], run: splitPresence }],
    ['a false proof of presence', { layers: ['input.proof'], run: acceptFalsePresence }],
  ])('stops %s', async (_name, attack) => {
    await expectLayers(harness, attack);
  });

  it("reveals the victim's pair in neither opening", async () => {
    const first = await openPresence(harness);
    expect(same(harness.opened(first.round, first.replies), first.expected)).toBe(false);
    expect(await revealPair(harness, first, () => first.transcript)).toBe(false);
  });

  it('opens the exact sum although a member is killed between the openings', async () => {
    await harness.moveToProcess(HONEST[0]);
    // With the accomplice's claim, the pair opens, so the answers contain the masks that the killed member had cached.
    harness.switchOff(['input.proof']);
    const first = await openPresence(harness, MINIMUM.routers * MINIMUM.requests);
    await harness.restart(HONEST[0]);
    expect(await revealPair(harness, first, () => first.transcript)).toBe(true);
    harness.switchOff([]);
  });
});

withProofs('with a minimum per measure', () => {
  beforeAll(async () => {
    const minimum = { ...MINIMUM, measures: { quality: MINIMUM.requests } };
    const pairs = { models: [REQUEST.model], maxRequests: 2500, minimum };
    harness.fleet.switchPolicy({
      cluster: { layout: createSignedLayout({ measures: ['success', 'quality'], pairs }) },
    });
    await harness.adoptDocuments();
  });

  it('stops a higher count of scores', () => expectLayers(harness, { layers: ['piece.agreed'], run: raiseScoreCount }));

  it("reveals the victim's scores in no opening", async () => {
    const first = await openSharedPair(harness, 1);
    const second = await openCounts(harness, first);
    const last = await requestNextAnswers(harness, second, () => second.transcript);
    const listRevealed = (replies: readonly MemberReply[]): string[] => {
      const sum = harness.opened(first.round, replies);
      return first.round.config.layout.fields.flatMap(({ name }, f) => (sum[f] === first.expected[f] ? name : []));
    };
    expect([first.replies, second.replies, last].map(listRevealed)).toEqual([
      ['presence'],
      ['presence', 'quality_presence'],
      ['samples', 'successes', 'presence', 'quality_presence'],
    ]);
  });

  it('gives no last answer without the opening of the counts', async () => {
    const first = await openSharedPair(harness, 2);
    const replies = await requestNextAnswers(harness, { ...first, stage: 'counts' }, () => first.transcript);
    expect(replies.map(({ refused }) => refused?.code)).toEqual(HONEST.map(() => 'no_decision'));
  });

  it('opens the exact sum although a member is killed before the last opening', async () => {
    await harness.moveToProcess(HONEST[0]);
    const second = await openCounts(harness, await openSharedPair(harness, 2));
    await harness.restart(HONEST[0]);
    expect(await revealPair(harness, second, () => second.transcript)).toBe(true);
  });
});
