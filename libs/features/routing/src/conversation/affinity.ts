/**
 * Remembers which model each conversation uses, because switching models discards the provider's prompt cache and
 * breaks stored responses (docs/features/routing.md, "Affinity").
 *
 * A request identifies its conversation by the ids of earlier responses (`continues`), by a `session`, or by a digest of
 * its `opening` messages, in that order of precedence. The tables store keyed hashes, never ids or text.
 *
 * A conversation can leave its model in two ways:
 *
 * - A failover is temporary. The conversation moves from its home model to a fallback, and may return (./failover.ts).
 * - A relocation is permanent. The spending ceiling moves a conversation that has become too costly.
 *
 * Routing updates the tables when it chooses a model, and again when the gateway reports which model answered. That
 * report can arrive after the conversation's next request.
 */
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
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

/** An opening counts as in use for this long after its binding was created. See {@link isOpeningInUse}. */
const NEW_OPENING_MS = 10_000;
/** An opening counts as in use for this long after any turn but the first. */
const ACTIVE_OPENING_MS = 5 * MINUTE_MS;
/** The time at which a conversation left its home model, if it began on a fallback and never used that model. */
const NEVER_USED_MS = -Infinity;

/** Binds a conversation or a response id to a model. */
interface Binding {
  /** The keyed hash of the caller id. The cache uses it so that one caller cannot evict the others. */
  readonly owner: string | undefined;
  readonly model: string;
  /** When the conversation moved to this model. */
  readonly boundAtMs: number;
  /** When the binding was created, or last used by a later turn. The binding expires relative to this time. */
  usedAtMs: number;
  /** True once the conversation has had a turn after its first. */
  isContinued: boolean;
  /** The task of the first turn, if it is known. */
  task?: string | undefined;
  /** Defined from a move to a fallback until the home model answers again. */
  failover?: Failover | undefined;
  /** True if the first turn explored or probed this model, until the model answers or the next turn begins. */
  isTentative?: boolean;
  /** True if the spending ceiling moved the conversation to this model, until the model answers. */
  isRelocated?: boolean;
  /** True for a response id that does not tie the conversation to the model. */
  isPortable?: boolean;
}

/** The model that a new conversation uses unless that model is unhealthy or the request explores. */
interface TopRanked {
  readonly model: string;
  readonly isHealthy: boolean;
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
  /** Binds the conversation to the model that was chosen for the request. */
  bind(model: string, topRanked: TopRanked): void;
}

/** The facts about one request that the rules below use. */
interface Turn {
  readonly caller: string | undefined;
  /** The conversation's key in the table. It is undefined if the request has neither a session nor an opening. */
  readonly key: string | undefined;
  /** The ids of the earlier responses that the request refers to, oldest first. */
  readonly continues: readonly string[];
  readonly isFirstTurn: boolean;
  readonly hasSession: boolean;
  readonly task: string | undefined;
  readonly nowMs: number;
}

/** The state of a conversation before its request is routed. */
interface Placement {
  readonly binding: Binding | undefined;
  /** The binding's failover at the time of the lookup. */
  readonly failover: Failover | undefined;
  /** The model that the binding and the response ids indicate. */
  readonly lastModel: string | undefined;
  /** The model that the conversation uses. It differs from `lastModel` only just after a return to the home model. */
  readonly model: string | undefined;
  readonly failback: Failback | undefined;
}

export class AffinityTable {
  private readonly conversations: MultiOwnerCache<Binding>;
  /** Response ids are far more numerous, so a separate table keeps them from evicting conversations. */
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

  /** Looks up a request's conversation. Call `bind` or `relocate` on the result to record the chosen model. */
  lookUp(caller: string | undefined, conversation: Conversation, nowMs: number, task?: string): AffinityLookup {
    const turn: Turn = {
      caller,
      key: this.hashConversation(caller, conversation),
      continues: conversation.continues ?? [],
      isFirstTurn: conversation.first_turn ?? false,
      hasSession: conversation.session !== undefined,
      task,
      nowMs,
    };
    const binding = this.findBinding(turn);
    const responseModel = this.renewLatestResponse(turn)?.model;
    const placement = this.findPlacement(turn, binding, responseModel);
    return {
      model: placement.model,
      failback: placement.failback,
      isMovable: () => this.isMovable(turn, responseModel),
      relocate: (model) => this.relocate(turn, model),
      bind: (model, topRanked) => this.bind(turn, placement, model, topRanked),
    };
  }

