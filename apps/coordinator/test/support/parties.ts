/** Test routers and members that talk to a coordinator over HTTP and hold their state in memory. */
import { CoordinatorClient } from '@secagg/coordinator-api/coordinator/coordinator-client';
import { createReadSigner } from '@secagg/fixtures/signed-reads';
import { type AuditedRound, auditTranscript } from '@secagg/protocol';
import { auditPresence } from '@secagg/protocol/internal/auditor/audit-round';
import { deriveEpoch, epochHash } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { answer, attestOutcome } from '@secagg/protocol/internal/core/member/answer';
import { checkClosing, type OpenedViews, openViews } from '@secagg/protocol/internal/core/member/check-views';
import { signEpoch, takeSeat } from '@secagg/protocol/internal/core/member/epochs';
import { evolveMember } from '@secagg/protocol/internal/core/member/role';
import { emptyMember, type MemberEvent, type MemberState } from '@secagg/protocol/internal/core/member/state';
import { askedToAbort, decidedSet, report, voteAbort, voteReady } from '@secagg/protocol/internal/core/member/vote';
import { type Step } from '@secagg/protocol/internal/core/role';
import { countOpened, limitAudit, type VerifiedPresence } from '@secagg/protocol/internal/core/round/openings';
import { roundKey, type VerifiedRound, verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { checkRound } from '@secagg/protocol/internal/core/router/check-round';
import { contribute, receiveReceipt } from '@secagg/protocol/internal/core/router/contribute';
import { evolveRouter } from '@secagg/protocol/internal/core/router/role';
import { settlePublished } from '@secagg/protocol/internal/core/router/settle';
import {
  emptyRouter,
  type RouterContext,
  type RouterEvent,
  type RouterState,
} from '@secagg/protocol/internal/core/router/state';
import { type Identity, sameBytes, signDocument } from '@secagg/protocol/internal/core/wire/documents';
import {
  type Bytes,
  type ClusterHash,
  type MemberIndex,
  type OpenRound,
  type RandomBytes,
  SecaggError,
  type Signed,
  type Transcript,
} from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { limitPresence } from '@secagg/schema/internal/layout/presence';
import { epochCertificateMessage, epochMessage } from '@secagg/schema/internal/messages/epoch';
import { operatorRequestMessage } from '@secagg/schema/internal/messages/operator';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { random } from '@secagg/test-support/random';
import { type CoordinatorFleet } from './fleet';

export const operatorRequest = (
  fleet: CoordinatorFleet,
  operator: Identity,
  request:
    | { action: 'start-epoch' | 'reload' | 'log-in' }
    | { action: 'start-round'; cluster: ClusterHash; overrides?: object; force?: true },
  issuedAtMs = Date.now(),
): Signed =>
  signDocument(
    operatorRequestMessage,
    fleet.authority.fleet,
    {
      v: 1,
      fleet: fleet.authority.fleet,
      operator: operator.id,
      nonce: random(16),
      issued_at_ms: issuedAtMs,
      ...request,
    },
    operator.secretKey,
  );

/** Builds a vector with `requests` successful requests for `m1:t1`, each taking `latency` seconds. */
export function buildVector(round: VerifiedRound, requests: number, latency = 1): Float64Array {
  const request = { model: 'm1', task: 't1', success: true, latency_s: latency };
  // Adding zero turns a negative zero into the zero that a decrypted sum has.
  const vector = accumulate(round.config.layout, [request]).vector.map((value) => requests * value + 0);
  limitPresence(round.config.layout, vector);
  return vector;
}

/** Audits the transcript of an opening before the last. */
export function auditOpening(authorityKey: Bytes, transcript: Transcript): VerifiedPresence {
  const steps = auditPresence(authorityKey, transcript);
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
  }
}

/** Replaces a party's random source and clock, to make a run deterministic. */
export interface UnsafeHost {
  readonly random: RandomBytes;
  readonly now: () => number;
}

const host: UnsafeHost = { random, now: Date.now };

