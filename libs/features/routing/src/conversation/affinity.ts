/** Remembers which model each conversation uses. The tables hold keyed hashes, never ids or text. */
import { MINUTE_MS } from '@secagg/schema/internal';
import { MultiOwnerCache } from '../multi-owner-cache';
import { type Conversation } from '../schemas';
import { type Failover, extendFailover, findFailback, type Failback } from './failover';

/** A hash function with a secret key, such as HMAC-SHA-256 truncated to 96 bits. */
export type KeyedHash = (text: string) => string;

/** Reports that a model answered a turn of a conversation. */
export interface AnsweredTurn extends Pick<Conversation, 'session' | 'opening'> {
  readonly model: string;
  readonly caller?: string | undefined;
  /** Ids that later requests may list in `continues`. */
  readonly responseIds?: readonly string[] | undefined;
  /** The `responseIds` from which any model can continue. The others tie the conversation to this model. */
  readonly portableIds?: readonly string[] | undefined;
  readonly endedAtMs: number;
}

/**
 * Conversations from one caller that open with the same messages share an entry, so ranking a new first turn could move
 * an earlier conversation. A first turn therefore uses the entry's model for this long after the entry was created
 * (`NEW_OPENING_MS`, only for the same task) or last continued (`ACTIVE_OPENING_MS`).
 */
const NEW_OPENING_MS = 10_000;
const ACTIVE_OPENING_MS = 5 * MINUTE_MS;

interface Binding {
  /** The keyed hash of the caller id. */
  readonly owner: string | undefined;
  readonly model: string;
  /** When the conversation moved to this model. */
  readonly boundAtMs: number;
  usedAtMs: number;
  isContinued: boolean;
  /** The task of the first turn, if it is known. */
  task?: string | undefined;
  /** Defined from a move to a fallback until the original model answers again. */
  failover?: Failover | undefined;
  /** True if the first turn explored or probed this model, until the model answers or the next turn begins. */
  isTentative?: boolean;
  /** True if the spending ceiling moved the conversation to this model, until the model answers. */
  isRelocated?: boolean;
  /** True for a response id that does not tie the conversation to the model. */
  isPortable?: boolean;
}

/** The result of looking up the conversation of one request. */
export interface AffinityLookup {
  /** The model that the conversation uses, if it is known. */
  readonly model: string | undefined;
  /** Defined if the model is a fallback that the conversation is free to leave. */
  readonly failback: Failback | undefined;
  /** Returns true unless the conversation may depend on a stored response or on reasoning from its model. */
  isMovable(): boolean;
  /** Moves the conversation permanently, so that it does not return to its earlier model. */
  relocate(model: string): void;
  /**
   * Binds the conversation to the model that was chosen for the request.
   * @param topRanked the model that a new conversation uses unless it is unhealthy or the request explores
   */
  bind(model: string, topRanked: { readonly model: string; readonly isHealthy: boolean }): void;
}

export class AffinityTable {
  // Response ids are far more numerous, so a separate table keeps them from evicting conversations.
  private readonly conversations: MultiOwnerCache<Binding>;
  private readonly responses: MultiOwnerCache<Binding>;

  /**
   * @param ttlMs a conversation is forgotten if it is idle for this long
   * @param maxEntries half of the entries are for conversations, and half for response ids
   */
  constructor(
    private readonly hash: KeyedHash,
    private readonly ttlMs: number,
    maxEntries: number,
  ) {
    this.conversations = new MultiOwnerCache(maxEntries / 2);
    this.responses = new MultiOwnerCache(maxEntries / 2);
  }

  get size(): number {
    return this.conversations.size + this.responses.size;
  }

  lookUp(caller: string | undefined, conversation: Conversation, nowMs: number, task?: string): AffinityLookup {
    const { continues = [], session, first_turn: isFirstTurn = false } = conversation;
    const key = this.hashConversation(caller, conversation);
    const stored = key === undefined ? undefined : this.read(this.conversations, key, nowMs);
    const isNew = stored && isFirstTurn && session === undefined && !isInUse(stored, nowMs, task);
    const binding = isNew ? undefined : stored;
    const responseModel = this.findResponseModel(caller, continues, nowMs);
    // After a relocation, the known response ids are the earlier model's until the next answer is reported.
    const current = binding?.isRelocated ? binding.model : (responseModel ?? binding?.model);
    const failover = binding?.failover;
    const isFree =
      failover && current === failover.fallback && !this.isTied(caller, continues, failover.fallback, nowMs);
    // After a return, the latest response id is still the fallback's until the next answer is reported.
    const hasReturned = isFree && binding.model === failover.home;
    return {
      model: hasReturned ? failover.home : current,
      failback: isFree && !hasReturned ? findFailback(failover, binding.usedAtMs, nowMs) : undefined,
      // A fast agent sends its next turn before the report of the last, so the earlier ids stand for an unknown one.
      isMovable: () =>
        continues.length === 0 ||
        (responseModel !== undefined && !continues.some((id) => this.isTiedBy(caller, id, responseModel, nowMs))),
      relocate: (model) => {
        if (key === undefined) return;
        const moved = createBinding(this.hashCaller(caller), model, nowMs);
        this.conversations.set(key, { ...moved, isContinued: !isFirstTurn, isRelocated: true });
      },
      bind: (model, topRanked) => {
        if (key === undefined) return;
        const next = binding?.model === model ? binding : createBinding(this.hashCaller(caller), model, nowMs);
        if (next === binding) {
          next.isTentative &&= isFirstTurn;
          if (failover) failover.turnsToStay -= 1;
        } else if (binding && (model !== current || model === failover?.fallback)) {
          next.failover = extendFailover(
            failover,
            hasReturned ? failover.home : (current as string),
            model,
            binding.usedAtMs,
          );
        } else if (current === undefined && topRanked.model !== model) {
          if (topRanked.isHealthy) next.isTentative = true;
          else next.failover = extendFailover(undefined, topRanked.model, model, -Infinity);
        }
        if (isFirstTurn) next.task = task;
        else Object.assign(next, { usedAtMs: nowMs, isContinued: true });
        this.conversations.set(key, next);
      },
    };
  }

