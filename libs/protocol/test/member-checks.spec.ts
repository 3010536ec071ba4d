/** Violates one condition of a member's report, vote, transfer, answer or attestation at a time. */
import { holds } from '@secagg/crypto/internal/replication/committee';
import { type MemberIndex, type Signed } from '@secagg/schema';
import {
  abortRequestMessage,
  closingMessage,
  decisionMessage,
  headerMessage,
  proposalMessage,
  reportMessage,
  transferMessage,
  voteBodyMessage,
} from '@secagg/schema/internal/messages/round';
import { signDocument } from '../src/core/wire/documents';
import { answer, attestOutcome, takeTransfers, transferSeeds } from '../src/core/member/answer';
import { checkClosing } from '../src/core/member/check-views';
import { type MemberRound } from '../src/core/member/state';
import { askedToAbort, decidedSet, report, voteAbort, voteReady } from '../src/core/member/vote';
import { roundBinding } from '../src/core/round/verified-round';
import { commitmentsDigest } from '../src/core/wire/bindings';
import { createDecidedRound, OTHER_BINDINGS, signChanged } from './support/decided-round';
import { createAudit } from './support/minimum-round';
import { catchCode, now, random } from './support/scenario';
import { flip } from './support/tamper';

const { scenario, round, lists, open, opened, decided, proposal, reports, coordinatorKey, voteKeys } =
  createDecidedRound();
const { members } = scenario.fleet;
const [{ state }] = members;
const { epoch, cluster } = round.config;
const routers = opened.headers.map(({ header }) => header.router);
const withRounds = (rounds: Record<string, MemberRound>) => ({ ...state, rounds: new Map(Object.entries(rounds)) });
/** The member's state before it took part in the round. */
const fresh = withRounds({});
const reconfigured = { ...opened, round: { ...round, configHash: flip(round.configHash) } };
const propose = (changes: object) => signChanged(proposalMessage, proposal, changes, coordinatorKey);
const rival = propose({ reports: reports.slice(1) });

describe('the list of contributions', () => {
  const [{ views, closing }] = lists;

  it.each([...OTHER_BINDINGS, ['count', 3], ['headers_root', flip(opened.root)]])(
    'is bound to its signed %s',
    (field, value) => {
      const changed = signChanged(closingMessage, closing!, { [field]: value }, coordinatorKey);
      expect(() => checkClosing(opened, changed)).toThrow(/different round|do not match/);
    },
  );

  it('cannot contain a signed but incomplete list of commitments', () => {
    const commitments = views[0].commitments.slice(32);
    const changes = { commitments_digest: commitmentsDigest(commitments) };
    const header = signChanged(headerMessage, views[0].header, changes, members[0].identity.secretKey);
    expect(() => open(0, [{ ...views[0], header, commitments }])).toThrow('commitment list');
  });

  it('cannot contain a contribution twice', () => {
    expect(catchCode(() => open(0, [views[0], views[0]]))).toBe('duplicate');
  });

  it('must be signed', () => expect(catchCode(() => checkClosing(opened, undefined))).toBe('bad_signature'));

  it.each(['commitments', 'box'] as const)("cannot contain another router's %s", (field) => {
    expect(catchCode(() => open(0, [{ ...views[0], [field]: views[1][field] }]))).toBe('wrong_digest');
  });
});

describe('a report', () => {
  it('is repeated unchanged', () => expect(report(state, opened)).toEqual({ events: [], reply: reports[0] }));

  it.each([
    ['list', { ...opened, root: flip(opened.root) }],
    ['configuration', reconfigured],
  ])('is not repeated for another %s', (_, other) => expect(() => report(state, other)).toThrow('already reported'));

  it('is not repeated after its epoch was erased', () => {
    expect(catchCode(() => report(withRounds({ [round.key]: { epoch: 99 } }), opened))).toBe('stale_round');
  });

  it('marks unopened boxes and revoked routers as unusable', () => {
    const view = { ...state.view, revoked: new Set([state.view.certificates.get(routers[2])!.serial]) };
    const { reply } = report({ ...fresh, view }, { ...opened, seeds: opened.seeds.with(0, undefined) });
    expect([...reportMessage.decode(reply.body).usable]).toEqual([0b1010]);
  });
});

