import { boxPlaintext } from '@secagg/crypto/internal/replication/seeds';
import { type Forgery, InputProofs } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { type ClusterPolicy, type MemberIndex, type Report, type RoundConfig } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type Evidence, evidenceMessage } from '@secagg/schema/internal/messages/evidence';
import {
  contributionMessage,
  headerMessage,
  memberViewsMessage,
  reportMessage,
  roundConfigMessage,
} from '@secagg/schema/internal/messages/round';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { verifyEvidence } from '../src/accountability/evidence/verify-evidence';
import { auditFiles, splitTranscript } from '../src/auditor/transcript-files';
import { type RoundPlan } from '../src/core/coordinator/announce-round';
import { openViews } from '../src/core/member/check-views';
import { report } from '../src/core/member/vote';
import { publishedResult } from '../src/core/result/published-result';
import { configHash, verifyAnnouncement } from '../src/core/round/verified-round';
import { buildContribution } from '../src/core/router/contribute';
import { signDocument } from '../src/core/wire/documents';
import { type LocalFleetOptions } from '../src/local/local-fleet';
import { type LocalRouter } from '../src/local/local-router';
import { disputedRouters } from '../src/core/coordinator/disputes';
import { catchCode, now, plan, quietFleet, random, Scenario } from './support/scenario';

const signedLayout = createSignedLayout({
  measures: ['success', 'quality'],
  pairs: { models: ['m'], tasks: ['a', 'b'], maxRequests: 10 },
});
const noisy = { ...plan.privacy, rho: 0.5, assumedColluders: 2 };

class VerifiedScenario extends Scenario {
  override createVector(router: LocalRouter): Float64Array {
    const index = this.fleet.routers.indexOf(router);
    const row = {
      model: 'm',
      task: index % 2 ? 'a' : 'b',
      success: index % 3 > 0,
      latency_s: index,
      quality: 0.1 * index,
    };
    const rows = Array.from({ length: index }, () => row);
    return accumulate(this.config.layout, rows).vector;
  }

  forge(router: LocalRouter, forgery: Forgery): Uint8Array {
    const vector = new Float64Array(this.dimension).fill(1e6);
    return buildContribution(this.round.verified, router.identity, vector, random, now, forgery).bytes;
  }

  send(bytes: Uint8Array): string | undefined {
    return catchCode(() => this.fleet.coordinator.contribute(this.key, bytes));
  }

  /** Opens a member's views of the closed round. */
  openAs(member: number) {
    const { coordinator, members } = this.fleet;
    coordinator.tick(this.closeMs);
    const secrets = members[member].state.seats.get(this.config.epoch)?.secrets;
    if (!secrets) throw new Error('the member has no seat');
    const { views } = memberViewsMessage.decode(coordinator.views(this.key, member as MemberIndex));
    return { secrets, views, opened: openViews(this.round.verified, member as MemberIndex, secrets.kemSecret, views) };
  }

  /** Submits a member's report after modifying it. */
  reportFalsely(member: number, change: (honest: Report) => Partial<Report>): void {
    const { secrets, opened } = this.openAs(member);
    const honest = reportMessage.decode(report(this.fleet.members[member].state, opened).reply.body);
    const signed = signDocument(reportMessage, this.config.fleet, { ...honest, ...change(honest) }, secrets.voteSecret);
    this.fleet.coordinator.takeReport(this.key, signed);
  }

  get evidence(): Uint8Array[] {
    return [...this.fleet.coordinator.state.misbehaviour.values()].map(({ evidence }) => evidence);
  }

  get convictions(): string[] {
    const proven = this.evidence.map((evidence) => verifyEvidence(this.fleet.authority.publicKey, evidence));
    return proven.map(({ kind, party }) => `${kind} ${party}`).sort();
  }
}

function start(
  changes: Partial<RoundPlan> = {},
  cluster: Partial<ClusterPolicy> = {},
  options: Partial<LocalFleetOptions> = {},
) {
  const terms = { privacy_units: ['request' as const], layout: signedLayout, ...cluster };
  const policy = { protocol_versions: [1, 3, 4] };
  return new VerifiedScenario(quietFleet(7, 3, 9, { policy, ...options, cluster: terms }), changes);
}

/** Runs a round in which router-8 forges its proof and the others are honest. */
function startAttacked(forgery: Forgery, cluster: Partial<ClusterPolicy> = {}) {
  const scenario = start({}, cluster);
  const [honest, attacker] = [scenario.fleet.routers.slice(0, 8), scenario.fleet.routers[8]];
  const code = scenario.contribute(honest).send(scenario.forge(attacker, forgery));
  return { scenario, honest, attacker, code };
}