  /** Binds a conversation to the model that answered, which differs from the chosen model after a fallback. */
  recordAnswer(turn: AnsweredTurn, nowMs: number): void {
    const { model, caller, responseIds = [], portableIds = [] } = turn;
    const endedAtMs = Math.min(turn.endedAtMs, nowMs);
    const owner = this.hashCaller(caller);
    for (const id of responseIds)
      this.responses.set(this.hashId(caller, 'response', id), {
        ...createBinding(owner, model, endedAtMs),
        isPortable: portableIds.includes(id),
      });
    const key = this.hashConversation(caller, turn);
    if (key === undefined) return;
    const binding = this.read(this.conversations, key, nowMs);
    // A late report must not undo a later move.
    if (binding && binding.boundAtMs > endedAtMs) return;
    const isHome = model === binding?.failover?.home;
    if (isHome) binding.failover = undefined;
    if (binding?.model === model) {
      binding.isTentative = false;
      binding.isRelocated = false;
      return;
    }
    const hasLeft = binding && !isHome && !binding.isTentative;
    this.conversations.set(key, {
      ...createBinding(owner, model, endedAtMs),
      isContinued: binding?.isContinued ?? false,
      failover: hasLeft ? extendFailover(binding.failover, binding.model, model, endedAtMs) : undefined,
    });
  }

  /** An unknown latest id may belong to an answer that has not been reported yet, so it also counts as a tie. */
  private isTied(caller: string | undefined, ids: readonly string[], model: string, nowMs: number): boolean {
    return ids.some((id, index) => this.isTiedBy(caller, id, model, nowMs) ?? index === ids.length - 1);
  }

  /** Returns undefined if the id is unknown. */
  private isTiedBy(caller: string | undefined, id: string, model: string, nowMs: number): boolean | undefined {
    const binding = this.read(this.responses, this.hashId(caller, 'response', id), nowMs);
    return binding && binding.model === model && !binding.isPortable;
  }

  /** Prefer the latest id, because older ids may come from a model that the conversation no longer uses. */
  private findResponseModel(caller: string | undefined, ids: readonly string[], nowMs: number): string | undefined {
    for (const id of [...ids].reverse()) {
      const key = this.hashId(caller, 'response', id);
      const binding = this.read(this.responses, key, nowMs);
      if (!binding) continue;
      binding.usedAtMs = nowMs;
      this.responses.set(key, binding);
      return binding.model;
    }
    return undefined;
  }

  private read(table: MultiOwnerCache<Binding>, key: string, nowMs: number): Binding | undefined {
    const binding = table.get(key);
    if (!binding || nowMs - binding.usedAtMs < this.ttlMs) return binding;
    table.delete(key);
    return undefined;
  }

  private hashConversation(caller: string | undefined, { session, opening }: Conversation): string | undefined {
    if (session !== undefined) return this.hashId(caller, 'session', session);
    return opening === undefined ? undefined : this.hashId(caller, 'opening', opening);
  }

  private hashCaller(caller: string | undefined): string | undefined {
    return caller === undefined ? undefined : this.hash(caller);
  }

  private hashId(caller: string | undefined, kind: string, id: string): string {
    return this.hash(JSON.stringify([caller ?? null, kind, id]));
  }
}

const createBinding = (owner: string | undefined, model: string, atMs: number): Binding => ({
  owner,
  model,
  boundAtMs: atMs,
  usedAtMs: atMs,
  isContinued: false,
});

function isInUse(binding: Binding, nowMs: number, task: string | undefined): boolean {
  const idleMs = nowMs - binding.usedAtMs;
  if (binding.isContinued) return idleMs < ACTIVE_OPENING_MS;
  return idleMs < NEW_OPENING_MS && (binding.task === undefined || binding.task === task);
}
