/**
 * A fleet of real nodes with the recommended policy and a malicious coordinator. The coordinator can send each
 * committee member any work and any views, and it records what they sign. One of the four members (any two can open a
 * vector) is its accomplice. It knows the data of every router except the victim, so it offers rounds only to the
 * victim, and the harness contributes zeros for the others.
 *
 * The file exceeds 400 lines because each method builds one message for attacks, and all methods share one state.
 */
/* eslint-disable max-lines */
import { type IncomingMessage, type ServerResponse } from 'node:http';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { signMessage } from '@secagg/crypto';
import { type LogLine } from '@secagg/fixtures/logged-process';
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { deriveEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { clusterPolicy } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { takeFreshness } from '@secagg/protocol/internal/core/fleet/freshness';
import { recommendQuorum } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { type CheckedHeader, headerHash, headersRoot } from '@secagg/protocol/internal/core/round/decision';
import { getPeriodMinimum } from '@secagg/protocol/internal/core/round/periods';
import {
  deriveRound,
  roundBinding,
  roundKey,
  type VerifiedRound,
} from '@secagg/protocol/internal/core/round/verified-round';
import { type Identity, signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { LocalMember } from '@secagg/protocol/internal/local/local-member';
import {
  type Bytes,
  type Contribution,
  type Decision,
  type EpochCertificate,
  type MemberIndex,
  type Report,
  type RoundConfig,
  type Signed,
  type Vote,
  type VoteBody,
} from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import {
  epochCertificateMessage,
  epochMessage,
  epochSignatureMessage,
  seatMessage,
} from '@secagg/schema/internal/messages/epoch';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import {
  abortRequestMessage,
  answerBodyMessage,
  answerMessage,
  closingMessage,
  contributionMessage,
  decisionMessage,
  headerMessage,
  type MemberView,
  memberViewsMessage,
  proposalMessage,
  receiptMessage,
  reportMessage,
  roundConfigMessage,
  transferMessage,
  voteBodyMessage,
  voteMessage,
} from '@secagg/schema/internal/messages/round';
import { openRoundMessage, type WorkItem, workMessage } from '@secagg/schema/internal/messages/work';
import { random } from '@secagg/test-support/random';
import { eventually, pollUntil } from '@secagg/test-support/wait';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { CoordinatorDouble } from '../../support/coordinator-double';
import { NodeFleet, type NodeFleetOptions } from '../../support/fleet';
import { TestNode } from '../../support/test-node';
import { emptyContribution } from './forge';
import { keystreamSum, openSum } from './open-sum';

/** The checks that are disabled in this process. Specs substitute this module for the library's. */
const { off } = jest.requireActual<{ off: Set<string> }>('../../../../../libs/protocol/test/support/disabled-checks');

export const HONEST = ['router-0', 'router-1', 'router-2'] as const;
export const ACCOMPLICE = 'router-3';
export const VICTIM = 'router-4';

const WORK_POLL_MS = 2000;
/** The victim's requests belong to the only signed pair. */
export const REQUEST = { model: 'm1', task: 'general', success: true, latency_s: 1 };

type RoundItem = Exclude<WorkItem, { kind: 'seat' | 'sign-epoch' }>;
type Part = 'reports' | 'votes' | 'answers' | 'transfers';

/** The message that a member sent, or the log line that explains why it sent none. */
export type MemberReply =
  | { readonly sent: Bytes; readonly refused?: undefined }
  | { readonly sent?: undefined; readonly refused: LogLine };

interface HarnessOptions extends Partial<NodeFleetOptions> {
  /**
   * Runs the victim in the test's process, like the members. By default, it has its own process, because only there can
   * the checks of its store be disabled.
   */
  readonly hasLocalVictim?: boolean;
}

export class AttackHarness {
  readonly fleet: NodeFleet;
  readonly coordinator: CoordinatorDouble;
  readonly nodes = new Map<string, TestNode>();
  /** The ids of the nodes that run in their own processes. */
  private readonly processIds = new Set<string>();
  readonly accomplice: LocalMember;
  /** The work that each member receives at its next poll, by member id. */
  private readonly asked = new Map<string, Bytes>();
  /** Returns each member's latest work for a round, unless the member has responded to it. */
  private readonly unanswered = new Map<string, () => Bytes | undefined>();
  private readonly captured: { key: string; member: number; part: Part; bytes: Bytes }[] = [];
  /** Contributions shown to members, by round. */
  private readonly shown = new Map<string, readonly Contribution[]>();
  private isScripted = false;
  /** If true, the accomplice does no committee work. */
  isAccompliceDown = false;
  /** The announcements that the victim receives at its next polls. */
  private readonly offers: Bytes[] = [];
  /** The victim's contributions to the offered rounds. */
  readonly gained: { readonly configHash: string; readonly contribution: Contribution }[] = [];
  /** Overrides the coordinator's response. Returns true if it handled the request. */
  answer: (url: URL, request: IncomingMessage, response: ServerResponse) => boolean = () => false;
  private ticker: NodeJS.Timeout | undefined;
  /** The latest round, until the victim sends its contribution. `from` is an index into the victim's log. */
  private held: { readonly round: number; readonly from: number } | undefined;
  /** The time of the latest offered round that the victim has joined. */
  private offeredAtMs = 0;

  private constructor(
    { hasLocalVictim, ...options }: HarnessOptions,
    private readonly victimSettings: Record<string, string>,
  ) {
    if (!hasLocalVictim) this.processIds.add(VICTIM);
    const { routers = 5 } = options;
    this.fleet = new NodeFleet({
      preset: 'recommended-exact',
      routers,
      committee: { size: 4, threshold: 2 },
      minParticipants: recommendQuorum({ nodes: routers }).minParticipants,
      ...options,
      pairs: { tasks: [], ...options.pairs },
    });
    this.coordinator = new CoordinatorDouble(this.fleet);
    // Limit the wait, because members never attest a forged result.
    this.coordinator.attestationMs = 5000;
    this.accomplice = new LocalMember(this.fleet.view, this.fleet.routers[3], random);
    const { state } = this.accomplice;
    this.accomplice.commit({ events: takeFreshness(state, this.fleet.freshness, Date.now()), reply: undefined });
  }

  /** Starts all nodes and waits for an active epoch. */
  static async create(
    options: HarnessOptions = {},
    victimSettings: Record<string, string> = {},
  ): Promise<AttackHarness> {
    const harness = new AttackHarness(options, victimSettings);
    const { coordinator, accomplice } = harness;
    coordinator.intercept = (request, response) => harness.intercept(request, response);
    await coordinator.listen();
    await Promise.all([...HONEST, VICTIM].map((id) => harness.start(id)));
    harness.ticker = setInterval(() => {
      if (!harness.isScripted && !harness.isAccompliceDown) accomplice.work(coordinator.local, Date.now());
      harness.releaseVictim();
    }, 50);
    await harness.newEpoch();
    harness.isScripted = true;
    return harness;
  }

  async start(id: string): Promise<void> {
    if (id === VICTIM) this.held = undefined;
    const environment = this.fleet.environment(id, this.coordinator.port, id === VICTIM ? this.victimSettings : {});
    const node = this.processIds.has(id)
      ? await TestNode.spawn({ ...environment, TEST_CHECKS_OFF: this.switches }, { build: 'with-switches' })
      : await TestNode.start(environment);
    this.nodes.set(id, node);
  }

  /** Gives a node its own process, so that {@link restart} kills it instead of stopping it gracefully. */
  async moveToProcess(id: string): Promise<void> {
    if (this.processIds.has(id)) return;
    this.processIds.add(id);
    await this.restart(id);
  }

  /** Stops or kills a node and starts it again, which discards its in-memory state. */
  async restart(id: string): Promise<void> {
    await this.node(id).stop('SIGKILL');
    await this.start(id);
  }

  async newEpoch(): Promise<void> {
    const before = this.coordinator.local.state.epoch?.body.epoch ?? 0;
    this.isScripted = false;
    this.coordinator.startEpoch();
    await eventually('an epoch', () => (this.coordinator.local.state.epoch?.body.epoch ?? 0) > before);
    this.isScripted = true;
  }

  /** Gives the fleet's latest documents to the coordinator and its accomplice, and starts an epoch under them. */
  async adoptDocuments(): Promise<void> {
    const { documents, freshness } = this.fleet;
    const { local } = this.coordinator;
    local.commit({ events: [{ type: 'fleet-updated', documents }], reply: undefined });
    local.commit({ events: takeFreshness(local.state, freshness, Date.now()), reply: undefined });
    this.accomplice.commit({ events: [{ type: 'fleet-updated', documents }], reply: undefined });
    this.accomplice.commit({ events: takeFreshness(this.accomplice.state, freshness, Date.now()), reply: undefined });
    await this.newEpoch();
  }

  /** Removes the proofs, quotas and periods from the policy, for attacks that one of them would mask. */
  async switchToBasicPolicy(options: Pick<NodeFleetOptions, 'cluster' | 'pairs'>): Promise<void> {
    this.switchOff([]);
    this.fleet.switchPolicy({ preset: 'basic', ...options });
    await this.adoptDocuments();
    await this.acceptPolicy();
  }

  /** Consents to the latest policy at every node, so that weaker terms do not mask an attack. */
  async acceptPolicy(): Promise<void> {
    for (const [id, { client }] of this.nodes) await this.fleet.acceptPolicy(client, id);
  }

  async stop(): Promise<void> {
    clearInterval(this.ticker);
    // This ends the members' pending polls.
    this.isScripted = false;
    await Promise.all([...this.nodes.values()].map((node) => node.stop('SIGKILL')));
    await this.coordinator.close();
    this.fleet.remove();
    off.clear();
  }

  private get switches(): string {
    return join(this.fleet.folder, 'checks-off');
  }

  /** Disables these checks in all processes. */
  switchOff(checks: readonly string[]): void {
    off.clear();
    for (const check of checks) off.add(check);
    writeFileSync(this.switches, checks.join('\n'));
  }

  /** Whether every check is enabled, as in a shipped build. */
  get hasAllChecks(): boolean {
    return off.size === 0;
  }

  node(id: string): TestNode {
    const node = this.nodes.get(id);
    if (!node) throw new Error(`${id} has not been started`);
    return node;
  }

  identity(id: string): Identity {
    return this.fleet.routers.find((router) => router.id === id) as Identity;
  }

  memberIndex(id: string): MemberIndex {
    return this.epochMembers.indexOf(id) as MemberIndex;
  }

  get epochMembers(): string[] {
    return (this.coordinator.local.state.epoch?.body.members ?? []).map((member) => member.id);
  }

  /** The lowest number of contributions with which a round may be opened. */
  get minimum(): number {
    const { view } = this.coordinator.local.state;
    return getPeriodMinimum(view, clusterPolicy(view, this.fleet.cluster));
  }

  /** Returns this many routers other than the victim. The accomplice is the first. */
  others(count: number): Identity[] {
    const rest = this.fleet.routers.filter(({ id }) => id !== VICTIM && id !== ACCOMPLICE);
    return [this.identity(ACCOMPLICE), ...rest].slice(0, count);
  }

  /** Reports this many successful requests to the victim. Returns a function that computes the expected vector. */
  async victimObserves(requests: number): Promise<(round: VerifiedRound) => Float64Array> {
    const rows = Array.from({ length: requests }, () => REQUEST);
    await this.node(VICTIM).client.postObservations(rows);
    return ({ config }) => accumulate(config.layout, rows).vector;
  }

  /** Announces a round. The victim sends its contribution as soon as it has prepared it. */
  announce(plan: Partial<RoundPlan> = {}): VerifiedRound {
    const defaults = { keys: [`${REQUEST.model}:${REQUEST.task}`], maxParticipants: 64, durationMs: 600_000 };
    const round = this.coordinator.round(this.coordinator.startRound({ ...defaults, ...plan })).verified;
    this.hold(round.config.round);
    return round;
  }

  /** Announces a round with this many other contributions. It closes once it has the minimum. */
  announceWith(others: number): VerifiedRound {
    const round = this.announce({ maxParticipants: this.minimum });
    this.contributeZeros(round, others);
    return round;
  }

  contributeZeros(round: VerifiedRound, routers: number): void {
    for (const identity of this.others(routers))
      this.coordinator.local.contribute(round.key, contributionMessage.encode(emptyContribution(round, identity)));
  }

  /** Returns a valid round that the victim never sees, as a template for offers. */
  planRound(plan: Partial<RoundPlan> = {}): VerifiedRound {
    const round = this.announce(plan);
    this.giveUpRounds();
    return round;
  }

  /** Announces a round, and waits for the victim's contribution to it. */
  async openRound(plan: Partial<RoundPlan> = {}): Promise<VerifiedRound> {
    const round = this.announce(plan);
    await eventually("the victim's contribution", () =>
      this.coordinator.round(round.key).accepted.has(VICTIM as never),
    );
    return round;
  }

  /** Returns valid times for a round that is offered now. */
  createTimes(): Pick<RoundConfig, 'start_ms' | 'round_time_ms' | 'send_from_ms' | 'deadline_ms'> {
    const periodStartMs = this.coordinator.findPeriodStart();
    const startMs = periodStartMs && Math.max(periodStartMs, this.offeredAtMs);
    const nowMs = Math.max(Date.now(), (startMs ?? 0) + 1);
    return { start_ms: startMs, round_time_ms: nowMs, send_from_ms: nowMs, deadline_ms: nowMs + HELD_ROUND_MS };
  }

  /** A spec that gives the victim a slot of its own is testing that slot, so the harness must not release it. */
  private hold(round: number): void {
    if ('SECAGG_PREPARE_MS' in this.victimSettings) return;
    this.held = { round, from: this.node(VICTIM).log.length };
  }

  /** The node logs its preparation just before it sets the slot's timer, so the ticker repeats the release. */
  private releaseVictim(): void {
    if (!this.held) return;
    const { round, from } = this.held;
    const lines = this.node(VICTIM).log.slice(from);
    if (lines.some((line) => line.msg === 'contribution prepared' && line.round === round))
      this.coordinator.clock.releasePendingSlots();
  }

  /** Abandons all open rounds, so that no node waits for them. */
  giveUpRounds(): void {
    const { local } = this.coordinator;
    for (const [key, { phase }] of local.state.rounds)
      if (phase === 'collecting') local.commit({ events: [{ type: 'round-undecided', key }], reply: undefined });
  }

  getContribution(round: VerifiedRound, router = VICTIM): Contribution {
    return contributionMessage.decode(
      this.coordinator.local.contributions(round.key).get(router as never) as Uint8Array,
    );
  }

  /** Sets the contributions that members see for the round, sorted as they expect. */
  show(round: VerifiedRound, contributions: readonly Contribution[]): void {
    const getRouter = ({ header }: Contribution) => headerRouter(header);
    this.shown.set(
      round.key,
      [...contributions].sort((a, b) => (getRouter(a) < getRouter(b) ? -1 : 1)),
    );
  }

  /** Returns one member's views of the contributions. */
  shownTo(round: VerifiedRound, member: MemberIndex): MemberView[] {
    return viewsFor(member, this.shown.get(round.key) ?? []);
  }

  headers(round: VerifiedRound): CheckedHeader[] {
    return (this.shown.get(round.key) ?? []).map(({ header }) => ({
      signed: header,
      header: headerMessage.decode(header.body),
      hash: headerHash(header),
    }));
  }

  /** Sends a member a work item and waits for its reply or rejection. */
  async ask(id: string, item: Exclude<RoundItem, { kind: 'attest' | 'arrivals' }>): Promise<MemberReply> {
    const node = this.node(id);
    const from = node.log.length;
    const member = this.memberIndex(id);
    const part = (
      {
        report: 'reports',
        vote: 'votes',
        abort: 'votes',
        answer: 'answers',
        transfer: 'transfers',
      } as const
    )[item.kind];
    this.captured.splice(
      0,
      this.captured.length,
      ...this.captured.filter((entry) => entry.member !== member || entry.part !== part),
    );
    const certificate = this.coordinator.local.state.epoch?.certificate;
    if (!certificate) throw new Error('no epoch');
    const work = workMessage.encode({
      items: [item],
      epoch_certificates: [epochCertificateMessage.encode(certificate)],
    });
    this.asked.set(id, work);
    let reply: MemberReply | undefined;
    const hasResponded = (): boolean => {
      const sent = this.captured.find(
        (entry) => entry.key === roundKey(item.cluster, item.round) && entry.member === member && entry.part === part,
      );
      const refused = node.log
        .slice(from)
        .find(
          ({ msg, kind, round }) =>
            (msg === 'work rejected' || msg === 'work deferred') && kind === item.kind && round === item.round,
        );
      if (sent) reply = { sent: sent.bytes };
      else if (refused) reply = { refused };
      return reply !== undefined;
    };
    this.unanswered.set(id, () => (reply || hasResponded() ? undefined : work));
    await eventually(`${id} to respond to ${item.kind}`, hasResponded);
    return reply as MemberReply;
  }

  /** Collects the honest members' reports. Throws {@link RejectedError} if any member rejects the request. */
  async reports(round: VerifiedRound, members: readonly string[] = HONEST): Promise<Signed[]> {
    return Promise.all(
      members.map(async (id) =>
        signedMessage.decode(requireSent(await this.ask(id, { kind: 'report', ...about(round) }))),
      ),
    );
  }

  /** Builds the accomplice's report with arbitrary usability bits. */
  falseReport(round: VerifiedRound, usable: (index: number) => boolean): Signed {
    const headers = this.headers(round);
    const bits = new Uint8Array(Math.ceil(headers.length / 8));
    headers.forEach((_, i) => {
      if (usable(i)) bits[i >> 3] |= 1 << (i & 7);
    });
    const body: Report = {
      ...roundBinding(round),
      member: this.memberIndex(ACCOMPLICE),
      headers_root: headersRoot(headers),
      count: headers.length,
      usable: bits,
    };
    return signDocument(reportMessage, round.config.fleet, body, this.accompliceVoteKey(round));
  }

  /** Signs a closing statement for the list that the members currently see. */
  closing(round: VerifiedRound): Signed {
    const headers = this.headers(round);
    const closing = { ...roundBinding(round), headers_root: headersRoot(headers), count: headers.length };
    return signDocument(closingMessage, round.config.fleet, closing, this.fleet.coordinator.secretKey);
  }

  propose(round: VerifiedRound, reports: readonly Signed[]): Signed {
    const inOrder = [...reports].sort(
      (a, b) => reportMessage.decode(a.body).member - reportMessage.decode(b.body).member,
    );
    return signDocument(
      proposalMessage,
      round.config.fleet,
      { ...roundBinding(round), reports: inOrder },
      this.fleet.coordinator.secretKey,
    );
  }

  /** Builds the coordinator's signed request to abort the round. */
  abortRequest(round: VerifiedRound): Signed {
    const body = { ...roundBinding(round), reason: 'policy', at_ms: Date.now() } as const;
    return signDocument(abortRequestMessage, round.config.fleet, body, this.fleet.coordinator.secretKey);
  }

  /** Asks these members to vote for a proposal. */
  async votes(round: VerifiedRound, proposal: Signed, members: readonly string[]): Promise<MemberReply[]> {
    return Promise.all(members.map((id) => this.ask(id, { kind: 'vote', ...about(round), proposal })));
  }

  /** Signs any vote body as the accomplice. */
  accompliceVote(round: VerifiedRound, body: Bytes): Vote {
    const signature = signMessage(
      this.accompliceVoteKey(round),
      { type: voteBodyMessage.type, fleet: round.config.fleet },
      body,
    );
    return { body, member: this.memberIndex(ACCOMPLICE), signature };
  }

  accompliceVoteKey({ config }: VerifiedRound): Bytes {
    return this.accomplice.state.seats.get(config.epoch)?.secrets?.voteSecret as Bytes;
  }

  /** Combines these votes and the accomplice's into a decision. Throws if a member did not vote. */
  decision(round: VerifiedRound, reply: readonly MemberReply[], withAccomplice = true): Decision {
    const votes = reply.map((entry) => voteMessage.decode(requireSent(entry)));
    const all = withAccomplice ? [...votes, this.accompliceVote(round, votes[0].body)] : votes;
    return {
      body: votes[0].body,
      votes: all.map(({ member, signature }) => ({ member, signature })).sort((a, b) => a.member - b.member),
    };
  }

  /** Collects these members' answers to a decision, with the words of every piece. */
  async answers(
    round: VerifiedRound,
    proposal: Signed,
    decision: Decision,
    members: readonly string[],
    transfers: Signed[] = [],
  ): Promise<MemberReply[]> {
    const body = voteBodyMessage.decode(decision.body) as Extract<VoteBody, { kind: 'ready' }>;
    return Promise.all(
      members.map((id) => {
        const index = this.memberIndex(id);
        const pieces = body.groups.flatMap(({ group }) =>
          round.epoch.pieces.filter((piece) => ((piece >> index) & 1) === 0).map((piece) => ({ group, piece })),
        );
        return this.ask(id, {
          kind: 'answer',
          ...about(round),
          proposal,
          decision: decisionMessage.encode(decision),
          pieces,
          transfers,
        });
      }),
    );
  }

  /** Decrypts one group's sum with the keystreams in the answers. Throws if a member did not answer. */
  opened(round: VerifiedRound, reply: readonly MemberReply[], group = 0, routers?: readonly string[]): Float64Array {
    const answers = reply.map((entry) => answerBodyMessage.decode(requireSent(entry)));
    const keystreams = round.epoch.pieces.map((piece) => {
      const words = answers.flatMap(({ pieces }) =>
        pieces.filter((entry) => entry.group === group && entry.piece === piece),
      )[0]?.words;
      if (!words) throw new Error(`no member answered piece ${piece}`);
      return words;
    });
    const ciphertexts = (this.shown.get(round.key) ?? []).flatMap(({ header, ciphertext }) => {
      const { group: its, router } = headerMessage.decode(header.body);
      return its === group && (routers === undefined || routers.includes(router)) ? [ciphertext] : [];
    });
    return openSum(round, ciphertexts, keystreamSum(round, keystreams)).toSigned();
  }

  /** Offers the victim a round and returns its contribution. Throws if the victim rejects the round. */
  async offer(
    config: RoundConfig,
    certificate: EpochCertificate,
    secretKey = this.fleet.coordinator.secretKey,
  ): Promise<{ round: VerifiedRound; contribution: Contribution }> {
    const announcement = signDocument(roundConfigMessage, config.fleet, config, secretKey);
    const round = deriveRound(this.fleet.view, deriveEpoch(certificate), announcement);
    const node = this.node(VICTIM);
    const from = node.log.length;
    this.hold(config.round);
    this.offers.push(openRoundMessage.encode({ announcement, epoch_certificate: certificate }));
    const hash = toHex(round.configHash);
    const findRejection = () =>
      node.log.slice(from).find((line) => line.msg === 'round rejected' && line.round === config.round);
    const gain = () => this.gained.find(({ configHash }) => configHash === hash);
    await eventually(
      'the victim to join or reject the round',
      () => gain() !== undefined || findRejection() !== undefined,
    );
    const gained = gain();
    if (!gained) throw new RejectedError(findRejection() as LogLine);
    this.offeredAtMs = Math.max(this.offeredAtMs, config.round_time_ms);
    return { round, contribution: gained.contribution };
  }

  /** Asks a member to take a seat or to sign a list of keys. */
  async askForEpoch(id: string, item: Extract<WorkItem, { kind: 'seat' | 'sign-epoch' }>): Promise<MemberReply> {
    const node = this.node(id);
    const from = node.log.length;
    this.asked.set(id, workMessage.encode({ items: [item], epoch_certificates: [] }));
    const name = `${item.kind}/${item.kind === 'seat' ? item.epoch : epochMessage.decode(item.body).epoch}/${id}`;
    this.epochReplies.delete(name);
    const findRejection = () =>
      node.log.slice(from).find(({ msg, kind }) => msg === 'work rejected' && kind === item.kind);
    await eventually(
      `${id} to respond to ${item.kind}`,
      () => this.epochReplies.has(name) || findRejection() !== undefined,
    );
    const sent = this.epochReplies.get(name);
    return sent ? { sent } : { refused: findRejection() as LogLine };
  }

  private readonly epochReplies = new Map<string, Bytes>();

  /** Runs a function while the coordinator drives the committee honestly. */
  async honestly<T>(run: () => Promise<T>): Promise<T> {
    this.isScripted = false;
    try {
      return await run();
    } finally {
      this.isScripted = true;
    }
  }

  private intercept(request: IncomingMessage, response: ServerResponse): boolean {
    const url = new URL(request.url ?? '/', 'http://localhost');
    const [, , , cluster, , number, part] = url.pathname.split('/');
    if (part === 'contributions' && Number(number) === this.held?.round) this.held = undefined;
    if (this.answer(url, request, response)) return true;
    if (number === 'open' && url.searchParams.get('router') !== VICTIM) {
      url.searchParams.set('after', String(Number.MAX_SAFE_INTEGER));
      request.url = url.pathname + url.search;
    }
    if (number === 'open' && url.searchParams.get('router') === VICTIM && this.offers.length > 0) {
      response.writeHead(200).end(this.offers.shift());
      return true;
    }
    if (part === 'contributions' && !this.coordinator.local.state.rounds.has(`${cluster}/${number}`)) {
      void readBody(request).then((bytes) => this.gain(bytes, response));
      return true;
    }
    if (!this.isScripted) return false;
    if (
      part === undefined &&
      cluster !== undefined &&
      (cluster === 'seats' || cluster === 'epoch-signatures') &&
      request.method === 'POST'
    ) {
      void readBody(request).then((bytes) => {
        this.epochReplies.set(epochReplyName(cluster, bytes), bytes);
        response.writeHead(204).end();
      });
      return true;
    }
    if (url.pathname === '/v1/committee/work') {
      void this.sendWork(url.searchParams.get('member') as string, response);
      return true;
    }
    if (part === 'views') {
      const member = Number(url.searchParams.get('member')) as MemberIndex;
      const key = `${cluster}/${number}`;
      const views = viewsFor(member, this.shown.get(key) ?? []);
      const closing = this.closing(this.coordinator.round(key).verified);
      response.writeHead(200).end(
        memberViewsMessage.encode({
          cluster: cluster as never,
          round: Number(number) as never,
          member,
          views,
          closing,
        }),
      );
      return true;
    }
    if (part === 'reports' || part === 'votes' || part === 'answers' || part === 'transfers') {
      void this.capture(`${cluster}/${number}`, part, request).then(() => response.writeHead(204).end());
      return true;
    }
    return false;
  }

  /** Holds a member's poll until there is work for it, as a real coordinator would. */
  private async sendWork(id: string, response: ServerResponse): Promise<void> {
    await pollUntil(() => !this.isScripted || this.asked.has(id), WORK_POLL_MS);
    if (response.destroyed) return;
    // A member polls during a slow step, and would cancel the step if its work were missing.
    const work = this.asked.get(id) ?? this.unanswered.get(id)?.();
    this.asked.delete(id);
    response.writeHead(work ? 200 : 204).end(work);
  }

  private async capture(key: string, part: Part, request: IncomingMessage): Promise<void> {
    const bytes = await readBody(request);
    this.captured.push({ key, part, bytes, member: getSender(part, bytes) });
  }

  /** Records the victim's contribution to a round that only the victim was offered. */
  private gain(bytes: Bytes, response: ServerResponse): void {
    const contribution = contributionMessage.decode(bytes);
    const header = headerMessage.decode(contribution.header.body);
    this.gained.push({ configHash: toHex(header.config_hash), contribution });
    response.writeHead(201).end(signedMessage.encode(this.receiptFor(contribution.header)));
  }

  /** Signs a receipt, whether or not the contribution will be included. */
  receiptFor(signed: Signed): Signed {
    const { fleet, cluster, round, config_hash, router } = headerMessage.decode(signed.body);
    const receipt = {
      v: 1 as const,
      fleet,
      cluster,
      round,
      config_hash,
      router,
      coordinator: this.fleet.coordinator.id,
      header_hash: headerHash(signed),
    };
    return signDocument(receiptMessage, fleet, receipt, this.fleet.coordinator.secretKey);
  }
}

function epochReplyName(part: 'seats' | 'epoch-signatures', bytes: Bytes): string {
  const { epoch, member } =
    part === 'seats' ? seatMessage.decode(signedMessage.decode(bytes).body) : epochSignatureMessage.decode(bytes);
  return `${part === 'seats' ? 'seat' : 'sign-epoch'}/${epoch}/${member}`;
}

export async function readBody(request: IncomingMessage): Promise<Bytes> {
  const chunks: Buffer[] = [];
  for await (const chunk of request) chunks.push(chunk as Buffer);
  return new Uint8Array(Buffer.concat(chunks));
}

const toHex = (bytes: Bytes): string => Buffer.from(bytes).toString('hex');

function getSender(part: Part, bytes: Bytes): number {
  if (part === 'votes') return voteMessage.decode(bytes).member;
  if (part === 'answers') return answerMessage.decode(answerBodyMessage.decode(bytes).answer.body).member;
  const { body } = signedMessage.decode(bytes);
  return part === 'reports' ? reportMessage.decode(body).member : transferMessage.decode(body).from;
}

const viewsFor = (member: MemberIndex, contributions: readonly Contribution[]): MemberView[] =>
  contributions.map(({ header, commitments, boxes }) => ({ header, commitments, box: boxes[member] }));

const headerRouter = (header: Signed): string => headerMessage.decode(header.body).router;

export const about = ({ config, announcement }: VerifiedRound) => ({
  cluster: config.cluster,
  round: config.round,
  announcement,
});

/** Thrown if a party rejects a step of an attack. */
export class RejectedError extends Error {
  constructor(readonly line: LogLine) {
    super(`${String(line.msg)}: ${String(line.detail)} (${String(line.check)})`);
  }
}

export function requireSent(reply: MemberReply): Bytes {
  if (reply.refused) throw new RejectedError(reply.refused);
  return reply.sent;
}
