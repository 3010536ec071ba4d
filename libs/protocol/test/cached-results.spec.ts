/** Caches and fast paths return the same results as the computations that they replace. */
import { merkleRoot } from '@secagg/crypto/internal/transcript/merkle';
import { type MemberIndex, type Signed } from '@secagg/schema';
import { encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { proposalMessage } from '@secagg/schema/internal/messages/round';
import { encodeMemberViews, memberViews, showContribution } from '../src/core/coordinator/member-views';
import { voteReady } from '../src/core/member/vote';
import { headersRoot } from '../src/core/round/decision';
import { signDocument } from '../src/core/wire/documents';
import { getViews, openedBy } from './support/open-round';
import { catchCode, quietFleet, Scenario } from './support/scenario';
import { forge } from './support/tamper';

const fleet = quietFleet(4, 2, 4);
const scenario = new Scenario(fleet).contribute().finish();
const [member] = fleet.members;
const { round } = scenario;

describe('when the root of a list is known', () => {
  const [a, b, c, d] = round.headers;

  it('computes the roots of other lists with the same first header', () => {
    for (const list of [[a, b, c], [a, b, d], [a, d, b], [a, d], [a, d, c], [a], []])
      expect(headersRoot(list)).toEqual(merkleRoot(list.map(({ hash }) => hash)));
  });

  it('is unaffected by a caller that modifies the root', () => {
    for (let i = 0; i < 2; i++) headersRoot([a, c]).fill(0);
    expect(headersRoot([a, c])).toEqual(merkleRoot([a.hash, c.hash]));
  });
});

describe('when a member has verified a proposal', () => {
  function verifyProposal() {
    const opened = openedBy(scenario, member);
    const proposal = structuredClone(round.proposal?.signed) as Signed;
    voteReady(member.state, opened, proposal);
    return { opened, proposal };
  }

  it.each(['body', 'signature'] as const)('rejects the proposal after its %s is modified in place', (part) => {
    const { opened, proposal } = verifyProposal();
    proposal[part][proposal[part].length - 1] ^= 1;
    expect(catchCode(() => voteReady(member.state, opened, proposal))).toBe('bad_signature');
  });

  it('detects a second proposal with other reports', () => {
    const { opened, proposal } = verifyProposal();
    const first = proposalMessage.decode(proposal.body);
    const { secretKey } = fleet.coordinator.context.identity;
    const second = signDocument(proposalMessage, first.fleet, { ...first, reports: first.reports.slice(1) }, secretKey);
    expect(catchCode(() => voteReady(member.state, opened, second))).toBe('already_voted');
  });

  it('rejects the same proposal for another list of contributions', () => {
    const { proposal } = verifyProposal();
    const shorter = openedBy(scenario, member, getViews(scenario, member).slice(1));
    expect(catchCode(() => voteReady(member.state, shorter, proposal))).toBe('bad_proposal');
  });
});

describe.each([8, 9])('when the report bitmaps cover %i contributions', (routers) => {
  it('asks only 2t-1 members to answer if every box is usable', () => {
    const { round: usable } = new Scenario(quietFleet(4, 2, routers)).contribute().finish();
    expect(usable.answers.size).toBe(3);
  });

  it('requests a transfer if only the last box is unusable', () => {
    const broken = new Scenario(quietFleet(4, 2, routers));
    const [last, ...others] = [...broken.fleet.routers].reverse();
    const bytes = forge(broken.build(last), last.identity.secretKey, ({ boxes: [box, ...rest] }) => ({
      boxes: [{ ...box, ciphertext: new Uint8Array(0) }, ...rest],
    }));
    broken.fleet.coordinator.contribute(broken.key, bytes);
    expect(broken.contribute(others).finish().round.transfers.size).toBeGreaterThan(0);
  });
});

it("sends each round's own decision to the members", () => {
  new Scenario(fleet).contribute().finish().expectExactly(fleet.routers);
});

it.each([0, 23, 24, 255, 256, 65_536])('encodes %i member views like the plain encoder', (length) => {
  const bytes = Uint8Array.of(1);
  const signed = { body: bytes, signature: bytes };
  const parts = { commitments: bytes, boxes: [{ encapsulation: bytes, ciphertext: bytes }] };
  const shown = showContribution(encodeCanonical({ ...parts, header: signed, ciphertext: bytes }));
  const closed = { ...round, headers: new Array(length).fill({ ...round.headers[0], signed }) };
  const index = 0 as MemberIndex;
  const plain = encodeCanonical(memberViews(closed, index, () => parts));
  const fast = encodeMemberViews(closed, index, () => shown);
  expect(Buffer.compare(fast, plain)).toBe(0);
});