  /** Binds a conversation to the model that answered, which differs from the chosen model after a fallback. */
  recordAnswer(answer: AnsweredTurn, nowMs: number): void {
    const { model, caller, responseIds = [], portableIds = [] } = answer;
    const endedAtMs = Math.min(answer.endedAtMs, nowMs);
    const answered = createBinding(this.hashCaller(caller), model, endedAtMs);
    for (const id of responseIds)
      this.responses.set(this.hashId(caller, 'response', id), { ...answered, isPortable: portableIds.includes(id) });

    const key = this.hashConversation(caller, answer);
    if (key === undefined) return;
    const binding = this.readUnexpired(this.conversations, key, nowMs);
    if (!binding) {
      this.conversations.set(key, answered);
      return;
    }

    // A late report must not undo a later move.
    if (binding.boundAtMs > endedAtMs) return;

    // A return from a fallback is complete only once the home model has answered.
    const isHome = model === binding.failover?.home;
    if (isHome) binding.failover = undefined;

    if (binding.model === model) {
      binding.isTentative = false;
      binding.isRelocated = false;
      return;
    }

    // Another model answered, so the conversation follows it. The conversation may return later, but not to an explored
    // or probed model that never answered.
    const mayReturn = !isHome && !binding.isTentative;
    const failover = mayReturn ? extendFailover(binding.failover, binding.model, model, endedAtMs) : undefined;
    this.conversations.set(key, { ...answered, isContinued: binding.isContinued, failover });
  }

  /** Returns the binding of the request's session or opening, unless it belongs to an earlier conversation. */
  private findBinding({ key, isFirstTurn, hasSession, task, nowMs }: Turn): Binding | undefined {
    if (key === undefined) return undefined;
    const binding = this.readUnexpired(this.conversations, key, nowMs);
    if (!binding) return undefined;

    // A first turn with a known opening is a new conversation that begins with the same text, so it is ranked again.
    const repeatsOpening = isFirstTurn && !hasSession;
    if (repeatsOpening && !isOpeningInUse(binding, task, nowMs)) return undefined;
    return binding;
  }

  /**
   * Returns the binding of the request's latest known response id, and postpones its expiry. Older ids may come from a
   * model that the conversation no longer uses.
   */
  private renewLatestResponse({ caller, continues, nowMs }: Turn): Binding | undefined {
    for (const id of [...continues].reverse()) {
      const key = this.hashId(caller, 'response', id);
      const binding = this.readUnexpired(this.responses, key, nowMs);
      if (!binding) continue;
      binding.usedAtMs = nowMs;
      this.responses.set(key, binding);
      return binding;
    }
    return undefined;
  }

  /** Decides which model the conversation uses, and whether it may return from a fallback. */
  private findPlacement(turn: Turn, binding: Binding | undefined, responseModel: string | undefined): Placement {
    // Response ids normally take precedence. After a relocation, however, the known ids belong to the earlier model
    // until the next answer is reported.
    const lastModel = binding?.isRelocated ? binding.model : (responseModel ?? binding?.model);
    const failover = binding?.failover;
    const staying: Placement = { binding, failover, lastModel, model: lastModel, failback: undefined };

    const isOnFallback = binding !== undefined && failover !== undefined && lastModel === failover.fallback;
    if (!isOnFallback || this.isTiedToFallback(turn, failover.fallback)) return staying;

    // After a return, the latest response id still belongs to the fallback until the next answer is reported.
    const hasReturned = binding.model === failover.home;
    if (hasReturned) return { ...staying, model: failover.home };

    return { ...staying, failback: findFailback(failover, binding.usedAtMs, turn.nowMs) };
  }

  /** Returns true if the request may depend on a response that only the fallback can continue from. */
  private isTiedToFallback(turn: Turn, fallback: string): boolean {
    return turn.continues.some((id, index) => {
      const response = this.findResponse(turn, id);
      if (response) return isTiedTo(response, fallback);
      // An unknown latest id may belong to an answer that has not been reported yet, so it also counts as a tie.
      return index === turn.continues.length - 1;
    });
  }

