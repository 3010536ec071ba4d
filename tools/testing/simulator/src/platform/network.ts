/**
 * The simulated network, which carries requests and responses between parties. The seed's fault model decides what
 * happens to each message.
 */
import { Party } from './party';
import { type Scheduler } from './scheduler';

export interface NetworkRequest {
  readonly method: string;
  /** Includes the query string. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
  /** Whether the connection closes halfway through the body. */
  readonly isCut?: boolean;
  /** Whether the client keeps the connection open without reading the response. */
  readonly isUnread?: boolean;
}

export interface NetworkReply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
  readonly isCut?: boolean;
}

/**
 * A fault that affects one exchange:
 * - `lost`: the message is dropped silently.
 * - `reset`: the connection is reset.
 * - `cut`: the connection closes in the middle of the body.
 * - `twice`: an intermediary sends the request again.
 */
export type NetworkFault = `${'request' | 'reply'}-${'lost' | 'reset' | 'cut'}` | 'request-twice';

export interface Delivery {
  readonly requestMs: number;
  readonly replyMs: number;
  readonly trouble?: NetworkFault | undefined;
  /** Whether an extra client sends the same request and never reads the response. */
  readonly hasIdleReader?: boolean;
}

export interface Conditions {
  fate(from: string, request: Pick<NetworkRequest, 'method' | 'path'>): Delivery;
  /** Returns whether traffic currently flows in this direction. */
  isOpen(from: string, to: string): boolean;
}

/** Observes every request and response, in order. */
export interface NetworkListener {
  asked(from: string, to: string, request: NetworkRequest, fate: Delivery): void;
  answered(from: string, to: string, request: NetworkRequest, reply: NetworkReply): void;
}

/** Receives the response, or the operating system's error code, such as `ECONNRESET`. */
type Caller = (result: NetworkReply | string) => void;

interface Server {
  readonly party: Party;
  /** @returns a function to call if the client disconnects before the response */
  accept(from: Party, request: NetworkRequest, reply: (reply: NetworkReply) => void): () => void;
}

const silentCaller: Caller = () => undefined;
/** A client that never reads responses and never disconnects. */
const idleReader = new Party('idle reader', '10.0.2.1');

/** The per-simulation configuration of the network. */
export interface NetworkEnvironment {
  readonly conditions: Conditions;
  readonly listener: NetworkListener;
  /** Machine names by address. */
  readonly names: ReadonlyMap<string, string>;
}

export class Network {
  /** Listening servers by `host:port`. */
  private readonly servers = new Map<string, Server>();
  /** Lost exchanges whose clients have not given up yet. */
  private readonly lost = new Set<() => void>();
  /** Connections whose clients do not read, with the server's name and the start time. */
  private readonly unread = new Set<{ readonly name: string; readonly sinceMs: number }>();

  constructor(
    private readonly scheduler: Scheduler,
    private readonly fixture: () => NetworkEnvironment,
  ) {}

  /** Whether a client is still waiting for a lost exchange. */
  get isAwaited(): boolean {
    return this.lost.size > 0;
  }

  /** Returns the servers that have held an unread connection since before `beforeMs`. */
  unreadSince(beforeMs: number): string[] {
    return [...this.unread].filter(({ sinceMs }) => sinceMs < beforeMs).map(({ name }) => name);
  }

  /** @returns a function to call when the connection closes */
  beginUnread(party: Party): () => void {
    const connection = { name: party.name, sinceMs: this.scheduler.nowMs };
    this.unread.add(connection);
    return party.hold(() => this.unread.delete(connection));
  }

  /** @returns a function that stops listening */
  listen(port: number, server: Server): () => void {
    const address = `${server.party.address}:${port}`;
    this.servers.set(address, server);
    return server.party.hold(() => this.servers.get(address) === server && this.servers.delete(address));
  }

  /** @returns a function that closes the connection from the client's side */
  send(from: Party, address: string, request: NetworkRequest, caller: Caller): () => void {
    // A killed party's code keeps running until its next `await`, so drop anything that it sends.
    if (!from.isAlive) return () => undefined;
    const to = this.getMachineName(address);
    const fate = this.fixture().conditions.fate(from.name, request);
    this.fixture().listener.asked(from.name, to, request, fate);
    const { trouble, requestMs, hasIdleReader } = fate;
    if (hasIdleReader)
      this.carry(idleReader, address, { ...request, isUnread: true }, { requestMs, replyMs: 0 }, silentCaller);
    if (trouble === 'request-lost') return this.lose(from);
    if (trouble === 'request-reset') {
      this.scheduler.after(requestMs, from, () => caller('ECONNRESET'));
      return () => undefined;
    }
    const sent = trouble === 'request-cut' ? { ...request, isCut: true } : request;
    if (trouble === 'request-twice')
      this.carry(from, address, sent, { ...fate, requestMs: 3 * requestMs + 1 }, silentCaller);
    return this.carry(from, address, sent, fate, caller);
  }

  /** @returns a function to call when the client stops waiting */
  private lose(from: Party): () => void {
    const over: () => void = from.hold(() => this.lost.delete(over));
    this.lost.add(over);
    return over;
  }

  private carry(from: Party, address: string, request: NetworkRequest, fate: Delivery, caller: Caller): () => void {
    const { scheduler } = this;
    const { conditions, listener } = this.fixture();
    const to = this.getMachineName(address);
    const { requestMs, replyMs, trouble } = fate;
    let server: Server | undefined;
    let isOver = false;
    /** Notifies the server that the client has disconnected. */
    let onDisconnect: (() => void) | undefined;
    let onAbandoned: (() => void) | undefined;
    const lose = (): void => {
      if (caller !== silentCaller) onAbandoned = this.lose(from);
    };
    /** Finishes the exchange. Returns false if it had already finished. */
    const end = (): boolean => {
      if (isOver) return false;
      isOver = true;
      from.onDeath.delete(leave);
      server?.party.onDeath.delete(reset);
      return true;
    };
    const leave = (): void => {
      onAbandoned?.();
      if (end() && server && onDisconnect) scheduler.after(requestMs, server.party, onDisconnect);
    };
    /** Delivers an event to the client, or drops it silently if the return path is partitioned. */
    const back = (act: () => void): void => {
      if (!end()) return;
      scheduler.after(replyMs, from, () => {
        if (conditions.isOpen(to, from.name)) act();
        else lose();
      });
    };
    const reset = () => back(() => caller('ECONNRESET'));
    const answer = (reply: NetworkReply): void => {
      if (isOver) return;
      listener.answered(from.name, to, request, reply);
      if (trouble === 'reply-lost') {
        if (end()) lose();
      } else if (trouble === 'reply-reset') reset();
      else back(() => caller(trouble === 'reply-cut' ? { ...reply, isCut: true } : reply));
    };
    from.onDeath.add(leave);
    scheduler.after(requestMs, scheduler.outside, () => {
      if (isOver) return;
      if (!conditions.isOpen(from.name, to)) return lose();
      server = this.servers.get(address);
      if (!server) return back(() => caller('ECONNREFUSED'));
      const { party, accept } = server;
      party.onDeath.add(reset);
      scheduler.after(0, party, () => {
        if (!isOver) onDisconnect = accept(from, request, answer);
      });
    });
    return leave;
  }

  private getMachineName(address: string): string {
    const [host] = address.split(':');
    return this.fixture().names.get(host) ?? host;
  }
}
