/** The committee decrypts a model–task pair only if enough routers used it, whatever the coordinator does. */
import { pack, unpack } from '@secagg/crypto/internal/pad/words';
import { type AnswerBody, type Bytes } from '@secagg/schema';
import { findPresence } from '@secagg/schema/internal/layout/presence';
import { type Answer, answerBodyMessage, answerMessage } from '@secagg/schema/internal/messages/round';
import { auditTranscript } from '../src';
import { verifyEvidence } from '../src/accountability/evidence/verify-evidence';
import { evidenceOfLiars } from '../src/core/coordinator/standing';
import { settleAborted } from '../src/core/router/settle';
import { type LocalCoordinator } from '../src/local/local-coordinator';
import { auditAfterPresence, auditPresence, runSteps } from '../src/auditor/audit-round';
import { getRoundTimings } from '../src/core/coordinator/round-timings';
import { MaliciousMember } from './support/malicious-member';
import { createAudit, createMinimumFleet, MinimumRound, REQUESTS } from './support/minimum-round';
import { askForAll, readPresence } from './support/request-pieces';
import { catchCode, now } from './support/scenario';

const OPEN = ['all', 'three'];

/** Raises the presence of the lone pair in a packed vector by adding `units` to its word. */
function shiftLone({ config: { layout }, dimension }: MinimumRound, packed: Bytes, bits: number, units: number): Bytes {
  const words = unpack(packed, bits, dimension);
  const i = layout.keys.indexOf('lone:general') * layout.fields.length + findPresence(layout.fields);
  return pack(words.fill(words[i] + units, i, i + 1), bits);
}

describe('an honest round', () => {
  const round = new MinimumRound().contribute().finish();
  const { fleet, key, transcript } = round;

  it('reveals only presence at first, and then only the shared pairs', () => {
    expect(round.listUnmasked(readPresence(round).pieces)).toEqual([]);
    expect(round.listUnmasked(transcript.pieces)).toEqual(OPEN);
    expect(round.listOpenModels()).toEqual(OPEN);
  });

  it('lets members attest the sums and routers settle', () => {
    for (const member of fleet.members) member.attest(fleet.coordinator, key);
    expect(round.round.outcomes.size).toBe(2);
    expect(fleet.routers[1].settle(fleet.coordinator, key, round.closeMs)).toBeDefined();
  });

  it('does not accept either transcript in place of the other', () => {
    const { publicKey } = fleet.authority;
    expect(catchCode(() => auditTranscript(publicKey, readPresence(round)))).toBe('no_decision');
    expect(catchCode(() => runSteps(auditPresence(publicKey, transcript)))).toBe('no_decision');
  });
});

it('closes a pair whose third router is missing', () => {
  const round = new MinimumRound();
  expect(round.contribute(round.fleet.routers.slice(0, 4)).finish().listOpenModels()).toEqual(['all']);
});

it('leaves the histograms of closed pairs masked in both openings', () => {
  const fleet = createMinimumFleet(['success', 'latency', 'quality', 'cost', 'speed']);
  const round = new MinimumRound(fleet).contribute().finish();
  expect(round.listUnmasked(readPresence(round).pieces)).toEqual([]);
  expect(round.listUnmasked(round.transcript.pieces)).toEqual(OPEN);
});

describe('a malicious coordinator', () => {
  const round = new MinimumRound().contribute().openPresence();
  const honest = readPresence(round);
  const units = 3 * REQUESTS * round.config.layout.fields[0].scale;
  const sums = [{ group: 0, words: shiftLone(round, honest.sums[0].words, round.config.layout.word_bits, units) }];

  it('obtains only presence if it skips the first opening', () => {
    const { pieces } = askForAll(round, 0) as AnswerBody;
    expect([pieces.length, round.listUnmasked(pieces)]).toEqual([3, []]);
    expect(askForAll(round, 0, { ...honest, answers: [] })).toBe('piece.agreed');
  });

  it('cannot show one member a higher sum of presence', () => {
    expect(askForAll(round, 0, { ...honest, sums })).toBe('sum.recomputed');
    const [first, ...others] = honest.pieces;
    const pieces = [{ ...first, words: shiftLone(round, first.words, 48, -units) }, ...others];
    expect(askForAll(round, 0, { ...honest, sums, pieces })).toBe('piece.agreed');
  });

  it('cannot show the first opening of another round', () => {
    const other = new MinimumRound(round.fleet, now + 100_000);
    other.contribute().openPresence();
    expect(askForAll(round, 0, readPresence(other))).toBe('presence.audited');
  });

  it('cannot make a router settle or refund a round that stops between the openings', () => {
    const [router] = round.fleet.routers;
    const before = structuredClone(router.state.ledger);
    expect(catchCode(() => router.settleBy(honest, round.key, round.closeMs))).toBe('no_decision');
    expect(catchCode(() => settleAborted(router.state, round.key, honest.decision, round.closeMs))).toBe('no_decision');
    expect(structuredClone(router.state.ledger)).toEqual(before);
  });

  it('obtains the same pairs from every member, however often it asks', () => {
    for (const member of [0, 1, 2, 3, 0])
      expect(round.listUnmasked((askForAll(round, member, honest) as AnswerBody).pieces)).toEqual(OPEN);
  });

  it('obtains no second answer if it accepts a false proof of presence', () => {
    const forged = new MinimumRound().claimPresence(3 * REQUESTS, 'invalid-proof').openPresence();
    expect(askForAll(forged, 1, readPresence(forged))).toBe('input.proof');
  });
});

