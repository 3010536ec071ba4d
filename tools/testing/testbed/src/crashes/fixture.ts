/**
 * The state of a crash test, for real or simulated processes: the fleet, its recorded traffic and the problems found.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { CoordinatorClient, RouterNodeClient, type RouterNodeStatus } from '@secagg/client';
import { createReadSigner } from '@secagg/fixtures/signed-reads';
import { type PublishedResult } from '@secagg/protocol';
import { type RoundConfig, SecaggError } from '@secagg/schema';
import { type UnsafeDraw } from '@secagg/test-support/random';
import { Backlog } from './backlog';
import { type CrashFleet } from './crash-fleet';
import { Witness } from './witness';

/** A process under test. */
export interface Subject {
  /** Set while the process is listening. */
  readonly url: string | undefined;
  start(): Promise<void>;
  /** Kills the process without a graceful shutdown. */
  kill(): Promise<void>;
  /** Returns the last lines of the process's log. */
  readLogTail(): string;
}

/** A finished round, as recorded in its transcript. */
export interface FinishedRound {
  readonly round: number;
  readonly outcome: 'published' | 'aborted' | 'undecided';
  readonly config?: RoundConfig;
  readonly result?: PublishedResult;
  /** The sum of presence of each pair, in requests, if the round has a minimum per pair. */
  readonly presence?: Readonly<Record<string, number>> | undefined;
  /** The signal that the services must serve for this round. */
  readonly served?: PublishedResult['signal'];
  readonly participants: readonly string[];
  /** Sizes of the groups that the committee decided to decrypt. */
  readonly sizes: readonly number[];
  /** Hex-encoded header hashes of all listed contributions. */
  readonly listed: ReadonlySet<string>;
  /** The hex-encoded decision body, which must never change. */
  readonly decision?: string;
  /** Digest of the whole transcript. */
  readonly digest?: string;
  /** Whether the round is so old that the coordinator has deleted its transcript. */
  isReleased?: boolean;
}

export type Fixture<S extends Subject = Subject> = ReturnType<typeof createEmptyFixture<S>>;

/** Disable client retries, so that the test controls what is repeated when a process crashes. */
const ONCE = { attempts: 1, timeoutMs: 5000 };

/**
 * Creates the initial test state, with no processes yet.
 * @param url an address for the coordinator that stays valid across restarts
 */
export function createEmptyFixture<S extends Subject>(
  fleet: CrashFleet,
  draw: UnsafeDraw,
  url: string,
  logProgress: (text: string) => void,
  onProblem: (problem: string) => void,
) {
  const subjects = new Map<string, S>();
  const problems: string[] = [];
  const fail = (problem: string): void => {
    problems.push(problem);
    onProblem(problem);
  };
  const coordinator = new CoordinatorClient({ url, connections: 16, token: fleet.token, ...ONCE });
  const saboteurClient = new CoordinatorClient({
    url,
    signRead: createReadSigner(fleet.authority.publicKey, fleet.saboteur),
    ...ONCE,
  });
  const nodes = new Map<string, RouterNodeClient>();
  return {
    fleet,
    draw,
    logProgress,
    fail,
    subjects,
    problems,
    coordinator,
    saboteurClient,
    witness: new Witness(fail),
    backlog: new Backlog(),
    rounds: new Map<number, FinishedRound>(),
    /** The rounds that must remain undecided. Late votes would decide them while the final checks run. */
    starved: new Set<number>(),
    /** The participation state that each node last reported for each round. */
    participations: new Map<string, Map<number, string>>(),
    node: (id: string): RouterNodeClient | undefined => {
      const at = subjects.get(id)?.url;
      if (at === undefined) return undefined;
      // Cache clients by URL, because a restarted node may listen on a different port.
      const client = nodes.get(at) ?? new RouterNodeClient({ url: at, connections: 4, ...ONCE });
      nodes.set(at, client);
      return client;
    },
    closeClients: async (): Promise<void> => {
      await Promise.all([coordinator, saboteurClient, ...nodes.values()].map((client) => client.close()));
    },
  };
}

export function subject<S extends Subject>({ subjects }: Pick<Fixture<S>, 'subjects'>, name: string): S {
  const found = subjects.get(name);
  if (!found) throw new Error(`unknown process: ${name}`);
  return found;
}

/** Fetches a node's status and records its participations. Returns undefined while the node is down. */
export async function fetchStatus(fixture: Fixture, router: string): Promise<RouterNodeStatus | undefined> {
  const status = await fixture.node(router)?.status();
  if (!status) return undefined;
  const known = fixture.participations.get(router) ?? new Map<number, string>();
  fixture.participations.set(router, known);
  for (const { round, state } of status.participations) known.set(round, state);
  return status;
}

/** Returns whether a node has no open round and no reserved observations. */
export const isSettled = (status: RouterNodeStatus | undefined): boolean =>
  status?.observations.taken === 0 && !status.participations.some(({ state }) => ['prepared', 'sent'].includes(state));

/** Returns whether an error is temporary, for example because the process is down or overloaded. */
const isTemporary = (error: unknown): boolean =>
  error instanceof SecaggError && ['unavailable', 'overloaded', 'not_found', 'no_round'].includes(error.code);

const FIRST_PAUSE_MS = 40;
const MAX_PAUSE_MS = 1000;

/** Retries `attempt` with backoff until it returns a value. Throws after `limitMs`, or on a permanent error. */
export async function retryUntil<T>(what: string, limitMs: number, attempt: () => Promise<T | undefined>): Promise<T> {
  let last: unknown;
  let pauseMs = FIRST_PAUSE_MS;
  for (const deadline = Date.now() + limitMs; Date.now() < deadline; await pause(pauseMs)) {
    pauseMs = Math.min(MAX_PAUSE_MS, 1.5 * pauseMs);
    try {
      const found = await attempt();
      if (found !== undefined) return found;
    } catch (error) {
      if (!isTemporary(error)) throw error;
      last = error;
    }
  }
  throw new Error(
    `timed out after ${limitMs} ms waiting for ${what}${last instanceof Error ? ` (${last.message})` : ''}`,
  );
}