describe('a vote', () => {
  const { vote } = state.rounds.get(round.key)!;
  const abort = (known = fresh, target = round) => voteAbort(known, target, opened.member, 'policy');

  it.each(OTHER_BINDINGS)('is not cast on a proposal with another %s', (field, value) => {
    expect(catchCode(() => voteReady(fresh, opened, propose({ [field]: value })))).toBe('wrong_config');
  });

  it.each([
    ['repeats a report', reports.map(() => reports[0]), 'bad_proposal'],
    ['has too few reports', reports.slice(0, 1), 'insufficient_participants'],
  ])('is not cast on a proposal that %s', (_, listed, code) => {
    expect(catchCode(() => voteReady(fresh, opened, propose({ reports: listed })))).toBe(code);
  });

  it('for a set is repeated, even instead of an abort', () => {
    expect(voteReady(state, opened, proposal)).toEqual({ events: [], reply: vote });
    expect(abort(state)).toEqual({ events: [], reply: vote });
  });

  it('for an abort is repeated for any proposal', () => {
    const { reply } = abort();
    expect(voteReady(withRounds({ [round.key]: { epoch, vote: reply } }), opened, proposal)).toEqual({
      events: [],
      reply,
    });
  });

  it.each([
    ['with', state],
    ['without', withRounds({ [round.key]: { epoch, vote } })],
  ])('excludes a second set %s the stored proposal', (_, known) => {
    expect(catchCode(() => voteReady(known, opened, rival))).toBe('already_voted');
  });

  it('excludes a second configuration', () => {
    expect(catchCode(() => abort(state, reconfigured.round))).toBe('already_voted');
  });

  it('is not cast again after its epoch was erased', () => {
    expect(catchCode(() => abort(withRounds({ [round.key]: { epoch: 99 } })))).toBe('stale_round');
  });

  it("needs the epoch's secrets", () => expect(catchCode(() => abort({ ...fresh, seats: new Map() }))).toBe('no_seat'));

  it("is limited by its own cluster's rounds in retained epochs", () => {
    const known = withRounds({ [`${cluster}/5`]: { epoch }, [`${cluster}/9`]: { epoch: 99 }, 'other/9': { epoch } });
    const check = (base: number) =>
      catchCode(() => abort(known, { ...round, config: { ...round.config, round: (base + 2 ** 20) as never } }));
    expect([5, 6].map(check)).toEqual([undefined, 'policy']);
  });
});

describe('an abort request', () => {
  const body = { ...roundBinding(round), reason: 'policy' as const, at_ms: now + round.view.policy.clock_tolerance_ms };
  const sign = (changes: object) => signDocument(abortRequestMessage, 'local', { ...body, ...changes }, coordinatorKey);
  const check = (request?: Signed) => askedToAbort(round, { request }, now);

  it('supplies its signed reason', () => expect(check(sign({}))).toBe('policy'));

  it.each([
    ['unsigned', undefined, 'bad_signature'],
    ['for another round', sign({ round: 99 }), 'wrong_config'],
    ['in the future', sign({ at_ms: body.at_ms + 1 }), 'policy'],
  ])('is rejected if it is %s', (_, request, code) => expect(catchCode(() => check(request))).toBe(code));
});

