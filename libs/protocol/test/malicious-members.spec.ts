/**
 * With as many malicious members as the committee tolerates, the round still opens the exact sum and members that
 * answer incorrectly are identified.
 */
import { type AnswerBody, type MemberIndex, type VoteBody } from '@secagg/schema';
import {
  answerBodyMessage,
  answerMessage,
  reportMessage,
  voteBodyMessage,
} from '@secagg/schema/internal/messages/round';
import { pieceHash } from '../src/core/wire/bindings';
import { signDocument } from '../src/core/wire/documents';
import { type LocalCoordinator } from '../src/local/local-coordinator';
import { MaliciousMember } from './support/malicious-member';
import { quietFleet, random, Scenario } from './support/scenario';
import { flip } from './support/tamper';

type Lies = ConstructorParameters<typeof MaliciousMember>[1];
interface Case {
  readonly lies: (scenario: Scenario) => Lies;
  /** The code with which the coordinator rejects the message, if it can detect the problem immediately. */
  readonly refused?: string;
  /** Whether the member is identified once t others have answered. */
  readonly named?: boolean;
}

/** Replaces the member's answer. */
const answering =
  (change: (body: AnswerBody, liar: MaliciousMember, scenario: Scenario) => Uint8Array): Case['lies'] =>
  (scenario) =>
  (coordinator, liar) => ({
    takeAnswer: (key, bytes, nowMs) =>
      coordinator.takeAnswer(key, change(answerBodyMessage.decode(bytes), liar, scenario), nowMs),
  });

/** Builds an answer with wrong words and matching hashes. All malicious members send the same words. */
const wrongWords = (
  body: AnswerBody,
  liar: MaliciousMember,
  scenario: Scenario,
  sent = true,
  lastByte = 0,
): Uint8Array => {
  const { verified: round, decision } = scenario.round;
  const { ciphertextBytes } = round.cipher();
  const words = (piece: number) =>
    new Uint8Array(ciphertextBytes).fill(piece & 0x7f).fill(lastByte, ciphertextBytes - 1);
  return liar.answer(body, ({ hashes }, { pieces }) => ({
    answer: {
      hashes: hashes.map(({ group, piece }) => ({
        group,
        piece,
        hash: pieceHash(round, decision?.hash as Uint8Array, group, piece, words(piece)),
      })),
    },
    pieces: sent ? pieces.map(({ group, piece }) => ({ group, piece, words: words(piece) })) : [],
  }));
};

const readyFor = (scenario: Scenario, change: (body: Extract<VoteBody, { kind: 'ready' }>) => VoteBody): VoteBody => {
  const body = voteBodyMessage.decode(scenario.round.proposal?.votedBytes as Uint8Array);
  if (body.kind !== 'ready') throw new Error('not a ready vote');
  return change(body);
};

