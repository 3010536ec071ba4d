/**
 * Accepts contributions on a replica (docs/design/adr/0035). They are validated against this process's copy of the
 * state, and inserted in batches outside the journal. The database rejects a batch if that state was out of date or the
 * round has closed, in which case the batch is validated again.
 */
import { acceptedHeader } from '@secagg/protocol/internal/core/coordinator/round-helpers';
import { type CoordinatorState, type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { type PartyId, SecaggError, type Signed } from '@secagg/schema';
import { failpoint } from '../failpoint';
import { type CoordinatorJournal } from '../journal/journal';
import { type Arrival, type ContributionStore, type StoreResult } from '../state/contributions';
import { createUnavailableError } from '../store/store-failures';
import { type Lane, splitLaneCapacity, type NewContribution, type OpenRounds } from './open-rounds';

interface Waiting extends Arrival {
  resolve(taken: StoreResult): void;
  reject(error: unknown): void;
}

interface Queue {
  waiting: Waiting[];
  running?: Promise<void>;
}

/** A valid contribution, with the receipt to return once it is stored. */
interface ValidArrival {
  readonly arrival: Waiting;
  readonly receipt: Signed;
}

interface RejectedArrival {
  readonly arrival: Waiting;
  readonly error: unknown;
}

/** Limits on the size of one batch. */
const BATCH = 256;
const BATCH_BYTES = 8 * 1024 * 1024;
/**
 * How many times a batch is revalidated after concurrent changes to the journal or lanes, before the nodes are told to
 * retry.
 */
const MAX_ATTEMPTS = 20;

export class SharedContributionStore implements ContributionStore {
  private readonly queues = new Map<string, Queue>();
  private counts: ReadonlyMap<string, number> = new Map();
  /**
   * The lane of the previous batch, reused as long as no other replica writes to it. Batches that share a lane block
   * each other.
   */
  private own: { readonly key: string; readonly lane: number; readonly room: number } | undefined;

  /** @param onStoreError Called for every database failure. */
  constructor(
    private readonly journal: CoordinatorJournal,
    private readonly table: OpenRounds,
    private readonly onStoreError: (error: unknown) => void,
  ) {}

  take(arrival: Arrival): Promise<StoreResult> {
    return new Promise((resolve, reject) => {
      const { key } = arrival;
      const queue = this.queues.getOrInsert(key, { waiting: [] });
      queue.waiting.push({ ...arrival, resolve, reject });
      this.run(key, queue);
    });
  }

  known(key: string, { accepted, phase }: RoundState): number {
    return phase === 'collecting' ? accepted.size + (this.counts.get(key) ?? 0) : accepted.size;
  }

  async count(key: string, round: RoundState): Promise<number> {
    if (round.phase !== 'collecting') return round.accepted.size;
    let lanes: Lane[];
    try {
      lanes = await this.table.lanes(key);
    } catch (error) {
      this.onStoreError(error);
      throw unavailable();
    }
    // The round has just closed, or was announced by an earlier release.
    if (lanes.length === 0) await this.journal.fresh();
    const { accepted, phase } = this.journal.state.rounds.get(key) ?? round;
    // If the round closed during the query, the state now contains all of its contributions.
    if (phase !== 'collecting') return accepted.size;
    return lanes.reduce((sum, { taken }) => sum + taken, accepted.size);
  }

  /** Refreshes the contribution counts across all replicas, if any round is open. */
  async refreshCounts(): Promise<void> {
    const isOpen = [...this.journal.state.rounds.values()].some(({ phase }) => phase === 'collecting');
    try {
      this.counts = isOpen ? await this.table.counts() : new Map();
    } catch (error) {
      this.onStoreError(error);
      throw unavailable(error);
    }
  }

  /** Resolves when no batch is in progress. */
  async idle(): Promise<void> {
    while (this.queues.size > 0)
      await Promise.all([...this.queues.values()].map(({ running = Promise.resolve() }) => running));
  }

  private run(key: string, queue: Queue): void {
    // Contributions that arrive in the same event loop iteration share a transaction.
    queue.running ??= new Promise<void>((resolve) => setImmediate(resolve))
      .then(() => this.drain(key, queue))
      .finally(() => {
        delete queue.running;
        if (queue.waiting.length > 0) this.run(key, queue);
        else this.queues.delete(key);
      });
  }

  private async drain(key: string, queue: Queue): Promise<void> {
    while (queue.waiting.length > 0) {
      const batch = nextBatch(queue);
      try {
        await this.settle(key, batch);
      } catch (error) {
        // The batch may or may not have been stored. Retrying is safe, because identical bytes get the same receipt.
        // Promises that have already settled are unaffected.
        this.onStoreError(error);
        for (const { reject } of batch) reject(unavailable());
      }
    }
  }

  private async settle(key: string, batch: readonly Waiting[]): Promise<void> {
    let left = batch;
    let lane: number | undefined;
    for (let attempt = 0; left.length > 0; attempt++) {
      if (attempt === MAX_ATTEMPTS)
        throw new SecaggError('unavailable', 'the journal changed during every attempt to store the contributions');
      // Validate only against committed state, because uncommitted state may be rolled back.
      await this.journal.committed();
      const { state, position } = this.journal;
      const { good, refused } = decide(state, left);
      const round = state.rounds.get(key);
      if (round?.phase !== 'collecting') {
        for (const { arrival, error } of refused) arrival.reject(error);
        if (good.length > 0) throw new Error('a contribution passed validation for a round that is not open');
        return;
      }
      if (this.own?.key === key && this.own.room >= left.length) lane ??= this.own.lane;
      // eslint-disable-next-line no-restricted-properties -- load balancing
      lane ??= Math.floor(Math.random() * splitLaneCapacity(round.verified.config.max_participants).length);
      left = good.map(({ arrival }) => arrival);
      let isFull = false;
      if (good.length > 0) {
        const { routers, behind, room } = await this.add(key, lane, position, good);
        left = left.filter(({ contribution }) => !routers.has(getRouter(contribution)));
        if (behind) {
          await this.journal.fresh();
          left = [...left, ...refused.map(({ arrival }) => arrival)];
          continue;
        }
        isFull = room === 0;
        const isShared =
          this.own?.key === key && this.own.lane === lane && this.own.room !== routers.size + (room ?? 0);
        this.own = isShared || !room ? undefined : { key, lane, room };
      } else {
        // A rejection is final only if it was based on the latest state.
        await this.journal.fresh();
        if (this.journal.position !== position) {
          left = refused.map(({ arrival }) => arrival);
          continue;
        }
      }
      left = await this.settleHeld(key, state, left, refused);
      if (left.length === 0 && !isFull) return;
      const lanes = await this.table.lanes(key);
      lane = await this.nextLane(key, lanes);
      if (lanes.length > 0 && lane === undefined) left = rejectAsFull(this.journal.state, left);
    }
  }

  /** Inserts the contributions, sorted by router, and returns receipts for those that were stored. */
  private async add(key: string, lane: number, position: number, good: readonly ValidArrival[]) {
    const rows = good.map(({ arrival: { bytes, contribution } }): NewContribution => {
      const { header, signed } = contribution.checked;
      return { router: header.router, header: signed, bytes };
    });
    rows.sort((a, b) => (a.router < b.router ? -1 : 1));
    // Trigger the crash point once per contribution, regardless of batching.
    const at = (moment: string) => rows.forEach(() => failpoint(`${moment}:contribution-accepted`));
    at('before-durable');
    const adding = this.table.add(key, lane, position, rows);
    at('in-durable');
    const added = await adding;
    at('after-durable');
    // A batch commits atomically, so any of its contributions can stand for it.
    const [router] = added.routers;
    if (router !== undefined) this.journal.watchContribution({ roundKey: key, router });
    for (const { arrival, receipt } of good)
      if (added.routers.has(getRouter(arrival.contribution))) arrival.resolve({ receipt, isNew: true });
    return added;
  }

  /**
   * Responds to the rejected contributions and to those whose router already has one stored. Returns the rest, which
   * must be retried.
   */
  private async settleHeld(
    key: string,
    state: CoordinatorState,
    notAdded: readonly Waiting[],
    refused: readonly RejectedArrival[],
  ): Promise<Waiting[]> {
    const asked = [...notAdded, ...refused.map(({ arrival }) => arrival)];
    if (asked.length === 0) return [];
    const held = await this.table.headers(
      key,
      asked.map(({ contribution }) => getRouter(contribution)),
    );
    const getStoredHeader = ({ contribution }: Waiting) => held.get(getRouter(contribution));
    for (const arrival of asked) {
      const header = getStoredHeader(arrival);
      if (header) answer(arrival, () => arrival.receive(state, { held: acceptedHeader(header) }).reply);
    }
    for (const { arrival, error } of refused) if (!getStoredHeader(arrival)) arrival.reject(error);
    return notAdded.filter((arrival) => !getStoredHeader(arrival));
  }

  /** Returns the lane with the most free capacity, or undefined if no lane has any. */
  private async nextLane(key: string, lanes: readonly Lane[]): Promise<number | undefined> {
    if (lanes.length === 0) {
      // Either the round has closed, which the journal will show, or an earlier release announced it without lanes.
      await this.journal.fresh();
      if (this.journal.state.rounds.get(key)?.phase === 'collecting') await this.journal.openRound(key);
      return undefined;
    }
    const taken = lanes.reduce((sum, entry) => sum + entry.taken, 0);
    this.counts = new Map([...this.counts, [key, taken]]);
    const best = lanes.reduce((a, b) => (b.room > a.room ? b : a));
    return best.room > 0 ? best.lane : undefined;
  }
}

/** Removes the next batch from the queue. It includes one contribution per router, because a second could conflict. */
function nextBatch(queue: Queue): Waiting[] {
  const batch: Waiting[] = [];
  const later: Waiting[] = [];
  const routers = new Set<PartyId>();
  let bytes = 0;
  for (const arrival of queue.waiting) {
    const router = getRouter(arrival.contribution);
    if (batch.length >= BATCH || bytes > BATCH_BYTES || routers.has(router)) {
      later.push(arrival);
      continue;
    }
    batch.push(arrival);
    routers.add(router);
    bytes += arrival.bytes.length;
  }
  queue.waiting = later;
  return batch;
}

/** Sorts contributions into valid and rejected, and responds immediately to those that are already in the state. */
function decide(
  state: CoordinatorState,
  arrivals: readonly Waiting[],
): { good: ValidArrival[]; refused: RejectedArrival[] } {
  const good: ValidArrival[] = [];
  const refused: RejectedArrival[] = [];
  for (const arrival of arrivals) {
    try {
      const { events, reply: receipt } = arrival.receive(state);
      if (events.length > 0) good.push({ arrival, receipt });
      else arrival.resolve({ receipt, isNew: false });
    } catch (error) {
      refused.push({ arrival, error });
    }
  }
  return { good, refused };
}

function rejectAsFull(state: CoordinatorState, arrivals: readonly Waiting[]): Waiting[] {
  for (const arrival of arrivals)
    answer(arrival, () => {
      arrival.receive(state, { count: Infinity });
      throw new SecaggError('internal', 'a full round accepted a contribution');
    });
  return [];
}

function answer(arrival: Waiting, receipt: () => Signed): void {
  try {
    arrival.resolve({ receipt: receipt(), isNew: false });
  } catch (error) {
    arrival.reject(error);
  }
}

const getRouter = ({ checked }: Arrival['contribution']): PartyId => checked.header.router;

const unavailable = (cause?: unknown): SecaggError =>
  createUnavailableError('the database is unavailable or did not confirm the contribution; try again', cause);
