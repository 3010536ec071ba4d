/**
 * Runs malicious committee members and routers against a real coordinator. It must publish the correct sum without them
 * and identify them, and a specific check must catch each forgery.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type CoordinatorClient } from '@secagg/coordinator-api/coordinator/coordinator-client';
import { packedLength } from '@secagg/crypto/internal/pad/words';
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import { auditTranscript } from '@secagg/protocol';
import { verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { checkRound } from '@secagg/protocol/internal/core/router/check-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type Identity, signDocument } from '@secagg/protocol/internal/core/wire/documents';
import {
  type AnswerBody,
  type Bytes,
  type ContributionHeader,
  type OpenRound,
  type PartyId,
  SecaggError,
} from '@secagg/schema';
import { type Answer, answerMessage, contributionMessage, headerMessage } from '@secagg/schema/internal/messages/round';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { random } from '@secagg/test-support/random';
import { until } from '@secagg/test-support/wait';
import { CoordinatorFleet } from '../support/fleet';
import { HttpMember, HttpRouter, operatorRequest, buildVector } from '../support/parties';
import { TestCoordinator } from '../support/test-coordinator';

type Lie = (answer: AnswerBody, liar: MaliciousHttpMember) => AnswerBody | Promise<AnswerBody>;

const fleet = new CoordinatorFleet({ preset: 'recommended-exact', routers: 5, committee: { size: 4, threshold: 2 } });
const switches = join(fleet.folder, 'checks-off');
let coordinator: TestCoordinator;
let members: HttpMember[];
let serving: Promise<void>[];

/** The malicious member. The other members wait for its answer before sending theirs. */
class MaliciousHttpMember extends HttpMember {
  lie: Lie = (answer) => answer;
  /** Produces a second answer to send after the first. */
  again: Lie | undefined;
  /** Sends random bytes instead of an answer. */
  garbage = false;
  isSilent = false;
  /** The latest round that this member answered. A slow honest member may check this during the next round. */
  answeredRound = 0;
  readonly refused: SecaggError[] = [];

  get voteSecret(): Bytes {
    return [...this.state.seats.values()].at(-1)?.secrets?.voteSecret as Bytes;
  }

  protected override async handle(
    client: CoordinatorClient,
    item: WorkItem,
    certificates: readonly Bytes[],
  ): Promise<void> {
    if (item.kind === 'answer' && (this.isSilent || this.answeredRound >= item.round)) return;
    await super.handle(item.kind === 'answer' ? this.lying(client) : client, item, certificates);
  }

  private lying(client: CoordinatorClient): CoordinatorClient {
    const sendAnswer: CoordinatorClient['sendAnswer'] = async (cluster, round, answer) => {
      const say = async (body: AnswerBody) => {
        await client.sendAnswer(cluster, round, body).catch((error: unknown) => {
          if (!(error instanceof SecaggError)) throw error;
          this.refused.push(error);
        });
      };
      if (this.garbage)
        await post(`/v1/clusters/${cluster}/rounds/${round}/answers`, random(500)).then(
          (error) => error && this.refused.push(error),
        );
      else await say(await this.lie(answer, this));
      if (this.again) await say(await this.again(answer, this));
      this.answeredRound = round;
    };
    return new Proxy(client, { get: (target, name) => (name === 'sendAnswer' ? sendAnswer : bindTo(target, name)) });
  }
}

function bindTo(target: object, name: string | symbol): unknown {
  const value: unknown = Reflect.get(target, name);
  return typeof value === 'function' ? value.bind(target) : value;
}

/** An honest member that answers only after the malicious member has. */
class DelayedMember extends HttpMember {
  protected override async handle(
    client: CoordinatorClient,
    item: WorkItem,
    certificates: readonly Bytes[],
  ): Promise<void> {
    if (item.kind === 'answer') await until(() => liar.isSilent || liar.answeredRound >= item.round);
    return super.handle(client, item, certificates);
  }
}

let liar: MaliciousHttpMember;

async function post(path: string, body: Bytes): Promise<SecaggError | undefined> {
  const response = await fetch(`${coordinator.origin}${path}`, {
    method: 'POST',
    body: Buffer.from(body),
    headers: { 'content-type': 'application/cbor' },
  });
  if (response.ok) return undefined;
  const { code, detail, ...details } = (await response.json()) as { code: 'malformed'; detail: string };
  return new SecaggError(code, detail, details);
}