const cases: Record<string, Case> = {
  'wrong sums with matching hashes': { lies: answering(wrongWords), named: true },
  'hashes of wrong sums and no sums': {
    lies: answering((body, liar, scenario) => wrongWords(body, liar, scenario, false)),
    named: true,
  },
  'correct hashes with different sums': {
    lies: answering((body, liar) =>
      liar.answer(body, (_, { pieces }) => ({
        pieces: pieces.map((entry) => ({ ...entry, words: flip(entry.words, 0) })),
      })),
    ),
    refused: 'wrong_answer',
  },
  'correct hashes and no sums': { lies: answering((body, liar) => liar.answer(body, () => ({ pieces: [] }))) },
  'sums with non-zero padding bits': {
    lies: answering((body, liar, scenario) => wrongWords(body, liar, scenario, true, 0xff)),
    refused: 'not_canonical',
    named: true,
  },
  'sums of the wrong length': {
    lies: answering((body, liar) =>
      liar.answer(body, (_, { pieces }) => ({
        pieces: pieces.map((entry) => ({ ...entry, words: entry.words.subarray(1) })),
      })),
    ),
    refused: 'malformed',
  },
  'a duplicate sum': {
    lies: answering((body, liar) => liar.answer(body, (_, { pieces }) => ({ pieces: [...pieces, ...pieces] }))),
    refused: 'invalid',
  },
  'too few hashes': {
    lies: answering((body, liar) =>
      liar.answer(body, ({ hashes }) => ({ answer: { hashes: hashes.slice(1) }, pieces: [] })),
    ),
    refused: 'invalid',
  },
  'hashes of pieces they do not hold': {
    lies: answering((body, liar, scenario) =>
      liar.answer(body, ({ hashes: [first] }) => ({
        answer: { hashes: scenario.round.verified.epoch.pieces.map((piece) => ({ ...first, piece })) },
        pieces: [],
      })),
    ),
    refused: 'invalid',
  },
  'an answer for another decision': {
    lies: answering((body, liar) => liar.answer(body, () => ({ answer: { decision_hash: random(32) } }))),
    refused: 'no_decision',
  },
  'an answer for another round': {
    lies: answering((body, liar) =>
      liar.answer(body, ({ round }) => ({ answer: { round: (round + 1) as typeof round } })),
    ),
    refused: 'wrong_config',
  },
  "an answer in another member's name": {
    lies: answering((body, liar) =>
      liar.answer(body, ({ member }) => ({ answer: { member: ((member + 1) % 4) as MemberIndex } })),
    ),
    refused: 'bad_signature',
  },
  'an answer from an unknown member': {
    lies: answering((body, liar) => liar.answer(body, () => ({ answer: { member: 29 as MemberIndex } }))),
    refused: 'no_seat',
  },
  'an answer signed with another key': {
    lies: answering((body, liar) =>
      answerBodyMessage.encode({
        ...body,
        answer: signDocument(
          answerMessage,
          'local',
          answerMessage.decode(body.answer.body),
          liar.member.identity.secretKey,
        ),
      }),
    ),
    refused: 'bad_signature',
  },
  'garbage instead of an answer': { lies: answering(() => garbage(100)), refused: 'malformed' },
  'two answers': {
    lies: (scenario) => (coordinator, liar) => ({
      takeAnswer: (key, bytes, nowMs) => {
        coordinator.takeAnswer(key, bytes, nowMs);
        coordinator.takeAnswer(key, wrongWords(answerBodyMessage.decode(bytes), liar, scenario), nowMs);
      },
    }),
    refused: 'duplicate',
  },
  'a vote to abort': {
    lies: (scenario) => (coordinator, liar) => ({
      takeVote: (key, vote, nowMs) =>
        coordinator.takeVote(
          key,
          liar.vote(
            vote,
            readyFor(scenario, ({ groups: _g, reports_hash: _r, ...body }) => ({
              ...body,
              kind: 'abort',
              reason: 'policy',
            })),
          ),
          nowMs,
        ),
    }),
  },
  'a vote for a set that was not proposed': {
    lies: (scenario) => (coordinator, liar) => ({
      takeVote: (key, vote, nowMs) =>
        coordinator.takeVote(
          key,
          liar.vote(
            vote,
            readyFor(scenario, (body) => ({ ...body, reports_hash: random(32) })),
          ),
          nowMs,
        ),
    }),
    refused: 'bad_proposal',
  },
  'two votes': {
    lies: (scenario) => (coordinator, liar) => ({
      takeVote: (key, vote, nowMs) => {
        coordinator.takeVote(key, vote, nowMs);
        coordinator.takeVote(
          key,
          liar.vote(
            vote,
            readyFor(scenario, (body) => ({ ...body, reports_hash: random(32) })),
          ),
          nowMs,
        );
      },
    }),
    refused: 'already_voted',
  },
  "a vote in another member's name": {
    lies: () => (coordinator) => ({
      takeVote: (key, vote, nowMs) =>
        coordinator.takeVote(key, { ...vote, member: ((vote.member + 1) % 4) as MemberIndex }, nowMs),
    }),
    refused: 'bad_signature',
  },
  'a report that marks everything unusable': reporting((report) => ({ usable: new Uint8Array(report.usable.length) })),
  'a report on other contributions': reporting(() => ({ headers_root: random(32) }), 'bad_proposal'),
  'a report on fewer contributions': reporting(({ count }) => ({ count: count - 1 }), 'bad_proposal'),
  'a report of the wrong length': reporting(() => ({ usable: new Uint8Array(2) }), 'invalid'),
  'a report with non-zero padding bits': reporting(() => ({ usable: Uint8Array.of(0xff) }), 'not_canonical'),
  'a report for another configuration': reporting(() => ({ config_hash: random(32) }), 'wrong_config'),
  'two reports': {
    lies: () => (coordinator, liar) => ({
      takeReport: (key, signed) => {
        coordinator.takeReport(key, signed);
        coordinator.takeReport(
          key,
          liar.report(signed, () => ({ usable: Uint8Array.of(0) })),
        );
      },
    }),
    refused: 'duplicate',
  },
  'garbage instead of a report': {
    lies: () => (coordinator) => ({
      takeReport: (key, { signature }) => coordinator.takeReport(key, { body: garbage(50), signature }),
    }),
    refused: 'malformed',
  },
};