afterEach(() => jest.restoreAllMocks());

describe('with honest routers', () => {
  it('opens the exact sum, and the transcript files verify', () => {
    const scenario = start().contribute().finish();
    scenario.expectExactly(scenario.fleet.routers);
    const files = splitTranscript(
      scenario.fleet.authority.publicKey,
      scenario.transcript,
      publishedResult(scenario.audit()),
    );
    expect(auditFiles(files).audited.kind).toBe('opened');
    expect(scenario.convictions).toEqual([]);
  });

  it('adds the truncation of the noise to delta', () => {
    const { cost } = start({ privacy: noisy, minParticipantsPerGroup: 5 }).contribute().finish().audit();
    expect((cost.delta - 1e-6) / ((1 + Math.exp(cost.epsilon)) * 9 * 2 ** -56)).toBeCloseTo(1, 4);
  });
});

describe('with a malicious router', () => {
  it.each([
    ['invalid-proof', 'bad_proof', []],
    ['false-share', undefined, [{ router: 'router-8', reason: 'unusable' }]],
  ] as const)('excludes and names the sender of an %s', (forgery, expectedCode, leftOut) => {
    const { scenario, honest, code } = startAttacked(forgery);
    expect(code).toBe(expectedCode);
    scenario.finish().expectExactly(honest);
    expect(scenario.audit().set.excluded).toEqual(leftOut);
    expect(scenario.convictions).toEqual(['invalid-input router-8']);
  });

  it('quarantines the router in later rounds if the policy has a quarantine', () => {
    const { scenario, attacker } = startAttacked('invalid-proof', { quarantine_rounds: 2 });
    const next = new VerifiedScenario(scenario.finish().fleet);
    expect(next.send(next.build(attacker))).toBe('quarantined');
    expect(next.send(next.build(scenario.fleet.routers[0]))).toBeUndefined();
  });

  it('fails the audit if the coordinator accepts an invalid proof', () => {
    const scenario = start();
    const bytes = scenario.forge(scenario.fleet.routers[8], 'invalid-proof');
    const { coordinator, routers } = scenario.fleet;
    const event = { type: 'contribution-accepted', key: scenario.key, router: routers[8].identity.id, bytes } as const;
    coordinator.commit({ events: [event], reply: undefined });
    scenario.contribute(routers.slice(0, 8)).finish();
    expect(() => scenario.audit()).toThrow('router-8 fails its proof of validity');
  });

  it('cannot make a member evaluate a second query on the same boxes', () => {
    const scenario = start().contribute();
    const { secrets, views } = scenario.openAs(0);
    const header = headerMessage.decode(views[0].header.body);
    header.proof?.part_digests[2].fill(0);
    const signed = signDocument(
      headerMessage,
      scenario.config.fleet,
      header,
      scenario.fleet.routers[0].identity.secretKey,
    );
    const opened = openViews(scenario.round.verified, 0 as MemberIndex, secrets.kemSecret, [
      { ...views[0], header: signed },
    ]);
    expect([...opened.faults.values()]).toEqual(['box.bound']);
    expect(opened.disputed?.size).toBe(0);
  });

  it('rejects a header without a proof', () => {
    const scenario = start();
    const [router] = scenario.fleet.routers;
    const contribution = contributionMessage.decode(scenario.build(router));
    const body = { ...headerMessage.decode(contribution.header.body), proof: undefined };
    const header = signDocument(headerMessage, scenario.config.fleet, body, router.identity.secretKey);
    expect(scenario.send(contributionMessage.encode({ ...contribution, header }))).toBe('invalid');
  });
});