beforeAll(async () => {
  writeFileSync(switches, '');
  coordinator = await TestCoordinator.spawn(
    fleet,
    fleet.config({ autoEpochs: false }),
    { TEST_CHECKS_OFF: switches },
    { build: 'with-switches' },
  );
  liar = new MaliciousHttpMember(fleet.view, fleet.routers[0]);
  members = [liar, ...fleet.routers.slice(1, 4).map((identity) => new DelayedMember(fleet.view, identity))];
  serving = members.map((member) => member.serve(() => coordinator.origin));
  await coordinator.client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }));
  await until(async () => (await coordinator.client.currentEpoch()) !== undefined);
});
afterAll(async () => {
  for (const member of members) member.stop();
  await coordinator.stop();
  await Promise.all(serving);
});

const openRound = (): Promise<OpenRound> =>
  coordinator.client.startRound(
    fleet.cluster,
    operatorRequest(fleet, fleet.operator, {
      action: 'start-round',
      cluster: fleet.cluster,
      force: true,
    }),
  );
const routers = fleet.routers.map((identity) => new HttpRouter(fleet.view, identity));

const verifyRound = (open: OpenRound): VerifiedRound => checkRound(routers[0].state, routers[0], open, Date.now());

/** Runs a round with all five routers and the malicious member. Returns whether the published sum is correct. */
async function isRight(): Promise<boolean> {
  const open = await openRound();
  const { keyDimension, keyBits } = verifyRound(open).cipher();
  pieceBytes = packedLength(keyDimension, keyBits);
  for (const router of routers) await router.send(coordinator.client, open, router.build(open, 2));
  const { round } = await settledRound();
  const transcript = await coordinator.client.transcript(fleet.cluster, round);
  try {
    const audited = auditTranscript(fleet.authority.publicKey, transcript);
    if (audited.kind !== 'opened') return false;
    const expected = buildVector(audited.round, 2 * routers.length);
    return transcript.sums.length === 1 && audited.sums[0].values.every((value, i) => value === expected[i]);
  } catch (error) {
    // The auditor runs with all checks enabled, so it rejects a corrupted sum.
    if (error instanceof SecaggError) return false;
    throw error;
  }
}

async function settledRound(): Promise<{ round: number }> {
  const latest = await coordinator.client.latestRound(fleet.cluster);
  if (!latest) throw new Error('no round');
  await until(async () => (await coordinator.client.roundStatus(fleet.cluster, latest.round))?.phase === 'published');
  return latest;
}

/** Fabricates the words of every piece in an answer, optionally with matching hashes. */
function fabricate(body: AnswerBody, self: MaliciousHttpMember, hashesFit: boolean): AnswerBody {
  const honest = answerMessage.decode(body.answer.body);
  const pieces = honest.hashes.map(({ group, piece }) => ({ group, piece, words: wrongWords(piece) }));
  if (!hashesFit) return { answer: body.answer, pieces };
  const hashes = pieces.map(({ group, piece, words }) => ({
    group,
    piece,
    hash: domainHash('piece-sum', honest.config_hash, honest.decision_hash, group, piece, words),
  }));
  return { answer: resigned({ ...honest, hashes }, self), pieces };
}

const resigned = (answer: Answer, self: MaliciousHttpMember) =>
  signDocument(answerMessage, fleet.authority.fleet, answer, self.voteSecret);
/** Returns incorrect words with a valid encoding: the right length and no trailing bits. */
const wrongWords = (piece: number): Bytes => new Uint8Array(pieceBytes).fill(piece & 0x7f, 0, pieceBytes - 1);
let pieceBytes = 0;

interface Case {
  readonly lie?: Lie;
  readonly again?: Lie;
  readonly garbage?: boolean;
  readonly isSilent?: boolean;
  /** The check that rejects the answer, or undefined if it is detected by comparison with the other answers. */
  readonly refusedAt?: string;
  readonly refusedWith?: string;
  /** The check that must be disabled for the attack to succeed. */
  readonly check?: string;
  readonly evidence?: string;
}

const lies: Record<string, Case> = {
  'fabricated sums and matching hashes': {
    lie: (answer, self) => fabricate(answer, self, true),
    check: 'piece.agreed',
    evidence: 'wrong-answer',
  },
  'fabricated sums and the original hashes': {
    lie: (answer, self) => fabricate(answer, self, false),
    check: 'answer.words',
    refusedAt: 'answer.words',
    refusedWith: 'wrong_answer',
  },
  'two answers': {
    again: (answer, self) => fabricate(answer, self, true),
    refusedAt: 'answer.once',
    refusedWith: 'duplicate',
    evidence: 'two-answers',
  },
  garbage: { garbage: true, refusedWith: 'malformed' },
  'nothing at all': { isSilent: true },
};