/** Returns bytes that are never valid CBOR. Random bytes would sometimes begin with a valid item. */
function garbage(length: number): Uint8Array {
  return new Uint8Array(length).fill(0xff);
}

function reporting(change: Parameters<MaliciousMember['report']>[1], refused?: string): Case {
  const lies = () => (coordinator: LocalCoordinator, liar: MaliciousMember) => ({
    takeReport: (key: string, signed: Parameters<MaliciousMember['report']>[0]) =>
      coordinator.takeReport(key, liar.report(signed, change)),
  });
  return refused === undefined ? { lies } : { lies, refused };
}

describe.each([
  [4, 2],
  [7, 3],
])('with %i members and threshold %i', (size, threshold) => {
  const fleet = quietFleet(size, threshold, size);

  it.each(Object.keys(cases))('completes when t-1 members send %s', (name) => {
    const { lies, refused, named } = cases[name];
    const scenario = new Scenario(fleet).contribute(fleet.routers.slice(0, 4));
    // Make the first members malicious, because pieces are assigned to them first.
    const liars = fleet.members.slice(0, threshold - 1).map((member) => new MaliciousMember(member, lies(scenario)));
    scenario.finish([...liars, ...fleet.members.slice(threshold - 1)]).expectExactly(fleet.routers.slice(0, 4));
    for (const liar of liars) expect(new Set(liar.refused)).toEqual(new Set(refused === undefined ? [] : [refused]));
    expect([...scenario.round.liars].sort()).toEqual(named ? liars.map((_, i) => i) : []);
  });
});

it.each(['wrong sums with matching hashes', 'garbage instead of an answer', 'a report that marks everything unusable'])(
  'completes when three of ten members send %s',
  (name) => {
    const fleet = quietFleet(10, 4, 10);
    const scenario = new Scenario(fleet).contribute(fleet.routers.slice(0, 3));
    const liars = fleet.members.slice(0, 3).map((member) => new MaliciousMember(member, cases[name].lies(scenario)));
    scenario.finish([...liars, ...fleet.members.slice(3)]).expectExactly(fleet.routers.slice(0, 3));
    expect([...scenario.round.liars].sort()).toEqual(cases[name].named ? [0, 1, 2] : []);
  },
);

it('rejects a report signed for another fleet', () => {
  const fleet = quietFleet(4, 2, 4);
  const scenario = new Scenario(fleet).contribute();
  const liar = new MaliciousMember(fleet.members[0], (coordinator, self) => ({
    takeReport: (key, signed) =>
      coordinator.takeReport(
        key,
        signDocument(reportMessage, 'elsewhere', reportMessage.decode(signed.body), self.voteSecret),
      ),
  }));
  scenario.finish([liar, ...fleet.members.slice(1)]).expectExactly(fleet.routers);
  expect(new Set(liar.refused)).toEqual(new Set(['bad_signature']));
});