describe('a malicious router', () => {
  it('cannot open a lone pair by claiming the largest presence', () => {
    const round = new MinimumRound().claimPresence(REQUESTS).finish();
    expect(round.listUnmasked(round.transcript.pieces)).toEqual(['all', 'three', 'two']);
  });

  it('cannot prove a presence beyond the allowance for noise', () => {
    expect(() => new MinimumRound().claimPresence(1.5 * REQUESTS)).toThrow('per pair');
  });
});

describe('the committee', () => {
  it('gets twice as long for its second answers', () => {
    const round = new MinimumRound().contribute();
    const getGraceMs = () => getRoundTimings(round.round, round.fleet.coordinator.context).answerGraceMs;
    const firstMs = getGraceMs();
    round.openPresence();
    expect(getGraceMs()).toBe(2 * firstMs);
  });

  it('finishes if a member leaves between the openings', () => {
    const round = new MinimumRound().contribute().openPresence();
    expect(round.finish(round.fleet.members.slice(1)).listOpenModels()).toEqual(OPEN);
  });

  it.each(['first', 'second'])('finishes despite a wrong %s answer, and proves it', (opening) => {
    const round = new MinimumRound().contribute();
    const { fleet, key } = round;
    const liar = new MaliciousMember(fleet.members[0], (coordinator: LocalCoordinator, self) => ({
      takeAnswer: (_, bytes, nowMs) => {
        const falsify = ({ hashes }: Answer) => ({
          answer: { hashes: hashes.map((entry) => ({ ...entry, hash: new Uint8Array(32) })) },
          pieces: [],
        });
        const lies = (opening === 'second') === (round.round.presence !== undefined);
        coordinator.takeAnswer(key, lies ? self.answer(answerBodyMessage.decode(bytes), falsify) : bytes, nowMs);
      },
    }));
    const evidence: Bytes[] = [];
    const collector = { work: () => void evidence.push(...evidenceOfLiars(fleet.coordinator.state, key)) };
    expect(round.finish([liar, ...fleet.members.slice(1), collector]).listOpenModels()).toEqual(OPEN);
    expect(verifyEvidence(fleet.authority.publicKey, evidence[0])).toMatchObject({
      kind: 'wrong-answer',
      party: 'router-0',
    });
  });

  it('is not accused if a first answer arrives after the second', () => {
    const round = new MinimumRound().contribute().openPresence();
    const { fleet, key, closeMs } = round;
    const answers = [askForAll(round, 0, readPresence(round)), askForAll(round, 0)] as AnswerBody[];
    for (const answer of answers) fleet.coordinator.takeAnswer(key, answerBodyMessage.encode(answer), closeMs);
    const hashes = answers.map(({ answer }) => answerMessage.decode(answer.body).decision_hash);
    expect(hashes[0]).not.toEqual(hashes[1]);
    expect([round.finish().listOpenModels(), round.round.liars.size]).toEqual([OPEN, 0]);
  });

  it('verifies the proofs again unless it has verified them for this decision', () => {
    const round = new MinimumRound().claimPresence(3 * REQUESTS, 'invalid-proof').openPresence();
    const presence = createAudit(new Uint8Array(32));
    const steps = auditAfterPresence(round.fleet.authority.publicKey, readPresence(round), presence);
    expect(catchCode(() => runSteps(steps))).toBe('bad_proof');
  });
});
