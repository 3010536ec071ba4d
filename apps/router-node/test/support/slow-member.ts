/**
 * Runs a node's committee loop and its store on Jest's fake timers, with a link on which a test can delay any request.
 * The coordinator and the other three members run in memory. Rounds have a minimum of routers per pair, so members
 * download two transcripts.
 */
import { createHash } from 'node:crypto';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { type CallOptions, type WorkReply } from '@secagg/client';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { createTasks } from '@secagg/fixtures/tasks';
import { createStoreKey } from '@secagg/host/identity-file';
import { loops, type Part } from '@secagg/host/parts';
import { startEpoch } from '@secagg/protocol/internal/core/coordinator/epochs';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type LocalCoordinator } from '@secagg/protocol/internal/local/local-coordinator';
import { type LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type LocalMember } from '@secagg/protocol/internal/local/local-member';
import {
  type AnswerBody,
  type EpochSignature,
  type MemberIndex,
  type Signed,
  transcriptMessage,
  type Vote,
} from '@secagg/schema';
import { answerBodyMessage, memberViewsMessage } from '@secagg/schema/internal/messages/round';
import { workMessage } from '@secagg/schema/internal/messages/work';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { removeDirectory } from '@secagg/test-support/platform';
import { random } from '@secagg/test-support/random';
import { pino } from 'pino';
import { createMinimumFleet, MinimumRound } from '../../../../libs/protocol/test/support/minimum-round';
import { now as START_MS } from '../../../../libs/protocol/test/support/scenario';
import { Committee } from '../../src/committee/committee';
import { type Member } from '../../src/committee/member';
import { CoordinatorContact } from '../../src/connection/coordinator-contact';
import { type CommitteeStore, openCommitteeStore } from '../../src/store/committee/committee-store';

export const GRACE_MS = 120_000;
const STEP_MS = 500;

type RequestName =
  | 'work'
  | 'documents'
  | 'views'
  | 'report'
  | 'vote'
  | 'presence'
  | 'answer'
  | 'transcript'
  | 'outcome';

interface Request {
  readonly name: RequestName;
  readonly round?: number;
  readonly atMs: number;
  state: 'open' | 'finished' | 'failed';
}

const ignore = (): void => undefined;

/** Returns a view of the coordinator that requests only the setup of epochs. */
function withoutRounds(coordinator: LocalCoordinator): LocalCoordinator {
  const work: LocalCoordinator['work'] = (...request) => {
    const { items, epoch_certificates } = workMessage.decode(coordinator.work(...request));
    return workMessage.encode({ items: items.filter((item) => !('round' in item)), epoch_certificates });
  };
  return new Proxy(coordinator, { get: (target, name) => (name === 'work' ? work : Reflect.get(target, name)) });
}

export class SlowMember {
  readonly fleet: LocalFleet = createMinimumFleet();
  readonly dataDir = mkdtempSync(join(tmpdir(), 'secagg-member-'));
  readonly store: CommitteeStore;
  readonly tasks = createTasks();
  readonly requests: Request[] = [];
  readonly log: { readonly msg: string }[] = [];
  /** Runs before a request is served. It can delay the request or make it fail. */
  link: (request: Request, signal: AbortSignal | undefined) => Promise<void> | undefined = () => undefined;
  /** The other members that take part in rounds. Without the last one, every step needs the member under test. */
  others: readonly LocalMember[] = this.fleet.members.slice(1, 3);
  private readonly parts: readonly Part[];
  private readonly failures: unknown[] = [];

  private constructor() {
    const { routers, authority, view } = this.fleet;
    const [{ identity, limits }] = routers;
    const settings = { id: identity.id, dataDir: this.dataDir };
    this.store = openCommitteeStore(settings, authority.publicKey, createStoreKey(random(32)), ignore);
    this.store.journal.append([{ type: 'fleet-updated', documents: view.documents }]);
    const catchUp = (_view: unknown, _named: unknown, signal: AbortSignal): Promise<void> =>
      this.send('documents', undefined, { signal }, ignore);
    const committee = new Committee({
      now: () => Date.now(),
      random,
      config: { ...settings, lateRoundMs: 0, pollWaitMs: 25_000, epochGraceMs: GRACE_MS },
      context: { identity, limits },
      store: this.store,
      tasks: this.tasks,
      fleet: { catchUp, untilKnown: ignore, renewStatementIfDue: ignore },
      misbehaviour: { check: ignore, recordFromError: ignore },
      metrics: { contributionChecked: ignore, messageRefused: ignore },
      traces: { step: ignore },
      collectGarbage: ignore,
      log: pino({}, { write: (line: string) => void this.log.push(JSON.parse(line) as { msg: string }) }),
      contact: new CoordinatorContact(() => Date.now(), 5000),
      client: this.createClient(),
    } as unknown as Member);
    this.parts = [committee.createEraser(), loops([(signal) => committee.run(signal)])];
  }

  /** Installs fake timers, starts the member, and sets up an epoch that lasts for two hours. */
  static async start(): Promise<SlowMember> {
    jest.useFakeTimers({ now: START_MS, doNotFake: ['setImmediate', 'nextTick'] });
    const member = new SlowMember();
    for (const part of member.parts) part.start?.((error) => member.failures.push(error));
    await member.startEpoch();
    return member;
  }