describe('an answer', () => {
  const hash = flip(decided.decision.hash);

  it('needs a decision on the proposed set', () => {
    expect(() => decidedSet(opened, rival, decisionMessage.encode(decided.decision.decision))).toThrow('set differs');
  });

  it('does not follow an abort', () => {
    const { body } = voteAbort(fresh, round, opened.member, 'policy').reply;
    const votes = voteKeys.map((key, member) => ({
      member: member as MemberIndex,
      signature: signChanged(voteBodyMessage, { body }, {}, key).signature,
    }));
    expect(() => decidedSet(opened, proposal, decisionMessage.encode({ body, votes }))).toThrow('aborted');
  });

  it('is given for only one decision', () => {
    const second = { ...decided, decision: { ...decided.decision, hash } };
    expect(catchCode(() => answer(state, opened, second, []))).toBe('already_voted');
  });

  it("rejects another decision's first opening", () => {
    const check = (decisionHash: Uint8Array) =>
      catchCode(() =>
        answer(state, opened, { ...decided, presence: { ...createAudit(decisionHash), completed: 0 } }, []),
      );
    expect([decided.decision.hash, hash].map(check)).toEqual([undefined, 'no_decision']);
  });

  it('contains only the requested sums', () => {
    const wanted = [{ group: 0, piece: round.epoch.pieces.find((piece) => holds(opened.member, piece))! }];
    expect(answer(state, opened, decided, wanted).reply.pieces).toMatchObject(wanted);
  });
});

describe('a transfer of seeds', () => {
  const send = (from: number, to: number, source = open(from), set = decided.set) =>
    transferSeeds(members[from].state, source, { ...decided, set }, { to: to as MemberIndex, routers }, random);
  /** Delivers the transfers to the first member, which lacks the first router's seeds. */
  function receive(...transfers: Signed[]) {
    const lacking = { ...opened, seeds: opened.seeds.with(0, undefined) };
    return { ...takeTransfers(state, lacking, decided.decision, transfers), seeds: lacking.seeds[0] };
  }

  it.each([0, 4])('from member 0 cannot go to member %d', (to) => expect(catchCode(() => send(0, to))).toBe('no_seat'));

  it('omits the routers outside the decided set', () => {
    const set = { groups: [{ group: 0, members: opened.headers.slice(1) }], excluded: [] };
    const { boxes } = transferMessage.decode(send(0, 1, opened, set).body);
    expect(boxes.map(({ router }) => router)).toEqual(routers.slice(1));
  });

  it('contains only the two pieces that both members hold', () => {
    const [{ box }] = transferMessage.decode(send(0, 1).body).boxes;
    const [seedBytes, tagBytes] = [32, 16];
    expect(box.ciphertext).toHaveLength(2 * seedBytes + tagBytes);
  });

  it('takes effect only when every piece has arrived', () => {
    expect(receive(send(1, 0))).toEqual({ wrong: [], seeds: undefined });
    expect(receive(send(1, 0), send(2, 0))).toEqual({ wrong: [], seeds: opened.seeds[0] });
  });

  it('does not replace seeds that the member has, which would remain unwiped', () => {
    const own = open(0);
    const [seeds] = own.seeds;
    takeTransfers(state, own, decided.decision, [send(1, 0), send(2, 0)]);
    expect(own.seeds[0]).toBe(seeds);
  });

  it("is rejected after the epoch's secrets were erased", () => {
    expect(catchCode(() => takeTransfers({ ...state, seats: new Map() }, opened, decided.decision, []))).toBe(
      'no_seat',
    );
  });

  it('is rejected if a single seed is false', () => {
    const source = open(1);
    [...source.seeds[0]!.values()].at(-1)![0] ^= 1;
    expect(receive(send(1, 0, source), send(2, 0))).toEqual({ wrong: [routers[1]], seeds: undefined });
  });

  it.each([
    ['recipient', { to: 2 }],
    ['decision', { decision_hash: new Uint8Array(32) }],
  ])('is rejected if it names another %s', (_, changes) => {
    const changed = signChanged(transferMessage, send(1, 0), changes, voteKeys[1]);
    expect(receive(changed, send(2, 0))).toEqual({ wrong: ['unknown'], seeds: undefined });
  });
});

it.each([
  ['its round', {}, undefined],
  ['another round', { round: reconfigured.round }, 'wrong_config'],
  ['an abort', { kind: 'aborted' as never }, 'no_decision'],
])('decides whether to attest the transcript of %s', (_, changes, code) => {
  const audited = { ...scenario.audit(), ...changes };
  expect(catchCode(() => attestOutcome(state, round, opened.member, audited, scenario.transcript.sums))).toBe(code);
});