  /** @param responseModel the model of the request's latest known response id */
  private isMovable(turn: Turn, responseModel: string | undefined): boolean {
    if (turn.continues.length === 0) return true;
    // If no id is known, any of them may refer to a stored response.
    if (responseModel === undefined) return false;

    // An agent can send its next turn before the last one is reported, so its latest id may always be unknown. Unknown
    // ids are therefore assumed to be as portable as the known ones.
    return !turn.continues.some((id) => {
      const response = this.findResponse(turn, id);
      return response !== undefined && isTiedTo(response, responseModel);
    });
  }

  private relocate({ caller, key, isFirstTurn, nowMs }: Turn, model: string): void {
    if (key === undefined) return;
    // The new binding has no failover, so the conversation has no model to return to.
    const binding = createBinding(this.hashCaller(caller), model, nowMs);
    this.conversations.set(key, { ...binding, isContinued: !isFirstTurn, isRelocated: true });
  }

  private bind(turn: Turn, placement: Placement, model: string, topRanked: TopRanked): void {
    const { caller, key, isFirstTurn, nowMs } = turn;
    if (key === undefined) return;

    let binding = placement.binding;
    if (binding?.model === model) {
      if (!isFirstTurn) binding.isTentative = false;
      // Count this turn towards the pause that follows a failed return.
      if (placement.failover) placement.failover.turnsToStay -= 1;
    } else {
      const origin = binding ? describeMove(binding, placement, model) : describeStart(placement, model, topRanked);
      binding = { ...createBinding(this.hashCaller(caller), model, nowMs), ...origin };
    }

    if (isFirstTurn) {
      binding.task = turn.task;
    } else {
      binding.usedAtMs = nowMs;
      binding.isContinued = true;
    }
    this.conversations.set(key, binding);
  }

  private findResponse({ caller, nowMs }: Turn, id: string): Binding | undefined {
    return this.readUnexpired(this.responses, this.hashId(caller, 'response', id), nowMs);
  }

  /** Returns a binding, or deletes it and returns undefined if it has expired. */
  private readUnexpired(table: MultiOwnerCache<Binding>, key: string, nowMs: number): Binding | undefined {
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

  /** The hash covers the caller, because different callers may use the same ids. */
  private hashId(caller: string | undefined, kind: 'session' | 'opening' | 'response', id: string): string {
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

/** Returns true if the response came from this model, and no other model can continue from it. */
const isTiedTo = (response: Binding, model: string): boolean => response.model === model && !response.isPortable;

/**
 * Returns true if an earlier conversation with this opening may still be in progress.
 *
 * Conversations from one caller that open with the same messages share a binding. Ranking a new first turn could
 * therefore move the earlier conversation, so the new one uses the same model while the opening is in use.
 */
function isOpeningInUse(binding: Binding, task: string | undefined, nowMs: number): boolean {
  const idleMs = nowMs - binding.usedAtMs;
  if (binding.isContinued) return idleMs < ACTIVE_OPENING_MS;

  // A prompt that is repeated for a different task must not inherit the model that was chosen for the first task.
  const isSameTask = binding.task === undefined || binding.task === task;
  return idleMs < NEW_OPENING_MS && isSameTask;
}

/** The fields of a new binding that decide whether the conversation later returns to another model. */
type BindingOrigin = Pick<Binding, 'failover' | 'isTentative'>;

/** Describes the first binding of a conversation. */
function describeStart({ lastModel }: Placement, chosenModel: string, topRanked: TopRanked): BindingOrigin {
  // A conversation that is known by its response ids is not new, so the top-ranked model is not its home.
  if (lastModel !== undefined || chosenModel === topRanked.model) return {};
  // A healthy model was passed over, so the request explores or probes the chosen model.
  if (topRanked.isHealthy) return { isTentative: true };
  // The conversation begins during an outage, and moves to the top-ranked model once that model has recovered.
  return { failover: extendFailover(undefined, topRanked.model, chosenModel, NEVER_USED_MS) };
}

/** Describes the binding that replaces `previous`, because routing chose a different model. */
function describeMove(previous: Binding, placement: Placement, chosenModel: string): BindingOrigin {
  const { failover, lastModel, model: currentModel = previous.model } = placement;
  // If the request follows its response ids, the binding was merely out of date. If those ids lead to the fallback,
  // however, the conversation is still away from its home model.
  const followsResponseIds = chosenModel === lastModel;
  if (followsResponseIds && chosenModel !== failover?.fallback) return {};
  return { failover: extendFailover(failover, currentModel, chosenModel, previous.usedAtMs) };
}
