/**
 * Tracks the latest fleet documents and freshness statement. Both are trusted only if the authority signed them.
 *
 * Polls are conditional. A false 304 is no worse than a replay of old documents, which freshness statements detect.
 */
import { type CallOptions, type CoordinatorClient } from '@secagg/client';
import { type FleetDocuments, type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import {
  freshnessOf,
  type FreshnessStatus,
  type FreshnessTaken,
  isSameProof,
  takeFreshness,
  type VerifiedFreshness,
  verifyFreshness,
} from '@secagg/protocol/internal/core/fleet/freshness';
import { type FleetUpdated, updateFleet } from '@secagg/protocol/internal/core/fleet/update-fleet';
import { type FreshnessProof, SecaggError } from '@secagg/schema';
import { type Logger } from 'pino';
import { isReadDenied } from '@secagg/schema/internal/messages/read-proof';
import { assertSecaggError, type CoordinatorContact } from './coordinator-contact';

/**
 * Applies if a round or an epoch is waiting for the documents, because its own deadline cannot be verified without them.
 * Other requests for documents have no deadline, so they honour Retry-After.
 */
const DOCUMENTS_DUE_MS = 10_000;

type Call = Pick<CallOptions, 'dueInMs'> & { readonly signal: AbortSignal };

interface KnownFleet {
  readonly view: FleetView;
  readonly freshness?: VerifiedFreshness;
}

export interface FleetJournal {
  readonly hasBegun: boolean;
  readonly state: KnownFleet;
  append(events: readonly (FleetUpdated | FreshnessTaken)[]): void;
  fresh(): Promise<void>;
}

export class FleetTracker {
  private readonly journals: FleetJournal[] = [];
  private refreshing: Promise<void> | undefined;
  private catchingUp: Promise<void> | undefined;
  /** Called when documents are rejected, because the error may contain evidence of misbehaviour. */
  onRejected: (error: unknown, view: FleetView) => void = () => undefined;
  /** Called when newer documents are accepted. */
  readonly onAccepted: ((view: FleetView) => void)[] = [];

  constructor(
    private readonly authorityKey: Uint8Array,
    private readonly client: CoordinatorClient,
    private readonly contact: CoordinatorContact,
    private readonly log: Logger,
    private readonly now: () => number,
  ) {}

  /** Registers a journal for document updates, and immediately gives it the documents that the other journals have. */
  add(journal: FleetJournal): void {
    this.journals.push(journal);
    const newest = this.known;
    if (!newest) return;
    try {
      this.take(newest.view.documents);
      if (newest.freshness) this.takeStatement(newest.freshness.proof);
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      this.log.warn(
        { detail: describe(error) },
        "this node's journals contain fleet documents that are inconsistent with each other",
      );
    }
  }

  remove(journal: FleetJournal): void {
    const at = this.journals.indexOf(journal);
    if (at >= 0) this.journals.splice(at, 1);
  }

  private get states(): KnownFleet[] {
    return this.journals.flatMap((journal) => (journal.hasBegun ? [journal.state] : []));
  }

  get view(): FleetView | undefined {
    const views = this.states.map(({ view }) => view);
    // Both versions only increase, so their sum orders the documents of a fleet.
    return newest(views, ({ policy, roster }) => policy.version + roster.version);
  }

  get known(): KnownFleet | undefined {
    const { view } = this;
    const statements = this.states.flatMap(({ freshness }) => freshness ?? []);
    return view && { view, freshness: newest(statements, ({ statement }) => statement.issued_at_ms) };
  }

  /** Returns the freshness status of the documents, or undefined if there are none yet. */
  freshness(): FreshnessStatus | undefined {
    const { known } = this;
    return known && freshnessOf(known, this.now());
  }

  /** Fetches the documents and freshness statement from the coordinator. Concurrent calls share one request. */
  refresh(signal: AbortSignal): Promise<void> {
    return this.catchingUp ?? (this.refreshing ??= this.fetch({ signal }).finally(() => (this.refreshing = undefined)));
  }

  /** Fetches the documents if a round or an epoch names newer versions than the given view has. */
  async catchUp(
    { policy, roster }: FleetView,
    named: { readonly policy_version: number; readonly roster_version: number },
    signal: AbortSignal,
  ): Promise<void> {
    if (named.policy_version <= policy.version && named.roster_version <= roster.version) return;
    // Do not share a request without a deadline, which may be waiting for minutes to retry.
    this.catchingUp ??= this.fetch({ signal, dueInMs: DOCUMENTS_DUE_MS }).finally(() => (this.catchingUp = undefined));
    await this.catchingUp;
  }

  /** Like {@link refresh}, but records failures for readiness. Intended for callers that retry until they succeed. */
  private async refreshAndRecord(signal: AbortSignal): Promise<void> {
    try {
      await this.refresh(signal);
    } catch (error) {
      if (error instanceof SecaggError && !signal.aborted) this.recordFailure(error);
      throw error;
    }
  }

  private recordFailure(error: SecaggError): void {
    const { unreachable, status } = error.details;
    // A locked local database is not a failure of the coordinator.
    const isOwn = error.code === 'unavailable' && unreachable !== true && status === undefined;
    if (!isOwn) this.contact.polls.failed('documents', error);
  }

  /** Retries until the latest documents are fetched. Used after downtime, or after a rejection for stale documents. */
  async untilRefreshed(signal: AbortSignal): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.refreshAndRecord(signal);
      } catch (error) {
        assertSecaggError(error, signal);
        this.log.debug({ code: error.code }, 'failed to fetch the latest fleet documents');
        await this.contact.backOff(attempt, signal);
      }
    }
  }

  /** Requests a newer freshness statement if the current one is not fresh. */
  async renewStatementIfDue(signal: AbortSignal): Promise<void> {
    const state = this.freshness()?.state;
    if (state !== undefined && state !== 'fresh' && state !== 'not_required')
      await this.requestStatement(signal, DOCUMENTS_DUE_MS);
  }

  /** Requests a freshness statement. Returns the error if that fails. */
  async requestStatement(signal: AbortSignal, dueInMs?: number): Promise<SecaggError | undefined> {
    try {
      await this.fetchStatement({ signal, dueInMs });
      return undefined;
    } catch (error) {
      assertSecaggError(error, signal);
      this.log.debug({ detail: describe(error) }, 'failed to fetch a newer freshness statement');
      return error;
    }
  }

  /**
   * Retries until the node has documents, because it may start long before its coordinator.
   * @param onDenied called if the coordinator does not let this node read them
   */
  async untilKnown(signal: AbortSignal, onDenied?: () => Promise<void>): Promise<FleetView> {
    let lastError: unknown;
    for (let attempt = 1; ; attempt++) {
      const { view } = this;
      if (view) return view;
      try {
        await this.refreshAndRecord(signal);
      } catch (error) {
        signal.throwIfAborted();
        const level = attempt === 1 ? 'warn' : 'debug';
        this.log[level]({ detail: describe(error) }, 'cannot fetch the fleet documents yet');
        // During a pause, the breaker repeats its last error without contacting the coordinator.
        if (error !== lastError && error instanceof SecaggError && isReadDenied(error)) await onDenied?.();
        lastError = error;
        await this.contact.backOff(attempt, signal);
      }
    }
  }

  private async fetch(call: Call): Promise<void> {
    const documents = await this.fetchDocuments(call);
    await this.unlocked();
    this.take(documents);
    await this.fetchStatement(call);
    this.contact.polls.succeeded('documents');
  }

  private fetchDocuments(call: Call): Promise<FleetDocuments> {
    const known = this.view?.documents;
    return this.contact.ask('fleet', () => this.client.fleet({ known, ...call }));
  }

  /** Fetches the freshness statement, and also the documents if the statement names newer ones. */
  private async fetchStatement(call: Call): Promise<void> {
    const proof = await this.contact.ask('freshness', () => this.client.freshness(call));
    const { known } = this;
    if (!proof || !known) return;
    await this.unlocked();
    const { view, freshness } = known;
    // Do not verify a known statement again, because it may be signed with a former key of the authority.
    const isKnown = freshness && isSameProof(freshness.proof, proof);
    const { documents } = (isKnown ? freshness : verifyFreshness(view.authorityKey, view.fleet, proof)).statement;
    const isBehind = (['policy', 'roster'] as const).some((name) =>
      documents.some((entry) => entry.name === name && entry.version > view[name].version),
    );
    // Accept the statement even if the documents are withheld, because it shows that this node is out of date.
    if (isBehind) {
      try {
        this.take(await this.fetchDocuments(call));
        this.contact.polls.succeeded('documents');
      } catch (error) {
        assertSecaggError(error, call.signal);
        this.recordFailure(error);
        this.log.debug({ detail: describe(error) }, 'failed to update the fleet documents');
      }
    }
    this.takeStatement(proof);
  }

  /**
   * Waits until no other process has a journal locked.
   * @throws SecaggError `unavailable` on timeout
   */
  async unlocked(): Promise<void> {
    await Promise.all(this.journals.map((journal) => journal.fresh()));
  }

  /**
   * Accepts documents from any source if they are newer.
   * @throws SecaggError such as `policy` if they are invalid, in which case nothing changes
   */
  take(documents: FleetDocuments): void {
    const taken = this.journals.map((journal): readonly FleetUpdated[] => {
      if (!journal.hasBegun) return [firstDocuments(this.authorityKey, documents)];
      try {
        return updateFleet(journal.state.view, documents, this.now());
      } catch (error) {
        this.onRejected(error, journal.state.view);
        throw error;
      }
    });
    this.commit(taken);
    if (taken.some((events) => events.length > 0)) {
      const view = this.view as FleetView;
      this.log.info({ policy: view.policy.version, roster: view.roster.version }, 'fleet documents accepted');
      for (const listener of this.onAccepted) listener(view);
    }
  }

  /**
   * Accepts a freshness statement if it is newer.
   * @throws SecaggError `unavailable` if there are no documents yet
   */
  takeStatement(proof: FreshnessProof): void {
    const taken = this.journals.map(({ state }) => takeFreshness(state, proof, this.now()));
    this.commit(taken);
    if (taken.some((events) => events.length > 0)) this.log.debug('newer freshness statement accepted');
  }

  private commit(taken: readonly (readonly (FleetUpdated | FreshnessTaken)[])[]): void {
    taken.forEach((events, index) => {
      if (events.length > 0) this.journals[index].append(events);
    });
  }
}

/** Verifies the first documents, which become the basis of trust for all later ones. */
function firstDocuments(authorityKey: Uint8Array, documents: FleetDocuments): FleetUpdated {
  verifyFleet(authorityKey, documents);
  return { type: 'fleet-updated', documents };
}

const newest = <T>(all: readonly T[], getOrder: (item: T) => number): T | undefined =>
  all.reduce<T | undefined>((best, item) => (best && getOrder(best) >= getOrder(item) ? best : item), undefined);

export const describe = (error: unknown): string =>
  error instanceof SecaggError ? `${error.code}: ${error.message}` : 'internal';
