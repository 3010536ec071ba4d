/**
 * Attacks on a fleet with verified inputs, and the invariants that they must not break. Two routers send invalid
 * vectors, one with a proof that fails and one with a false verifier share. One committee member falsifies its report.
 */
import { boxPlaintext } from '@secagg/crypto/internal/replication/seeds';
import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { authorityKeysOf, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type OpenedViews } from '@secagg/protocol/internal/core/member/check-views';
import { bitOf } from '@secagg/protocol/internal/core/round/decision';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { count, type Counts } from '@secagg/sandbox/report';
import { type OpenRound, type PartyId, type Report } from '@secagg/schema';
import { headerMessage, reportMessage } from '@secagg/schema/internal/messages/round';
import { submit, verifyOpenRound } from '@secagg/testbed/crashes/inject';
import { runRound } from '@secagg/testbed/crashes/run-round';
import { retryUntil, type Fixture } from '@secagg/testbed/crashes/fixture';
import { random } from '@secagg/test-support/random';

/** Returns the report that a member signs in place of its honest report. */
export type ReportFilter = (honest: Report, opened: OpenedViews) => Report;

const REPORT_ATTACKS = ['none', 'confirm-false-share', 'dispute-with-true-seeds', 'dispute-with-random-seeds'] as const;
type ReportAttack = (typeof REPORT_ATTACKS)[number];

/** The malicious member. It holds the first piece, whose verifier share is the one that the forger falsifies. */
const CORRUPT_MEMBER = 3;
const LIMIT_MS = 60_000;

export class InputAttacks {
  /** The malicious member's behaviour, by round. In all other rounds, the member is honest. */
  private readonly reportAttacks = new Map<number, ReportAttack>();
  /** The kinds and parties of the evidence that the attacks so far may have produced. */
  private readonly allowed = new Set<string>();
  /** The evidence that the coordinator must have, because a published round contains the disputes that prove it. */
  private readonly required = new Set<string>();
  private readonly corruptMember: PartyId;
  private readonly forgers: ReadonlyMap<Forgery, Identity>;
  private readonly shareForger: PartyId | undefined;

  /** @param coverage counts the attacks for the coverage report */
  constructor(
    private readonly fixture: Fixture,
    private readonly coverage: Counts,
  ) {
    const { members, forgers, saboteur } = fixture.fleet;
    this.corruptMember = members[CORRUPT_MEMBER];
    // A fleet with periods has no forgers, because they would raise its minimum. Its saboteur sends one kind of forgery.
    this.forgers =
      forgers.size > 0 ? forgers : new Map([[fixture.draw.pick<Forgery>(['invalid-proof', 'false-share']), saboteur]]);
    this.shareForger = this.forgers.get('false-share')?.id;
  }

  /** Applies the malicious member's behaviour to its report. */
  readonly filterReport: ReportFilter = (honest, opened) => {
    const attack = this.reportAttacks.get(honest.round) ?? 'none';
    if (honest.member !== CORRUPT_MEMBER || attack === 'none') return honest;
    const routers = opened.headers.map(({ header }) => header.router);
    const isConfirming = attack === 'confirm-false-share';
    const index = routers.findIndex((id) => (isConfirming ? id === this.shareForger : this.isMember(id)));
    if (index < 0) return honest;
    this.allowed.add(`wrong-check ${this.corruptMember}`);
    count(this.coverage, attack);
    const usable = honest.usable.slice();
    usable[index >> 3] ^= 1 << (index & 7);
    const { disputes = [], ...rest } = honest;
    if (isConfirming) return { ...rest, usable };
    const trueSeeds = boxPlaintext(opened.round.epoch.pieces, opened.member, opened.seeds[index] ?? new Map());
    const seeds = attack === 'dispute-with-true-seeds' ? trueSeeds : random(trueSeeds.length);
    return { ...rest, usable, disputes: [...disputes, { index, seeds }].sort((a, b) => a.index - b.index) };
  };

  /**
   * Runs a round under attack and checks its transcript.
   * @param isCalm whether the faults have stopped, so that every step of the attack must have its expected outcome
   */
  async runRound(isCalm = false): Promise<void> {
    const { fixture } = this;
    let attacked = 0;
    await runRound(fixture, 'attack', async ({ round, open }) => {
      attacked = round;
      this.reportAttacks.set(round, fixture.draw.pick(REPORT_ATTACKS));
      if (open) await this.forge(open, isCalm);
    });
    const outcome = fixture.rounds.get(attacked)?.outcome;
    if (outcome === 'published') await this.checkTranscript(attacked);
    else if (isCalm) fixture.fail(`expected round ${attacked} to be published despite the attack, got ${outcome}`);
  }

