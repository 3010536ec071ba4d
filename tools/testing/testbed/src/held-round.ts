/**
 * Drives a round without depending on the machine's speed. Every node has a send slot that is too distant to miss, so
 * the round is held until the test fires the slots' timers. A short slot would be a race, because a node skips a round
 * for which it is not ready, and waiting for a long slot would waste time.
 *
 * The services run their production code unchanged. They have no switch that skips the slot, because it would let an
 * operator reveal how long preparation takes, and archived releases would lack it. The demo and the container images
 * choose their own timing and environment, so their tests use real slots.
 *
 * @example
 * ```ts
 * const clock = ShiftedClock.install(); // Call `clock.uninstall()` after the services have stopped.
 * await startCoordinator({ ...config, clusters: [{ ...plan, durationMs: HELD_ROUND_MS }] });
 * const local = await TestNode.start({ ...settings, ...HELD_SLOT });
 * const child = await TestNode.spawn({ ...settings, ...HELD_SLOT, ...clock.environment });
 *
 * // Start the round, or let the coordinator schedule it.
 * const round = await HeldRound.waitForAnnouncement(clock, coordinatorClient, cluster);
 * const { phase } = await round.finish([local.client, child.client]);
 * ```
 *
 * To act between the steps, call `waitUntilPrepared`, `sendContributions`, `HeldRound.close` and
 * `HeldRound.waitForOutcome` yourself. The first two need no coordinator, so they also work with a double.
 */
import { type CoordinatorClient, type RouterNodeStatus } from '@secagg/client';
import { type RoundConfig, type RoundStatus } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { pollUntil } from '@secagg/test-support/wait';
import { fetchWithToken } from './node-token';
import { type ShiftedClock } from './shifted-clock';

/** The settings of a node whose rounds are held. */
export const HELD_SLOT = { SECAGG_PREPARE_MS: '70000', SECAGG_SEND_SPREAD_MS: '0' } as const;

/**
 * The `durationMs` of a held round. It covers the slot and a node's allowance for 50,000 requests and its store. It
 * is no longer, because a coordinator whose clock skips two minutes considers its committee unresponsive.
 */
export const HELD_ROUND_MS = 87_000;

/** The options of `secagg round start` that hold one round of a fleet whose settings the test cannot change. */
export const HELD_ROUND_OPTIONS = `--send-delay-ms ${HELD_SLOT.SECAGG_PREPARE_MS} --duration-ms ${HELD_ROUND_MS}`;

/** Only guards against hangs. */
const WAIT_LIMIT_MS = 180_000;
/** By default, a poll has one attempt of ten seconds, which would make a test depend on the machine's speed. */
const POLL_OPTIONS = { timeoutMs: WAIT_LIMIT_MS };
const LONG_POLL_MS = 1000;
const FINAL_PHASES: readonly string[] = ['published', 'aborted', 'undecided'];

type NodeStatus = Pick<RouterNodeStatus, 'participations' | 'last_refusal'>;
/** The URL of a node without a token, a URL with the directory that has the token, or a client. */
export type RoundNode =
  | string
  | { readonly url: string; readonly directory: string }
  | { status(): Promise<NodeStatus> };
type Coordinator = Pick<CoordinatorClient, 'openRound' | 'roundStatus'>;

async function readStatus(node: RoundNode): Promise<NodeStatus> {
  if (typeof node !== 'string' && 'status' in node) return node.status();
  const url = `${typeof node === 'string' ? node : node.url}/v1/status`;
  const response = await (typeof node === 'string' ? fetch(url) : fetchWithToken(node.directory, url));
  if (!response.ok) throw new Error(`${url} responded with status ${response.status}: ${await response.text()}`);
  return (await response.json()) as NodeStatus;
}

const findState = (status: NodeStatus, round: number): string | undefined =>
  status.participations.find((participation) => participation.round === round)?.state;

async function waitForNodes(nodes: readonly RoundNode[], round: number, step: 'prepared' | 'sent'): Promise<void> {
  for (const [index, node] of nodes.entries()) {
    // A node considers an open round repeatedly, and finally rejects it as too old, which would hide the cause.
    let rejection = null as NodeStatus['last_refusal'];
    const isDone = async (): Promise<boolean> => {
      const status = await readStatus(node);
      if (rejection?.round !== round) rejection = status.last_refusal;
      const state = findState(status, round);
      return state !== undefined && (step === 'prepared' || state !== 'prepared');
    };
    if (await pollUntil(isDone, WAIT_LIMIT_MS)) continue;
    throw new Error(
      `node ${index} has not ${step} its contribution to round ${round}; rejection: ${JSON.stringify(rejection)}`,
    );
  }
}