  /** @throws the error that ended the member's loop, if there is one */
  async stop(): Promise<void> {
    for (const part of this.parts) await part.stop?.();
    this.tasks.stop();
    this.store.close();
    removeDirectory(this.dataDir);
    jest.useRealTimers();
    if (this.failures.length > 0) throw this.failures[0];
  }

  /** @throws Error unless the epoch is complete within the coordinator's default timeout for one step */
  async startEpoch(): Promise<void> {
    const { coordinator } = this.fleet;
    const { epoch } = coordinator.commit(startEpoch(coordinator.state, 2 * HOUR_MS, Date.now()));
    await this.until(() => coordinator.state.epoch?.body.epoch === epoch, 15_000);
  }

  /** Announces a round to which every router contributes, so it closes immediately. */
  startRound(): MinimumRound {
    return new MinimumRound(this.fleet, Date.now()).contribute();
  }

  list(name: RequestName): Request[] {
    return this.requests.filter((request) => request.name === name);
  }

  /** Makes every request with this name take this long. */
  delay(name: RequestName, delayMs: number): void {
    this.link = (request, signal) => (request.name === name ? pause(delayMs, signal) : undefined);
  }

  /** Advances the clock until the condition is true. */
  async until(condition: () => boolean, limitMs = 60_000): Promise<void> {
    for (const endMs = Date.now() + limitMs; !condition(); await this.step())
      if (Date.now() > endMs) throw new Error(`not true after ${limitMs} ms: ${condition.toString()}`);
  }

  advance(ms: number): Promise<void> {
    const endMs = Date.now() + ms;
    return this.until(() => Date.now() >= endMs, ms);
  }

  private async step(): Promise<void> {
    const { coordinator, members } = this.fleet;
    coordinator.tick(Date.now());
    for (const member of members.slice(1))
      member.work(this.others.includes(member) ? coordinator : withoutRounds(coordinator), Date.now());
    await jest.advanceTimersByTimeAsync(STEP_MS);
    // An audit yields to the event loop between its steps.
    for (let turn = 0; turn < 10; turn++) await yieldToEventLoop();
  }

  private async send<T>(
    name: RequestName,
    round: number | undefined,
    { signal }: CallOptions,
    serve: () => T | Promise<T>,
  ): Promise<T> {
    const request: Request = { name, round, atMs: Date.now(), state: 'open' };
    this.requests.push(request);
    try {
      await this.link(request, signal);
      const response = await serve();
      request.state = 'finished';
      return response;
    } catch (error) {
      request.state = 'failed';
      throw error;
    }
  }

  private async poll(
    waitMs: number,
    seen: string | undefined,
    { signal }: CallOptions,
  ): Promise<WorkReply | undefined> {
    const { coordinator, routers } = this.fleet;
    for (let first: string | undefined, waitedMs = 0; waitedMs < waitMs; waitedMs += STEP_MS) {
      const body = coordinator.work(routers[0].identity.id, Date.now(), true);
      const hash = createHash('sha256').update(body).digest('hex');
      first ??= hash;
      const work = hash === seen ? undefined : workMessage.decode(body);
      if (work && (hash !== first || work.items.length > 0)) return { work, hash };
      await pause(STEP_MS, signal);
    }
    return undefined;
  }

  private createClient(): object {
    const { coordinator } = this.fleet;
    return {
      work: (_id: string, { waitMs, seen }: { waitMs: number; seen?: string }, call: CallOptions) =>
        this.send('work', undefined, call, () => this.poll(waitMs, seen, call)),
      views: (cluster: string, round: number, member: MemberIndex, call: CallOptions) =>
        this.send('views', round, call, () =>
          memberViewsMessage.decode(coordinator.views(roundKey(cluster, round), member)),
        ),
      presence: (cluster: string, round: number, call: CallOptions) =>
        this.send('presence', round, call, () =>
          transcriptMessage.view(coordinator.presence(roundKey(cluster, round))),
        ),
      transcript: (cluster: string, round: number, call: CallOptions) =>
        this.send('transcript', round, call, () => coordinator.transcript(roundKey(cluster, round))),
      sendOutcome: (cluster: string, round: number, outcome: Signed, call: CallOptions) =>
        this.send('outcome', round, call, () => coordinator.takeOutcome(roundKey(cluster, round), outcome)),
      sendSeat: async (seat: Signed) => coordinator.takeSeat(seat, Date.now()),
      sendEpochSignature: async (signature: EpochSignature) => coordinator.takeEpochSignature(signature, Date.now()),
      sendReport: (cluster: string, round: number, report: Signed, call: CallOptions) =>
        this.send('report', round, call, () => coordinator.takeReport(roundKey(cluster, round), report)),
      sendVote: (cluster: string, round: number, vote: Vote, call: CallOptions) =>
        this.send('vote', round, call, () => coordinator.takeVote(roundKey(cluster, round), vote, Date.now())),
      sendAnswer: (cluster: string, round: number, answer: AnswerBody, call: CallOptions) =>
        this.send('answer', round, call, () =>
          coordinator.takeAnswer(roundKey(cluster, round), answerBodyMessage.encode(answer), Date.now()),
        ),
    };
  }
}
