/**
 * A second thread that simulates some of the routers and committee members in large runs. The main thread never returns
 * to its event loop, and instead blocks while it polls for results.
 */
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from 'node:worker_threads';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type CommitteeDesk, LocalMember } from '@secagg/protocol/internal/local/local-member';
import { LocalRouter } from '@secagg/protocol/internal/local/local-router';
import { formatStack } from '@secagg/sandbox/report';
import { type Bytes, type Signed } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { openRoundMessage, workMessage } from '@secagg/schema/internal/messages/work';
import { ExpectedSums } from './expected-sums';
import { UnsafeRecorder } from './randomness';

/** The parties that the main thread created for the second thread. */
interface Parties {
  readonly authorityKey: Bytes;
  readonly documents: LocalFleet['view']['documents'];
  readonly limits: LocalRouter['limits'];
  readonly routers: readonly Identity[];
  readonly members: readonly (Identity & { readonly seats: LocalMember['state']['seats'] })[];
  readonly seed: string | undefined;
}

/** Recorded calls to the coordinator, in order. */
type Calls = readonly (readonly [method: string, args: readonly unknown[]])[];

/** Runs the parties that are assigned to the second thread. */
class WorkerParties {
  private readonly recorder: UnsafeRecorder;
  private readonly routers: ReadonlyMap<string, LocalRouter>;
  private readonly members: readonly LocalMember[];

  constructor({ authorityKey, documents, limits, routers, members, seed }: Parties) {
    const view = verifyFleet(authorityKey, documents);
    this.recorder = new UnsafeRecorder(seed);
    const { random } = this.recorder;
    this.routers = new Map(routers.map((identity) => [identity.id, new LocalRouter(view, identity, limits, random)]));
    this.members = members.map(({ seats, ...identity }) => {
      const member = new LocalMember(view, identity, random);
      for (const [epoch, seat] of seats) member.state.seats.set(epoch, seat);
      return member;
    });
  }

  contribute(open: Bytes, vectors: ReadonlyMap<string, Float64Array>, nowMs: number) {
    const expected = new ExpectedSums(roundConfigMessage.decode(openRoundMessage.decode(open).announcement.body));
    const about = { recorder: this.recorder, nowMs, run: <T>(_role: unknown, work: () => T) => work() };
    const sent = new Map<string, Bytes>();
    for (const [id, vector] of vectors) sent.set(id, expected.build(this.router(id), open, vector, about));
    return { sent, sum: expected.sum };
  }

  keepReceipts(key: string, receipts: ReadonlyMap<string, Signed>): void {
    for (const [id, receipt] of receipts) {
      this.router(id).keepReceipt(key, receipt);
      this.router(id).forget(key);
    }
  }

  /** @param shown prefetched responses to the member's queries to the coordinator */
  work(index: number, shown: { readonly work: Bytes; readonly views: Bytes | undefined }, nowMs: number): Calls {
    const calls: [string, unknown[]][] = [];
    const desk = new Proxy(shown, {
      get: (_shown, method: keyof CommitteeDesk) =>
        method === 'work' || method === 'views'
          ? () => shown[method]
          : (...args: unknown[]) => void calls.push([method, args]),
    });
    this.members[index].work(desk as unknown as CommitteeDesk, nowMs);
    return calls;
  }

  forget(key: string): void {
    for (const member of this.members) member.forget(key);
  }

  private router(id: string): LocalRouter {
    return this.routers.get(id) as LocalRouter;
  }
}

type Method = 'contribute' | 'keepReceipts' | 'work' | 'forget';
export interface ThreadData {
  readonly port: MessagePort;
  readonly parties: Parties;
}

/** The entry point of the second thread. */
export function runSecondThread({ port, parties }: ThreadData): void {
  let players: WorkerParties | undefined;
  port.on('message', ({ method, args }: { method: Method; args: never }) => {
    try {
      players ??= new WorkerParties(parties);
      const result: unknown = Reflect.apply(players[method], players, args);
      // The main thread does not wait for methods that return nothing.
      if (result !== undefined) port.postMessage({ result });
    } catch (error) {
      port.postMessage({ problem: formatStack(error) });
    }
  });
}

export class SecondThread {
  private readonly port: MessagePort;
  private readonly routers: ReadonlySet<string>;
  /** Members with this index or higher run in the second thread. */
  private readonly firstMember: number;

  /** @param script a script that calls {@link runSecondThread} when it runs in a worker */
  constructor(
    script: URL,
    private readonly fleet: LocalFleet,
    seed: string | undefined,
  ) {
    const { view, authority, routers, members } = fleet;
    // Give the second thread slightly more than half, because the main thread also runs the coordinator.
    const assigned = routers.filter((_, i) => i % 9 > 3).map(({ identity }) => identity);
    this.routers = new Set(assigned.map(({ id }) => id));
    this.firstMember = members.length >> 1;
    const parties: Parties = {
      authorityKey: authority.publicKey,
      documents: view.documents,
      limits: routers[0].limits,
      routers: assigned,
      members: members.slice(this.firstMember).map(({ identity, state }) => ({ ...identity, seats: state.seats })),
      seed: seed === undefined ? undefined : `${seed} second thread`,
    };
    const { port1, port2 } = new MessageChannel();
    this.port = port1;
    const workerData: ThreadData = { port: port2, parties };
    new Worker(script, { workerData, transferList: [port2] }).unref();
  }

  runsRouter(router: string): boolean {
    return this.routers.has(router);
  }

  /**
   * Starts a call in the second thread.
   * @returns a function that blocks until the result arrives; collect results in the order of the calls
   */
  start<M extends Method>(method: M, ...args: Parameters<WorkerParties[M]>): () => ReturnType<WorkerParties[M]> {
    this.port.postMessage({ method, args });
    return () => this.receive() as ReturnType<WorkerParties[M]>;
  }

  /** Works like the protocol's `runCommittee`, but splits the members between both threads. */
  runCommittee(nowMs: number): void {
    const { coordinator, members } = this.fleet;
    const here = members.slice(0, this.firstMember);
    const there = members.slice(this.firstMember);
    for (let before = -1; before !== coordinator.steps;) {
      before = coordinator.steps;
      coordinator.tick(nowMs);
      const finish = there.map(({ identity }, i) => {
        const work = coordinator.work(identity.id, nowMs);
        const report = workMessage.decode(work).items.find((item) => item.kind === 'report');
        const views = report && coordinator.views(`${report.cluster}/${report.round}`, (this.firstMember + i) as never);
        return this.start('work', i, { work, views }, nowMs);
      });
      for (const member of here) member.work(coordinator, nowMs);
      for (const calls of finish)
        for (const [method, args] of calls())
          (coordinator[method as keyof CommitteeDesk] as (...args: readonly unknown[]) => unknown)(...args);
    }
  }

  private receive(): unknown {
    for (;;) {
      const received = receiveMessageOnPort(this.port);
      if (received) {
        const { result, problem } = received.message as { readonly result?: unknown; readonly problem?: string };
        if (problem !== undefined) throw new Error(`the second thread failed: ${problem}`);
        return result;
      }
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
    }
  }
}