describe('with t - 1 malicious members', () => {
  it('excludes a false share that they confirm, and names them', () => {
    const { scenario, honest } = startAttacked('false-share');
    // The first piece is the one that members 0 and 1 do not hold.
    for (const member of [5, 6])
      scenario.reportFalsely(member, () => ({ usable: Uint8Array.of(255, 1), disputes: undefined }));
    scenario.finish(scenario.fleet.members.slice(0, 5)).expectExactly(honest);
    expect(scenario.convictions).toEqual(['invalid-input router-8', 'wrong-check router-5', 'wrong-check router-6']);
  });

  it('includes a valid contribution that they dispute, and names them', () => {
    const scenario = start().contribute();
    const trueSeeds = boxPlaintext(
      scenario.round.verified.epoch.pieces,
      5 as MemberIndex,
      scenario.openAs(5).opened.seeds[0] ?? new Map(),
    );
    for (const [member, seeds] of [
      [5, trueSeeds],
      [6, random(trueSeeds.length)],
    ] as const)
      scenario.reportFalsely(member, () => ({ usable: Uint8Array.of(254, 1), disputes: [{ index: 0, seeds }] }));
    scenario.finish(scenario.fleet.members.slice(0, 5)).expectExactly(scenario.fleet.routers);
    expect(scenario.convictions).toEqual(['wrong-check router-5', 'wrong-check router-6']);
  });

  it('includes a contribution that they reject while honest members are slow', () => {
    const scenario = start().contribute();
    const { coordinator, members, routers } = scenario.fleet;
    for (const member of [5, 6]) scenario.reportFalsely(member, () => ({ usable: Uint8Array.of(254, 1) }));
    for (const member of members.slice(0, 3)) member.work(coordinator, scenario.closeMs);
    coordinator.tick(scenario.closeMs + coordinator.context.timings.reportGraceMs);
    scenario.finish(members.slice(0, 5)).expectExactly(routers);
  });

  it('proposes at the timeout if the slow members never report', () => {
    const scenario = start().contribute();
    const { coordinator, members } = scenario.fleet;
    for (const member of [5, 6]) scenario.reportFalsely(member, () => ({ usable: Uint8Array.of(254, 1) }));
    for (const member of members.slice(0, 3)) member.work(coordinator, scenario.closeMs);
    coordinator.tick(scenario.closeMs + coordinator.context.timings.proposalTimeoutMs);
    expect(scenario.round.proposal?.set.excluded).toEqual([{ router: 'router-0', reason: 'unusable' }]);
  });

  it('waits longer for the reports of a large round', () => {
    const { fleet, round, closeMs } = start().contribute();
    const { coordinator } = fleet;
    const { proposalTimeoutMs } = coordinator.context.timings;
    // Only the number of headers matters before the first report.
    Object.assign(round, { headers: Array.from({ length: 6000 }, () => round.headers[0]) });
    coordinator.tick(closeMs + 2 * proposalTimeoutMs);
    expect(round.phase).toBe('checking');
    coordinator.tick(closeMs + 10 * proposalTimeoutMs);
    expect(round.abortReason).toBe('no_valid_proposal');
  });

  it('stops reading a report at its first unjustified dispute', () => {
    const scenario = start().contribute();
    const disputes = scenario.openAs(6).opened.seeds.map((seeds = new Map(), index) => ({
      index,
      seeds: boxPlaintext(scenario.round.verified.epoch.pieces, 6 as MemberIndex, seeds),
    }));
    const recomputations = jest.spyOn(InputProofs.prototype, 'findFalseShares');
    scenario.reportFalsely(6, () => ({ disputes }));
    scenario.finish(scenario.fleet.members.slice(0, 6));
    expect(recomputations).toHaveBeenCalledTimes(1);
    expect(disputedRouters(scenario.round)).toEqual(['router-0']);
    expect(scenario.convictions).toEqual(['wrong-check router-6']);
  });

  it('rejects a dispute of a contribution that does not exist', () => {
    const disputes = [{ index: 9, seeds: random(32) }];
    expect(
      catchCode(() =>
        start()
          .contribute()
          .reportFalsely(6, () => ({ disputes })),
      ),
    ).toBe('invalid');
  });
});

describe('when a bug makes members compute wrong shares', () => {
  it('publishes no seeds of honest routers', () => {
    const scenario = start().contribute();
    jest.spyOn(InputProofs.prototype, 'confirmsShares').mockReturnValue(false);
    const reports = [...scenario.finish().round.reports.values()];
    expect(scenario.round.phase).toBe('aborted');
    expect(reports.map((entry) => entry.report.disputes)).toEqual(Array(7).fill(undefined));
  });
});