  /** Checks that the coordinator has valid evidence against every proven attacker, and against no other party. */
  async checkEvidence(): Promise<void> {
    const { coordinator, fleet, fail } = this.fixture;
    const list = await retryUntil(`the evidence ${[...this.required].join(', ')}`, LIMIT_MS, async () => {
      const entries = await coordinator.evidenceList();
      const found = entries.map(({ kind, party }) => `${kind} ${party}`);
      return [...this.required].every((name) => found.includes(name)) ? entries : undefined;
    });
    const authorityKeys = authorityKeysOf(verifyFleet(fleet.authority.publicKey, fleet.documents));
    for (const { id } of list) {
      const bytes = await retryUntil(`the evidence ${id}`, LIMIT_MS, () => coordinator.evidence(id));
      const { kind, party } = verifyEvidence(authorityKeys, bytes);
      if (!this.allowed.has(`${kind} ${party}`)) fail(`${party} is accused of ${kind}, which it did not commit`);
    }
  }

  private async forge(open: OpenRound, isCalm: boolean): Promise<void> {
    const { fixture } = this;
    const round = await verifyOpenRound(fixture, open);
    if (!round) return;
    for (const [forgery, identity] of this.forgers) {
      // The vector claims far more requests than the limit allows.
      const vector = new Float64Array(round.dimension).fill(1e7);
      const { bytes } = buildContribution(round, identity, vector, random, Date.now(), forgery);
      this.allowed.add(`invalid-input ${identity.id}`);
      const response = await submit(fixture, round, bytes);
      count(this.coverage, `${forgery} ${response}`);
      this.checkResponse(forgery, response, isCalm);
    }
  }

  private checkResponse(forgery: Forgery, response: string, isCalm: boolean): void {
    const expected = forgery === 'invalid-proof' ? 'bad_proof' : 'accepted';
    if (response !== expected && (isCalm || response === 'accepted'))
      this.fixture.fail(`expected the response ${expected} to the forgery ${forgery}, got ${response}`);
    // The coordinator stores this evidence after it responds, so a crash can lose it.
    if (isCalm && response === 'bad_proof') this.required.add(`invalid-input ${this.forgers.get(forgery)?.id}`);
  }

  private async checkTranscript(round: number): Promise<void> {
    const { coordinator, fleet, rounds, fail } = this.fixture;
    const transcript = await retryUntil(`the transcript of round ${round}`, LIMIT_MS, () =>
      coordinator.transcript(fleet.cluster, round),
    );
    const routers = transcript.contributions.map(({ header }) => headerMessage.decode(header.body).router);
    const participants = rounds.get(round)?.participants ?? [];
    for (const { id } of this.forgers.values())
      if (participants.includes(id)) fail(`round ${round} includes the invalid contribution from ${id}`);

    // In an epoch with an empty seat, no member has the malicious member's index, so all of them are honest.
    const reports = transcript.reports.map(({ body }) => reportMessage.decode(body));
    const forged = routers.findIndex((id) => id === this.shareForger);
    for (const { member, disputes = [], usable } of reports) {
      const disputed = disputes.map(({ index }) => routers[index]);
      const honestRouter = disputed.find((id) => id !== this.shareForger);
      if (disputed.some((id) => id === this.shareForger)) this.required.add(`invalid-input ${this.shareForger}`);
      if (member !== CORRUPT_MEMBER) {
        if (honestRouter)
          fail(`member ${member} disputes the valid contribution from ${honestRouter} in round ${round}`);
      } else if (honestRouter || (forged >= 0 && bitOf(usable, forged)))
        this.required.add(`wrong-check ${this.corruptMember}`);
    }

    // Check only the members' own contributions, because other nodes may have been revoked during the round.
    if (reports.filter(({ member }) => member !== CORRUPT_MEMBER).length < fleet.members.length - 1) return;
    for (const id of routers)
      if (this.isMember(id) && !participants.includes(id))
        fail(`round ${round} excludes the valid contribution from ${id} although every honest member reported`);
  }

  private isMember(id: PartyId): boolean {
    return this.fixture.fleet.members.includes(id);
  }
}