export class HttpRouter implements RouterContext {
  readonly limits = {
    privacyUnit: 'request' as const,
    maxRoundRhoUnits: Number.MAX_SAFE_INTEGER,
    budget: { units: Number.MAX_SAFE_INTEGER, window: 'lifetime' as const },
    minHonestPerGroup: 1,
    unsafeNoNoise: true,
  };
  readonly state: RouterState;

  constructor(
    view: FleetView,
    readonly identity: Identity,
    private readonly unsafeHost = host,
  ) {
    this.state = emptyRouter(view);
  }

  commit<R>(step: Step<RouterEvent, R>): R {
    for (const event of step.events) evolveRouter(this.state, event);
    return step.reply;
  }

  /** Builds an encoded contribution with the given number of requests. */
  build(open: OpenRound, requests: number): Bytes {
    return this.buildFrom(open, (round) => buildVector(round, requests));
  }

  /** Builds an encoded contribution from an arbitrary vector. */
  buildFrom(open: OpenRound, vector: (round: VerifiedRound) => Float64Array): Bytes {
    const { random: draw, now } = this.unsafeHost;
    const round = checkRound(this.state, this, open, now());
    return this.commit(contribute(this.state, this, round, vector(round), draw, now()));
  }

  async send(client: CoordinatorClient, open: OpenRound, bytes: Bytes): Promise<Signed> {
    const { cluster, round } = roundConfigMessage.decode(open.announcement.body);
    const receipt = await client.contribute(cluster, round, bytes);
    this.commit(receiveReceipt(this.state, this, roundKey(cluster, round), receipt));
    return receipt;
  }

  async settle(client: CoordinatorClient, cluster: ClusterHash, round: number) {
    return this.commit(
      settlePublished(this.state, roundKey(cluster, round), await client.transcript(cluster, round), Date.now()),
    );
  }
}

export class HttpMember {
  readonly state: MemberState;
  private readonly opened = new Map<string, OpenedViews>();
  private readonly clients = new Map<string, CoordinatorClient>();
  private readonly stopped = new AbortController();
  /** The unexpected error that ended `serve`, if any. */
  failure: Error | undefined;
  /** The kinds of work that this member silently skips. */
  readonly ignores = new Set<WorkItem['kind'] | 'second-answer' | 'third-answer'>();

  constructor(
    view: FleetView,
    readonly identity: Identity,
    private readonly unsafeHost = host,
  ) {
    this.state = emptyMember(view);
  }

  commit<R>(step: Step<MemberEvent, R>): R {
    for (const event of step.events) evolveMember(this.state, event);
    return step.reply;
  }

  /** Polls for work until stopped, retrying while the coordinator is unreachable. */
  async serve(origin: () => string): Promise<void> {
    let seen: string | undefined;
    while (!this.stopped.signal.aborted) {
      const client = this.connect(origin());
      try {
        const reply = await client.work(
          this.identity.id,
          { waitMs: 2000, ...(seen ? { seen } : {}) },
          { signal: this.stopped.signal },
        );
        if (reply) {
          for (const item of reply.work.items) await this.handle(client, item, reply.work.epoch_certificates);
          // Send `seen` only if all work was handled, so that skipped work is offered again.
          const isAllHandled = !reply.work.items.some((item) => this.isIgnored(item));
          seen = isAllHandled ? reply.hash : undefined;
          if (!isAllHandled) await new Promise((resolve) => setTimeout(resolve, 50));
        }
      } catch (error) {
        if (this.stopped.signal.aborted) break;
        if (!(error instanceof SecaggError)) {
          this.failure = error as Error;
          break;
        }
        seen = undefined;
        await new Promise((resolve) => setTimeout(resolve, 50));
      }
    }
    await Promise.all([...this.clients.values()].map((client) => client.close()));
    this.clients.clear();
  }

  private connect(url: string): CoordinatorClient {
    const { authorityKey, policy } = this.state.view;
    const sign = createReadSigner(authorityKey, this.identity);
    const isRequired = policy.readers ?? policy.clusters.some(({ layout }) => layout?.pairs?.minimum?.hides_counts);
    const signRead = isRequired ? (target: string) => sign(target, this.unsafeHost.now()) : undefined;
    const client = this.clients.get(url) ?? new CoordinatorClient({ url, signRead });
    this.clients.set(url, client);
    return client;
  }