/** Waits until each node has stored its contribution. The nodes have not sent anything yet. */
export const waitUntilPrepared = (nodes: readonly RoundNode[], round: number): Promise<void> =>
  waitForNodes(nodes, round, 'prepared');

/**
 * Waits until the nodes are prepared, and fires their slots' timers. List every node that joins the round, because this
 * fires the timers of all nodes on the clock, and one that is still preparing waits for its slot in real time.
 * @throws Error if a node that has not sent its contribution has no slot
 */
export async function releaseSlots(clock: ShiftedClock, nodes: readonly RoundNode[], round: number): Promise<void> {
  await waitUntilPrepared(nodes, round);
  const statuses = await Promise.all(nodes.map(readStatus));
  const waiting = statuses.filter((status) => findState(status, round) === 'prepared');
  await clock.releaseSlots(waiting.length);
}

/** Fires the slots' timers and waits for the nodes' receipts. If a node will get none, call {@link releaseSlots}. */
export async function sendContributions(clock: ShiftedClock, nodes: readonly RoundNode[], round: number) {
  await releaseSlots(clock, nodes, round);
  await waitForNodes(nodes, round, 'sent');
}

/**
 * A round of a real coordinator. All parties must follow the clock, because closing the round may advance it. A
 * coordinator on PostgreSQL uses the database's clock instead, so its rounds must close by becoming full.
 */
export class HeldRound {
  private sent = 0;

  constructor(
    private readonly clock: ShiftedClock,
    private readonly coordinator: Coordinator,
    readonly config: RoundConfig,
  ) {}

  /** Waits until a round above `after` is collecting contributions. The test or the coordinator may start it. */
  static async waitForAnnouncement(
    clock: ShiftedClock,
    coordinator: Coordinator,
    cluster: string,
    after = 0,
  ): Promise<HeldRound> {
    let config: RoundConfig | undefined;
    await pollUntil(async () => {
      // The coordinator does not count the poll of a router that is not on the roster.
      const query = { after, router: 'held-round', waitMs: LONG_POLL_MS };
      const open = await coordinator.openRound(cluster, query, POLL_OPTIONS);
      config = open && roundConfigMessage.decode(open.announcement.body);
      return config !== undefined;
    }, WAIT_LIMIT_MS);
    if (!config) throw new Error(`the coordinator announced no round after round ${after}`);
    return new HeldRound(clock, coordinator, config);
  }

  get number(): number {
    return this.config.round;
  }

  /** Lets the nodes contribute, closes the round, and returns its final status. */
  async finish(nodes: readonly RoundNode[]): Promise<RoundStatus> {
    await this.send(nodes);
    await this.close();
    return this.waitForOutcome();
  }

  /** See {@link sendContributions}. */
  async send(nodes: readonly RoundNode[]): Promise<void> {
    await sendContributions(this.clock, nodes, this.number);
    this.sent = nodes.length;
  }

  /** Moves the clock to the deadline, unless the round is full, because a skip would expire its later timeouts. */
  async close(): Promise<void> {
    const { cluster, round, max_participants, deadline_ms } = this.config;
    const status = await this.coordinator.roundStatus(cluster, round, {}, POLL_OPTIONS);
    // A replica's count can lag behind the receipts.
    if (status?.phase === 'collecting' && Math.max(status.contributions, this.sent) < max_participants)
      this.clock.advanceTo(deadline_ms);
  }

  async waitForOutcome(): Promise<RoundStatus> {
    const { cluster, round } = this.config;
    let status: RoundStatus | undefined;
    const isFinal = async (): Promise<boolean> => {
      status = await this.coordinator.roundStatus(cluster, round, {}, POLL_OPTIONS);
      return FINAL_PHASES.includes(status?.phase ?? '');
    };
    if (!(await pollUntil(isFinal, WAIT_LIMIT_MS)) || !status)
      throw new Error(`round ${round} has not finished; its phase is ${status?.phase}`);
    return status;
  }
}
