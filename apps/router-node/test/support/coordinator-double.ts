/**
 * An in-memory coordinator for tests. It serves the HTTP API on top of the real state machine. Its rounds are held
 * (tools/testing/testbed/src/held-round.ts), so create it before you start the fleet's nodes.
 */
import { createHash } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';
import { proofOfRound } from '@secagg/protocol/internal/accountability/proofs/decision-proof';
import { decidedList, inclusionProof } from '@secagg/protocol/internal/accountability/proofs/inclusion-proof';
import { announceRound, type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { tickRound } from '@secagg/protocol/internal/core/coordinator/decide-round';
import { startEpoch } from '@secagg/protocol/internal/core/coordinator/epochs';
import { attestedOutcome } from '@secagg/protocol/internal/core/coordinator/open-sums';
import { type CoordinatorTimings, type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { clusterPolicy } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { takeFreshness } from '@secagg/protocol/internal/core/fleet/freshness';
import { getPeriodMinimum } from '@secagg/protocol/internal/core/round/periods';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { LocalCoordinator } from '@secagg/protocol/internal/local/local-coordinator';
import { type MemberIndex, type PartyId, SecaggError } from '@secagg/schema';
import { epochSignatureMessage } from '@secagg/schema/internal/messages/epoch';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { fleetDocumentsMessage } from '@secagg/schema/internal/messages/fleet';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { voteMessage } from '@secagg/schema/internal/messages/round';
import { decisionProofMessage, inclusionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { roundStatusMessage, workMessage } from '@secagg/schema/internal/messages/work';
import { problems } from '@secagg/schema/internal/problems';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { getPort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS, type RoundNode, releaseSlots, waitUntilPrepared } from '@secagg/testbed/held-round';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { type TestNode } from './test-node';
import { type NodeFleet } from './fleet';

export const catalogue = ['m1:t1', 'm1:t2', 'm2:t1'];

type Participant = { readonly client: RoundNode };
type Answer = { status?: number; body?: Uint8Array | string } | undefined;

const FINAL = ['published', 'aborted', 'undecided'];
const LIFETIME_MS = 3_600_000;
const TICK_MS = 20;
/** If no event occurs, the rounds' timeouts and the long polls are checked only this often. */
const IDLE_TICK_MS = 200;

export class CoordinatorDouble {
  readonly local: LocalCoordinator;
  readonly clock = ShiftedClock.install();
  /** The received contributions in order, each with its router and the `performance.now` time at which it began. */
  readonly received: { router: string; bytes: Uint8Array; atMs: number }[] = [];
  /** The rejected requests and their error codes. */
  readonly refused: { path: string; code: string }[] = [];
  /** Lets a test handle a request itself. Return true to skip the normal handling. */
  intercept: (request: IncomingMessage, response: ServerResponse) => boolean = () => false;
  /** The maximum time that a request waits for attestations. Set it if members may never attest. */
  attestationMs = Infinity;
  private server: Server | undefined;
  private closed = false;
  private readonly heldDeadlines = new Map<string, number>();
  private readonly ticker: NodeJS.Timeout;
  private readonly ticks = new EventEmitter().setMaxListeners(0);
  private lastTick = { steps: 0, atMs: 0 };
  private periodStartMs: number | undefined;
  port = 0;

  constructor(
    readonly fleet: NodeFleet,
    timings: CoordinatorTimings = {
      reportGraceMs: 200,
      answerGraceMs: 500,
      proposalTimeoutMs: 30_000,
      undecidedTimeoutMs: 120_000,
    },
  ) {
    this.local = new LocalCoordinator(fleet.view, fleet.coordinator, timings);
    this.local.commit({ events: takeFreshness(this.local.state, fleet.freshness, Date.now()), reply: undefined });
    fleet.clock = this.clock;
    this.ticker = setInterval(() => {
      const { steps, atMs } = this.lastTick;
      if (this.local.steps !== steps || performance.now() - atMs >= IDLE_TICK_MS) this.tick();
    }, TICK_MS);
  }

  async listen(port = 0): Promise<void> {
    const server = createServer((request, response) => this.answerTo(request, response));
    await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
    this.server = server;
    this.port = getPort(server);
  }

  /** Handles a request. Other servers, such as a TLS server, can call this too. */
  answerTo(request: IncomingMessage, response: ServerResponse): void {
    // Node.js would send the real time, from which nodes would infer that their clocks are wrong.
    response.sendDate = false;
    if (!this.intercept(request, response)) void this.serve(request, response);
  }

  /** Stops listening but retains all state. */
  async hangUp(): Promise<void> {
    const { server } = this;
    this.server = undefined;
    server?.closeAllConnections();
    await new Promise((resolve) => (server ? server.close(resolve) : resolve(undefined)));
  }

  async close(): Promise<void> {
    if (this.closed) return;
    this.closed = true;
    clearInterval(this.ticker);
    this.ticks.emit('tick');
    await this.hangUp();
    this.clock.uninstall();
  }

  /** Starts an epoch, and the first period unless that has begun. */
  startEpoch(lifetimeMs = LIFETIME_MS): void {
    if (this.periodStartMs === undefined) this.beginPeriod();
    this.local.commit(startEpoch(this.local.state, lifetimeMs, Date.now()));
  }

  /** Begins the next round's period now. Call it after the nodes have started, and before they receive reports. */
  beginPeriod(): void {
    this.periodStartMs = Date.now();
  }

  /** Returns the start of the next round's period, or undefined if the policy has no periods. */
  findPeriodStart(): number | undefined {
    const { view, rounds } = this.local.state;
    if (!clusterPolicy(view, this.fleet.cluster).periods) return undefined;
    const consumed = [...rounds.values()].filter(({ phase }) => phase !== 'aborted');
    return Math.max(this.periodStartMs ?? 0, ...consumed.map(({ verified }) => verified.config.round_time_ms));
  }

  /** Gives the fleet's latest documents to the coordinator and these nodes, and waits for an epoch under them. */
  async adoptDocuments(nodes: readonly Pick<TestNode, 'client'>[]): Promise<void> {
    const { documents, freshness } = this.fleet;
    const { local } = this;
    const before = local.state.epoch?.body.epoch ?? 0;
    local.commit({ events: [{ type: 'fleet-updated', documents }], reply: undefined });
    local.commit({ events: takeFreshness(local.state, freshness, Date.now()), reply: undefined });
    for (const { client } of nodes) {
      await client.putFleet(documents);
      await client.putFreshness(freshness);
    }
    this.startEpoch();
    await eventually('an epoch', () => (local.state.epoch?.body.epoch ?? 0) > before);
  }

  /**
   * Announces a round, even if others are open. The nodes prepare it, and send nothing until {@link releaseSlots}.
   * @returns the key of the round
   */
  startRound(plan: Partial<RoundPlan> = {}): string {
    const { cluster, routers, terms } = this.fleet;
    const { state, context } = this.local;
    const policy = clusterPolicy(state.view, cluster);
    const startMs = this.findPeriodStart();
    if (startMs !== undefined) this.clock.advanceTo(startMs + (policy.periods?.min_ms ?? 0));
    const minimum = policy.periods ? getPeriodMinimum(state.view, policy) : policy.min_participants_per_group;
    const defaults: Omit<RoundPlan, 'round' | 'cluster'> = {
      keys: catalogue,
      fields: defaultFields({ cost: true }),
      maxRequestsPerRouter: 1000,
      minParticipantsPerGroup: Math.max(2, minimum),
      maxParticipants: routers.length,
      privacy: { unit: 'request', rho: terms.rho, deltaInverse: 1_000_000 },
      startMs,
      sendDelayMs: 0,
      durationMs: HELD_ROUND_MS,
    };
    this.local.commit(announceRound(state, context, { ...defaults, ...plan, cluster }, Date.now(), true));
    return roundKey(cluster, state.latestRound.get(cluster) as number);
  }

  /**
   * Waits until these nodes have prepared the round, and lets them send. List every node that joins the round.
   * @param leftMs Moves the clock to this long before the deadline first. At 0, the round closes without the nodes.
   * Otherwise the nodes retry as in a round of that length, and the round stays open past its deadline.
   */
  async releaseSlots(key: string, nodes: readonly Participant[], leftMs?: number): Promise<void> {
    const { round, deadline_ms } = this.round(key).verified.config;
    const clients = nodes.map(({ client }) => client);
    await waitUntilPrepared(clients, round);
    if (leftMs === 0) this.expireRound(key);
    else if (leftMs !== undefined) {
      this.heldDeadlines.set(key, deadline_ms);
      this.clock.advanceTo(deadline_ms - leftMs);
    }
    await releaseSlots(this.clock, clients, round);
  }

  /** Waits for this many contributions, and then closes the round without waiting for its deadline. */
  async closeRound(key: string, contributions: number): Promise<void> {
    await eventually(`${contributions} contributions`, () => this.round(key).accepted.size >= contributions);
    const { local } = this;
    const { max_participants: capacity } = this.round(key).verified.config;
    local.commit({ events: tickRound(local.state, local.context, key, Date.now(), capacity), reply: undefined });
  }

  /** Moves the clock to the round's deadline, which closes the round. */
  expireRound(key: string): void {
    this.clock.advanceTo(this.round(key).verified.config.deadline_ms);
    this.tick();
  }

  /** Lets these nodes contribute to a round, closes it, and waits until it is published or aborted. */
  async finishRound(key: string, nodes: readonly Participant[]): Promise<void> {
    await this.releaseSlots(key, nodes);
    await this.closeRound(key, nodes.length);
    await eventually('the end of the round', () => FINAL.includes(this.round(key).phase));
  }

  /**
   * Publishes a round with these nodes.
   * @returns the key of the round
   */
  async publishRound(nodes: readonly Participant[], plan: Partial<RoundPlan> = {}): Promise<string> {
    const key = this.startRound(plan);
    await this.finishRound(key, nodes);
    expect(this.round(key).phase).toBe('published');
    return key;
  }

  round(key: string): RoundState {
    return this.local.state.rounds.get(key) as RoundState;
  }

  private tick(): void {
    // The clock stops just before the deadline of a round that must stay open.
    const limits = [...this.heldDeadlines].flatMap(([key, atMs]) =>
      this.round(key).phase === 'collecting' ? atMs - 1 : [],
    );
    this.local.tick(Math.min(Date.now(), ...limits));
    this.lastTick = { steps: this.local.steps, atMs: performance.now() };
    this.ticks.emit('tick');
  }

  /** Holds a long poll until the condition is true. */
  private async waitFor(condition: () => boolean, waitMs: number): Promise<void> {
    const endMs = performance.now() + waitMs;
    while (!condition() && !this.closed && performance.now() < endMs) await once(this.ticks, 'tick');
  }

  private async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const arrivedMs = performance.now();
    const url = new URL(request.url ?? '/', 'http://localhost');
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    try {
      const answer = await this.answer(request.method ?? 'GET', url, Buffer.concat(chunks), arrivedMs);
      const headers = { 'content-type': 'application/cbor', date: new Date().toUTCString() };
      response.writeHead(answer ? (answer.status ?? 200) : 204, headers);
      response.end(answer?.body);
    } catch (error) {
      const { code, message, details } =
        error instanceof SecaggError ? error : new SecaggError('internal', String(error));
      this.refused.push({ path: url.pathname, code });
      response.writeHead(problems[code].status, { 'content-type': 'application/problem+json' });
      response.end(
        JSON.stringify({
          ...details,
          type: `urn:secagg:problem:${code}`,
          title: problems[code].title,
          status: problems[code].status,
          detail: message,
          code,
        }),
      );
    }
  }

  private async answer(method: string, url: URL, body: Uint8Array, arrivedMs: number): Promise<Answer> {
    const { local } = this;
    const { searchParams: query, pathname: path } = url;
    const [, , kind, cluster, , number, part] = path.split('/');
    const waitMs = Number(query.get('wait_ms') ?? 0);
    if (path === '/v1/fleet') return { body: fleetDocumentsMessage.encode(this.fleet.documents) };
    if (path === '/v1/freshness') return { body: freshnessProofMessage.encode(this.fleet.freshness) };
    if (path === '/v1/committee/work') return this.work(query.get('member') as PartyId, query.get('seen'), waitMs);
    if (path === '/v1/committee/seats') return void local.takeSeat(signedMessage.decode(body), Date.now());
    if (path === '/v1/committee/epoch-signatures')
      return void local.takeEpochSignature(epochSignatureMessage.decode(body), Date.now());
    if (kind !== 'clusters') throw new SecaggError('not_found', path);
    if (number === 'open') return this.openRound(cluster, Number(query.get('after')), waitMs);
    if (number === 'latest') return this.latest(cluster);
    const key = roundKey(cluster, Number(number));
    if (!local.state.rounds.has(key)) throw new SecaggError('no_round', key);
    if (part === undefined) return this.status(key, waitMs);
    if (part === 'transcript') return { body: local.publish(key) };
    if (part === 'presence') return { body: local.presence(key) };
    if (part === 'decision') return { body: this.decision(key) };
    if (part === 'outcome') return this.outcome(key, query.get('terms') === 'true', waitMs);
    if (part === 'outcomes') return void local.takeOutcome(key, signedMessage.decode(body));
    if (part === 'inclusion') return { body: this.inclusion(key, query.get('router') as PartyId) };
    if (part === 'arrivals')
      return { body: local.arrivals(key, Number(query.get('member')) as MemberIndex, Number(query.get('from'))) };
    if (part === 'views') return { body: local.views(key, Number(query.get('member')) as MemberIndex) };
    if (part === 'contributions') return this.contribution(key, body, arrivedMs);
    if (part === 'reports') return void local.takeReport(key, signedMessage.decode(body));
    if (part === 'votes') return void local.takeVote(key, voteMessage.decode(body), Date.now());
    if (part === 'transfers') return void local.takeTransfer(key, signedMessage.decode(body));
    if (part === 'answers') return void local.takeAnswer(key, body, Date.now());
    throw new SecaggError('not_found', `${method} ${path}`);
  }

  decision(key: string): Uint8Array {
    const { documents, verified: round, decision } = this.round(key);
    if (!decision) throw new SecaggError('no_decision', 'not decided');
    return decisionProofMessage.encode(proofOfRound(documents, round, decision));
  }

  inclusion(key: string, router: PartyId): Uint8Array {
    const { headers, proposal, decision } = this.round(key);
    if (!proposal || !decision) throw new SecaggError('no_decision', 'not decided');
    const list = decidedList({
      headers,
      set: proposal.set,
      reports: proposal.proposal.reports,
      decision: decision.decision,
    });
    return inclusionProofMessage.encode(inclusionProof(list, router));
  }

  private async outcome(key: string, terms: boolean, waitMs: number): Promise<Answer> {
    const isAttested = () => attestedOutcome(this.round(key)) !== undefined;
    await this.waitFor(isAttested, Math.min(waitMs, this.attestationMs));
    return { body: this.local.outcome(key, terms) };
  }

  private contribution(key: string, bytes: Uint8Array, atMs: number): Answer {
    const receipt = this.local.contribute(key, bytes);
    this.received.push({ router: [...this.round(key).accepted.keys()].at(-1) as string, bytes, atMs });
    return { status: 201, body: signedMessage.encode(receipt) };
  }

  private async work(member: PartyId, seen: string | null, waitMs: number): Promise<Answer> {
    let body: Uint8Array | undefined;
    await this.waitFor(() => {
      const next = this.local.work(member, Date.now(), true);
      body = sha256(next) === seen || next.length === emptyWork ? undefined : next;
      return body !== undefined;
    }, waitMs);
    return body && { body };
  }

  private async openRound(cluster: string, after: number, waitMs: number): Promise<Answer> {
    const open = () =>
      [...this.local.state.rounds].find(
        ([, { phase, verified: round }]) =>
          phase === 'collecting' && round.config.cluster === cluster && round.config.round > after,
      )?.[0];
    await this.waitFor(() => open() !== undefined, waitMs);
    // Respond to the nodes in a random order, so that tests of timing see no difference between them.
    await pause(Math.random() * TICK_MS);
    const key = open();
    return key === undefined ? undefined : { body: this.local.open(key) };
  }

  private async status(key: string, waitMs: number): Promise<Answer> {
    const round = this.round(key);
    await this.waitFor(() => FINAL.includes(round.phase), waitMs);
    const { cluster, round: number } = round.verified.config;
    const decision = round.phase === 'aborted' ? round.decision?.decision : undefined;
    return {
      body: roundStatusMessage.encode({
        cluster,
        round: number,
        phase: round.phase,
        contributions: round.accepted.size,
        ...(decision ? { decision } : {}),
      }),
    };
  }

  private latest(cluster: string): Answer {
    const round = this.local.state.latestRound.get(cluster);
    if (round === undefined) throw new SecaggError('no_round', 'none yet');
    return { body: JSON.stringify({ round, phase: this.round(roundKey(cluster, round)).phase }) };
  }
}

const emptyWork = workMessage.encode({ items: [], epoch_certificates: [] }).length;
const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');