  stop(): void {
    this.stopped.abort();
    if (this.failure !== undefined) throw this.failure;
  }

  private isIgnored(item: WorkItem): boolean {
    if (this.ignores.has(item.kind)) return true;
    return 'presence_opened' in item && this.ignores.has('counts_opened' in item ? 'third-answer' : 'second-answer');
  }

  protected async handle(client: CoordinatorClient, item: WorkItem, certificates: readonly Bytes[]): Promise<void> {
    if (this.isIgnored(item)) return;
    const now = this.unsafeHost.now();
    if (item.kind === 'seat')
      return client.sendSeat(this.commit(takeSeat(this.state, this, item, this.unsafeHost.random, now)));
    if (item.kind === 'sign-epoch')
      return client.sendEpochSignature(this.commit(signEpoch(this.state, this, item.body, now)));
    const { cluster, round: number } = item;
    if (item.kind === 'arrivals') return undefined;
    const { round, member } = this.verifyRound(item.announcement, certificates);
    if (item.kind === 'abort')
      return client.sendVote(
        cluster,
        number,
        this.commit(voteAbort(this.state, round, member, askedToAbort(round, item, now))),
      );
    const opened = await this.open(client, round, member);
    if (item.kind === 'report') return client.sendReport(cluster, number, this.commit(report(this.state, opened)));
    if (item.kind === 'vote')
      return client.sendVote(cluster, number, this.commit(voteReady(this.state, opened, item.proposal)));
    if (item.kind === 'transfer') return undefined;
    if (item.kind === 'attest') return this.attest(client, round, member);
    const decided = decidedSet(opened, item.proposal, item.decision);
    const presence =
      item.presence_opened &&
      limitAudit(auditOpening(this.state.view.authorityKey, await client.presence(cluster, number)), countOpened(item));
    const body = this.commit(answer(this.state, opened, { ...decided, presence }, item.pieces));
    return client.sendAnswer(cluster, number, body);
  }

  /** Attests the round's outcome, unless its transcript fails verification. */
  private async attest(client: CoordinatorClient, round: VerifiedRound, member: MemberIndex): Promise<void> {
    const { cluster, round: number } = round.config;
    const transcript = await client.transcript(cluster, number);
    let audited: AuditedRound;
    try {
      audited = auditTranscript(this.state.view.authorityKey, transcript);
    } catch (error) {
      if (error instanceof SecaggError) return;
      throw error;
    }
    await client.sendOutcome(cluster, number, attestOutcome(this.state, round, member, audited, transcript.sums));
  }

  private verifyRound(
    announcement: Signed,
    certificates: readonly Bytes[],
  ): { round: VerifiedRound; member: MemberIndex } {
    const { epoch_hash } = roundConfigMessage.decode(announcement.body);
    const certificate = certificates
      .map((bytes) => epochCertificateMessage.decode(bytes))
      .find(({ body }) => sameBytes(epochHash(body), epoch_hash));
    if (!certificate) throw new SecaggError('wrong_epoch', 'the certificate of the epoch is missing');
    const member = epochMessage
      .decode(certificate.body)
      .members.findIndex(({ id }) => id === this.identity.id) as MemberIndex;
    return { round: verifyAnnouncement(this.state.view, deriveEpoch(certificate), announcement), member };
  }

  private async open(client: CoordinatorClient, round: VerifiedRound, member: MemberIndex): Promise<OpenedViews> {
    const key = roundKey(round.config.cluster, round.config.round);
    const held = this.opened.get(key);
    if (held) return held;
    const secrets = this.state.seats.get(round.config.epoch)?.secrets;
    if (!secrets) throw new SecaggError('no_seat', 'the secrets of the epoch are gone');
    const { views, closing } = await client.views(round.config.cluster, round.config.round, member);
    const opened = openViews(round, member, secrets.kemSecret, views);
    checkClosing(opened, closing);
    this.opened.set(key, opened);
    return opened;
  }
}
