/**
 * Targets for rounds with verified inputs. Besides surviving every input, the coordinator must accept only valid proofs
 * and build only valid evidence, and evidence must never name an honest party.
 */
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import { ProvenMisbehaviour, verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { receiveReport } from '@secagg/protocol/internal/core/coordinator/decide-round';
import { evidenceOfDisputes } from '@secagg/protocol/internal/core/coordinator/disputes';
import { checkContribution } from '@secagg/protocol/internal/core/coordinator/receive-contribution';
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { openViews } from '@secagg/protocol/internal/core/member/check-views';
import { type Bytes, type MemberIndex } from '@secagg/schema';
import { evidenceMessage } from '@secagg/schema/internal/messages/evidence';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import {
  contributionMessage,
  headerMessage,
  memberViewsMessage,
  reportMessage,
} from '@secagg/schema/internal/messages/round';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { envelope, type Fixture, getMessages, recomputeHeader } from '../fixture';
import { mutateMessage } from '../mutate/message';
import { GUILTY } from '../verified-fixture';
import { CRUDE, plain, signHeader } from './inputs';
import { type Make, type Target, Violation } from './target';

const WORD_BYTES = 6;
/** A member that holds the piece whose verifier share is false. */
const MEMBER = 1 as MemberIndex;

export function verifiedInputTargets(fixture: Fixture): Target[] {
  // Evidence is not signed again, because a changed statement with a valid signature would convict its signer.
  const changedEvidence = plain(fixture, evidenceMessage.type);
  const run = (input: Bytes) => checkEvidence(fixture, input);
  return [
    { name: 'checkContribution', weight: 0.5, make: changedCiphertexts(fixture), run: checkCiphertext(fixture) },
    { name: 'openViews with a changed proof', weight: 0.25, make: changedViews(fixture), run: checkViews(fixture) },
    { name: 'evidenceOfDisputes', weight: 0.5, make: changedDisputes(fixture), run: settleDisputes(fixture) },
    { name: 'verifyEvidence', weight: 0.75, make: changedEvidence, run },
    { name: 'verifyEvidence with a changed announcement', weight: 0.75, make: changedAnnouncements(fixture), run },
  ];
}

/** Verifies evidence, and throws a {@link Violation} if it names a party that has not misbehaved. */
function checkEvidence({ fleet }: Fixture, bytes: Bytes): void {
  const { kind, party } = verifyEvidence(fleet.authority.publicKey, bytes);
  const guilty = kind === 'invalid-input' || kind === 'wrong-check' ? GUILTY[kind] : [];
  if (!guilty.includes(party)) throw new Violation(`${kind} evidence names the honest party ${party}`);
}

/** Returns the party that the coordinator's own evidence names. Such evidence must always verify. */
function readAccused({ fleet }: Fixture, evidence: Bytes): string {
  const proven = unlessRefused(() => verifyEvidence(fleet.authority.publicKey, evidence));
  if (!proven) throw new Violation('the coordinator built evidence that does not verify');
  return proven.party;
}

/** Changes one word of a ciphertext, and updates the signed digest so that only the proof can reject the change. */
function changedCiphertexts(fixture: Fixture): Make {
  const seeds = getMessages(fixture, contributionMessage.type, fixture.rounds.collecting);
  return (draw) => {
    const contribution = contributionMessage.decode(draw.pick(seeds));
    const ciphertext = contribution.ciphertext.slice();
    const start = WORD_BYTES * draw.below(ciphertext.length / WORD_BYTES);
    if (draw.chance(0.2)) ciphertext.fill(255, start, start + WORD_BYTES);
    else ciphertext[start + draw.below(WORD_BYTES)] ^= 1 << draw.below(8);
    const header = signHeader(fixture, contribution.header, recomputeHeader({ ...contribution, ciphertext }));
    return contributionMessage.encode({ ...contribution, ciphertext, header });
  };
}

function checkCiphertext(fixture: Fixture): Target['run'] {
  const round = roundOf(fixture.fleet.coordinator.state, fixture.rounds.collecting).verified;
  return (input) => {
    try {
      checkContribution(fixture.fleet.view, round, input);
    } catch (error) {
      if (error instanceof ProvenMisbehaviour) readAccused(fixture, error.evidence);
      throw error;
    }
    throw new Violation('a changed ciphertext passed the public verification');
  };
}

/** Mutates the header of an honest router and re-signs it, as an attacker with the router's signing key could. */
function changedViews(fixture: Fixture): Make {
  const message = memberViewsMessage.decode(fixture.fleet.coordinator.views(fixture.rounds.checking, MEMBER));
  const [view] = message.views;
  const others = message.views.map(({ header }) => header.body);
  return (draw) => {
    const header = signHeader(fixture, view.header, mutateMessage(view.header.body, draw, others, CRUDE));
    return memberViewsMessage.encode({ ...message, views: [{ ...view, header }] });
  };
}

function checkViews({ fleet, rounds, memberOf }: Fixture): Target['run'] {
  const round = roundOf(fleet.coordinator.state, rounds.checking).verified;
  const kemSecret = memberOf(MEMBER).state.seats.get(round.config.epoch)?.secrets?.kemSecret as Bytes;
  return (input) => {
    const { disputed } = openViews(round, MEMBER, kemSecret, memberViewsMessage.decode(input).views);
    if (disputed?.size) throw new Violation("a member would publish an honest router's seeds");
  };
}

/** Replaces the disputes of a member's report, and re-signs the report. */
function changedDisputes(fixture: Fixture): Make {
  const bodies = getMessages(fixture, reportMessage.type, fixture.rounds.checking);
  const reports = bodies.map((body) => reportMessage.decode(body));
  const revealed = reports.flatMap(({ disputes = [] }) => disputes.map(({ seeds }) => seeds));
  if (revealed.length === 0) throw new Error('expected the reports in the fixture to contain disputes');
  return (draw) => {
    const report = draw.pick(reports);
    const disputes = Array.from({ length: 1 + draw.below(2) }, () => ({
      index: draw.below(report.count + 1),
      seeds: draw.chance(0.6) ? draw.pick(revealed) : draw.bytes(draw.pick([0, 1, 32, revealed[0].length, 8192])),
    }));
    const body = reportMessage.encode({ ...report, disputes });
    return signedMessage.encode(envelope(reportMessage.type, report.fleet, body, fixture.voteSecrets[report.member]));
  };
}

/** Every dispute that the coordinator accepts must convict either its author or the router that forged a share. */
function settleDisputes(fixture: Fixture): Target['run'] {
  const { coordinator } = fixture.fleet;
  const key = fixture.rounds.checking;
  const state = roundOf(coordinator.state, key);
  return (input) => {
    const signed = signedMessage.decode(input);
    receiveReport(coordinator.state, key, signed);
    const report = reportMessage.decode(signed.body);
    const reports = new Map([[report.member, { signed, report }]]);
    const evidence = evidenceOfDisputes({ ...state, reports }, coordinator.contributions(key));
    if (evidence.length === 0) throw new Violation('a dispute convicts no party');
    const suspects = [fixture.memberOf(report.member).identity.id, ...GUILTY['invalid-input']];
    for (const party of evidence.map((bytes) => readAccused(fixture, bytes)))
      if (!suspects.includes(party)) throw new Violation(`a dispute convicts the honest party ${party}`);
  };
}

/**
 * Mutates the announcement in `invalid-input` evidence, and binds the header to the result. The announcement's
 * signature is not checked, so any enrolled router can make a verifier set up a proof system with parameters like these.
 */
function changedAnnouncements(fixture: Fixture): Make {
  const seeds = getMessages(fixture, evidenceMessage.type)
    .map((bytes) => evidenceMessage.decode(bytes))
    .filter(({ kind }) => kind === 'invalid-input');
  return (draw) => {
    const evidence = draw.pick(seeds);
    const [header, announcement] = evidence.statements;
    const body = mutateMessage(announcement.body, draw, [], CRUDE);
    const bound = headerMessage.encode({
      ...headerMessage.decode(header.body),
      config_hash: domainHash('round-config', body),
    });
    return evidenceMessage.encode({
      ...evidence,
      statements: [signHeader(fixture, header, bound), { ...announcement, body }],
    });
  };
}
