/** Warms each cache or shortcut that skips a verification, and then alters every field of the cached value in turn. */
import { type Signed } from '@secagg/schema';
import { rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { decisionMessage } from '@secagg/schema/internal/messages/round';
import { attestedOutcomeMessage } from '@secagg/schema/internal/messages/transcript';
import { merkleRoot } from '@secagg/crypto/internal/transcript/merkle';
import { verifyFleet } from '../src/core/fleet/fleet-view';
import { EarlyViews, openViews, viewChecker } from '../src/core/member/check-views';
import { decidedSet } from '../src/core/member/vote';
import { signDocument } from '../src/core/wire/documents';
import { verifyAttestedOutcome } from '../src/accountability/proofs/attested-outcome';
import { verifyDecidedRound } from '../src/accountability/proofs/decision-proof';
import { auditAfterPresence, runSteps } from '../src/auditor/audit-round';
import { verifyEpoch } from '../src/core/epoch/verified-epoch';
import { authorityOfRecord, updateFleet } from '../src/core/fleet/update-fleet';
import { headersRoot } from '../src/core/round/decision';
import { listAccepted, listAlterations } from './support/alterations';
import { getMemberIndex, getViews, openedBy } from './support/open-round';
import { createAudit } from './support/minimum-round';
import { catchCode, now, quietFleet, Scenario } from './support/scenario';

const fleet = quietFleet(3, 2, 3);
const other = quietFleet(3, 2, 3);
const { view, authority, coordinator, members } = fleet;
const scenario = new Scenario(fleet).contribute();
coordinator.tick(scenario.closeMs);
const views = getViews(scenario, members[0]);
const { transcript } = scenario.finish();
const { verified: round } = scenario.round;

describe('verified fleet documents', () => {
  it('do not validate altered documents or another authority', () => {
    const genuine = { key: authority.publicKey, documents: view.documents };
    expect(listAccepted(genuine, ({ key, documents }) => verifyFleet(key, documents))).toEqual([]);
  });

  it('do not validate an altered update', () => {
    expect(listAccepted(view.documents, (documents) => updateFleet(view, documents))).toEqual([]);
  });

  it("do not validate a proof's altered documents", () => {
    const verify = (documents: typeof view.documents) =>
      verifyDecidedRound(authority.publicKey, { ...transcript, ...documents }, view);
    expect(listAccepted(view.documents, verify)).toEqual([]);
  });

  it('do not extend a former authority key to altered documents', () => {
    const successor = { ...other.view, previous: view };
    const usesFormerKey = (documents: typeof view.documents) =>
      authorityOfRecord(successor, documents) === view.authorityKey;
    expect(listAccepted(view.documents, usesFormerKey)).toEqual([]);
  });
});

describe('a verified certificate', () => {
  const [certificate] = view.roster.certificates;

  /** Verifies a correctly signed roster whose first certificate is replaced. */
  function verifyRoster(signer: typeof fleet, first: Signed) {
    const { roster: terms, documents } = signer.view;
    const body = { ...terms, certificates: terms.certificates.with(0, first) };
    const roster = signDocument(rosterMessage, view.fleet, body, signer.authority.secretKey);
    return verifyFleet(signer.authority.publicKey, { ...documents, roster });
  }

  it('does not validate an altered certificate in the next roster', () => {
    expect(listAccepted(certificate, (signed) => verifyRoster(fleet, signed))).toEqual([]);
  });

  it("is invalid in another authority's roster", () => {
    const latest = quietFleet(3, 2, 3);
    expect(catchCode(() => verifyRoster(other, latest.view.roster.certificates[0]))).toBe('bad_signature');
  });
});

describe('a verified epoch', () => {
  const { certificate, body } = round.epoch;

  it('does not validate an altered certificate', () => {
    expect(listAccepted(certificate, (altered) => verifyEpoch(view, altered, now))).toEqual([]);
  });

  it('is invalid under a roster with other identity keys', () => {
    expect(catchCode(() => verifyEpoch(view, certificate, now))).toBeUndefined();
    expect(catchCode(() => verifyEpoch(other.view, certificate, now))).toBe('bad_signature');
  });

  it('still expires', () => {
    expect(catchCode(() => verifyEpoch(view, certificate, now))).toBeUndefined();
    expect(catchCode(() => verifyEpoch(view, certificate, body.not_after_ms + 1))).toBe('wrong_epoch');
  });
});

describe("a member's earlier checks", () => {
  const [member] = members;
  const opened = openedBy(scenario, member, views);
  const proposal = scenario.round.proposal!.signed;
  const decision = decisionMessage.encode(transcript.decision);

  it('do not validate an altered contribution', () => {
    const index = getMemberIndex(scenario, member);
    const { kemSecret } = member.state.seats.get(round.config.epoch)!.secrets!;
    const check = viewChecker(round, index, kemSecret);
    const accepted = listAccepted(views[0], (entry) => {
      const early = new EarlyViews();
      early.add(views[0], check(views[0]));
      return openViews(round, index, kemSecret, [entry], early);
    });
    expect(accepted).toEqual([]);
  });

  it('do not validate an altered proposal', () => {
    expect(listAccepted(proposal, (signed) => decidedSet(opened, signed, decision))).toEqual([]);
  });

  it('do not validate the proposal for other contributions', () => {
    decidedSet(opened, proposal, decision);
    const fewer = openedBy(scenario, member, views.slice(1));
    expect(catchCode(() => decidedSet(fewer, proposal, decision))).toBe('bad_proposal');
  });

  it('do not supply the root of another list of headers', () => {
    const [first, ...rest] = opened.headers;
    const hashes = rest.map(({ hash }) => hash);
    for (const altered of [...listAlterations(hashes).map(([, list]) => list), [...hashes, first.hash]]) {
      headersRoot(opened.headers);
      const headers = [first, ...altered.map((hash) => ({ ...first, hash }))];
      expect(headersRoot(headers)).toEqual(merkleRoot([first.hash, ...altered]));
    }
  });

  it('do not validate altered contributions after the first opening', () => {
    const presence = createAudit(scenario.audit().decision.hash);
    const audit = (entry: (typeof transcript.contributions)[number]) => {
      const contributions = transcript.contributions.with(0, entry);
      return runSteps(auditAfterPresence(authority.publicKey, { ...transcript, contributions }, presence));
    };
    expect(listAccepted(transcript.contributions[0], audit)).toEqual([]);
  });
});

describe('a verified decision', () => {
  for (const member of members.slice(0, 2)) member.attest(coordinator, scenario.key);
  const { v, ...outcome } = attestedOutcomeMessage.decode(coordinator.outcome(scenario.key));
  const { decision } = scenario.audit();
  const verify = (attested: typeof outcome) => verifyAttestedOutcome(round, { v, ...attested }, decision);

  it('does not validate an altered outcome', () => {
    expect(listAccepted(outcome, verify)).toEqual([]);
  });

  it('does not validate a vote with an added reason', () => {
    const { body, votes } = outcome.decision;
    const altered = { body, votes: votes.with(1, { ...votes[1], reason: 'no_valid_proposal' }) };
    expect(catchCode(() => verify({ ...outcome, decision: altered }))).toBe('no_decision');
  });
});