it.each(Object.entries(lies))(
  'publishes the correct sum if a member answers with %s',
  async (_name, { lie, again, garbage = false, isSilent = false, refusedAt, refusedWith, check, evidence }) => {
    const report = async () => {
      Object.assign(liar, { lie: lie ?? ((answer: AnswerBody) => answer), again, garbage, isSilent });
      liar.refused.length = 0;
      return isRight();
    };
    expect(await report()).toBe(true);
    expect(liar.refused.map(({ code, details }) => [code, details.check])).toEqual(
      refusedWith === undefined ? [] : [[refusedWith, refusedAt]],
    );
    if (evidence !== undefined) {
      await until(async () => (await coordinator.client.evidenceList()).some(({ kind }) => kind === evidence));
      const found = (await coordinator.client.evidenceList()).find(({ kind }) => kind === evidence) as { id: string };
      expect(verifyEvidence(fleet.authority.publicKey, await coordinator.client.evidence(found.id))).toMatchObject({
        kind: evidence,
        party: liar.identity.id,
      });
    }
    if (check === undefined) return;
    writeFileSync(switches, check);
    // Only three of the four members are asked, so it may take several rounds before the forged answer is used.
    let isTaken = false;
    for (let rounds = 0; rounds < 10 && !isTaken; rounds++) isTaken = !(await report());
    writeFileSync(switches, '');
    expect(isTaken).toBe(true);
  },
);

/** Builds a valid contribution, then alters and re-signs its header. */
function contribution(round: VerifiedRound, identity: Identity, change: Partial<ContributionHeader>): Bytes {
  const { header, ...parts } = contributionMessage.decode(
    buildContribution(round, identity, new Float64Array(round.dimension), random, Date.now()).bytes,
  );
  const body = { ...headerMessage.decode(header.body), ...change };
  return contributionMessage.encode({
    ...parts,
    header: signDocument(headerMessage, round.config.fleet, body, identity.secretKey),
  });
}

const forged: Record<
  string,
  {
    readonly layers: readonly string[];
    readonly identity?: Identity;
    readonly change?: () => Partial<ContributionHeader>;
  }
> = {
  'from an unknown router': {
    layers: ['header.certificate', 'header.signature'],
    identity: { id: 'ghost' as PartyId, secretKey: random(32) },
  },
  "in another router's name": {
    layers: ['header.signature'],
    identity: { id: fleet.routers[1].id, secretKey: random(32) },
  },
  'for another round': { layers: ['header.round'], change: () => ({ round: 999 as ContributionHeader['round'] }) },
  'for another configuration': { layers: ['header.config'], change: () => ({ config_hash: random(32) }) },
  'for another epoch': { layers: ['header.epoch'], change: () => ({ epoch_hash: random(32) }) },
  'whose parts differ from the signed digests': {
    layers: ['header.digests'],
    change: () => ({ ciphertext_digest: random(32) }),
  },
};

/** Expects each check to reject the contribution in turn, and the coordinator to accept it once all are disabled. */
async function expectLayers({ config }: VerifiedRound, bytes: Bytes, layers: readonly string[]): Promise<void> {
  for (let taken = 0; taken <= layers.length; taken++) {
    writeFileSync(switches, layers.slice(0, taken).join('\n'));
    const outcome = await coordinator.client.contribute(fleet.cluster, config.round, bytes).then(
      () => 'accepted',
      (error: SecaggError) => error.details.check,
    );
    expect(outcome).toBe(layers.at(taken) ?? 'accepted');
  }
  writeFileSync(switches, '');
}

it.each(Object.entries(forged))(
  'rejects a contribution %s',
  async (_name, { layers, identity = fleet.routers[4], change = () => ({}) }) => {
    const round = verifyRound(await openRound());
    await expectLayers(round, contribution(round, identity, change()), layers);
  },
);

it('rejects a contribution that names another group', async () => {
  const round = verifyRound(await openRound());
  const bytes = contribution(round, fleet.routers[4], { group: 1 });
  const sending = coordinator.client.contribute(fleet.cluster, round.config.round, bytes);
  await expect(sending).rejects.toMatchObject({ code: 'wrong_group', details: { check: 'header.group' } });
});