describe('forged evidence', () => {
  const { scenario } = startAttacked('false-share');
  const ownSeeds = scenario.openAs(2).opened.seeds[0];
  scenario.reportFalsely(6, () => ({ usable: Uint8Array.of(255, 1), disputes: undefined }));
  scenario.finish(scenario.fleet.members.slice(0, 6));
  const [againstRouter, againstMember] = scenario.evidence.map(evidenceMessage.decode);
  const { view, authority, coordinator } = scenario.fleet;
  const verify = (evidence: Evidence, party: string) => () => {
    const certificates = [view.signedCertificates.get(party as never)].filter((signed) => signed !== undefined);
    verifyEvidence(authority.publicKey, evidenceMessage.encode({ ...evidence, party: party as never, certificates }));
  };

  it('cannot convict an honest router', () => {
    const { header, ciphertext, commitments } = contributionMessage.decode(
      [...coordinator.contributions(scenario.key).values()][0],
    );
    const [[piece, seed]] = ownSeeds ?? [];
    const frame = (input: Evidence['input']) =>
      verify({ ...againstRouter, statements: [header, againstRouter.statements[1]], input }, 'router-0');
    expect(frame({ ciphertext })).toThrow('the proof is valid');
    expect(frame(againstRouter.input)).toThrow('the ciphertext does not match');
    expect(frame({ ciphertext, commitments, opening: { piece, seed } })).toThrow('the verifier share is correct');
    expect(frame({ ciphertext, commitments, opening: { piece, seed: random(32) } })).toThrow(
      'does not match its commitment',
    );
  });

  it.each<[string, Partial<RoundConfig['layout']>]>([
    ['histograms', { input: 'requests', fields: buildSignedFields(createSignedLayout()) }],
    ['only successes', { input: 'requests', fields: buildSignedFields(createSignedLayout({ measures: ['success'] })) }],
    ['signals', { input: 'signals', fields: buildSignedFields(createSignedLayout({ input: 'signals' })) }],
    ['a count of latencies', { fields: defaultFields({ latencySamples: true }) }],
  ])('is invalid if it announces %s without signed pairs', (_name, change) => {
    const withoutPairs = { ...scenario.config.layout, input: undefined, max_requests_per_pair: undefined };
    const layout = { ...withoutPairs, ...change, word_bits: 47 };
    const config = { ...scenario.config, v: change.input ? (3 as const) : (1 as const), layout };
    const { id, secretKey } = scenario.fleet.routers[8].identity;
    const announcement = signDocument(roundConfigMessage, view.fleet, config, secretKey);
    const body = {
      ...headerMessage.decode(againstRouter.statements[0].body),
      config_hash: configHash(announcement.body),
    };
    const statements = [signDocument(headerMessage, view.fleet, body, secretKey), announcement];
    expect(verify({ ...againstRouter, statements }, id)).toThrow(
      expect.objectContaining({ code: 'invalid', message: expect.stringMatching(/^verified inputs /) }),
    );
  });

  it.each([
    [0, true, 'did not confirm this share'],
    [2, true, 'did not confirm this share'],
    [0, false, 'does not dispute'],
    [2, false, 'the dispute is justified'],
  ])('cannot convict honest member %i (with a seed: %s)', (member, hasSeed, message) => {
    const signed = [...scenario.round.reports.values()].filter((entry) => entry.report.member === member)[0].signed;
    const input = { ...againstMember.input, ...(hasSeed ? {} : { opening: undefined }) };
    const statements = [signed, ...againstMember.statements.slice(1)];
    expect(verify({ ...againstMember, statements, input }, `router-${member}`)).toThrow(message);
  });
});

describe('an announcement', () => {
  const { config, fleet, round } = start();
  const { layout, privacy } = config;

  it.each<[string, Partial<RoundConfig>]>([
    ['requires verified inputs', { verified_inputs: undefined }],
    ['limit per pair is 11', { layout: { ...layout, max_requests_per_pair: 11, word_bits: 40 } }],
    ['no limit on scores', { verified_inputs: { max_scored_per_router: 10 } }],
    ['clip norm', { privacy: { ...privacy, clip_norm: privacy.clip_norm - 1 } }],
  ])('is rejected with "%s" if the coordinator weakens it', (message, change) => {
    const signed = signDocument(
      roundConfigMessage,
      config.fleet,
      { ...config, ...change },
      fleet.coordinator.context.identity.secretKey,
    );
    expect(() => verifyAnnouncement(fleet.view, round.verified.epoch, signed)).toThrow(message);
  });

  it.each<[string, Partial<RoundPlan>]>([
    ['with the privacy unit router', { privacy: { ...plan.privacy, unit: 'router', routerClipNorm: 1000 } }],
    ['cannot be combined with vectors', { keys: [], fields: [], vector: { length: 8, l2Bound: 1 } }],
    ['require the suite pad', { suite: 'rlwe-4096' }],
  ])('cannot be planned if verified inputs fail with "%s"', (message, change) => {
    expect(() => new VerifiedScenario(fleet, change)).toThrow(message);
  });
});
