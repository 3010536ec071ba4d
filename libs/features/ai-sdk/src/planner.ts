/** Decides in which order a call tries the models. */
import { findBillingClass } from './billing';
import { filterCapable, measureNeeds } from './capabilities';
import { type Conversation, excerptUserMessages, findPreviousResponseId, identifyConversation } from './conversation';
import { type Candidate, readCallOptions, type RoutedModelOptions, type RoutingCallOptions } from './options';
import { listPrices } from './prices';
import { type Ranker, type Ranking } from './ranker';
import { type CallOptions } from './sdk-types';

export interface CallPlan {
  /** Links the reports of the call's attempts. */
  readonly requestId: string;
  readonly call: CallOptions;
  readonly options: RoutingCallOptions;
  readonly conversation: Conversation;
  /** Undefined if the node did not rank the call. */
  readonly ranking: Ranking | undefined;
  readonly order: readonly Candidate[];
}

const MAX_RESPONSE_OWNERS = 10_000;
/** The limit of the node's API. */
const MAX_TOKENS = 1e9;

export class Planner {
  /** The models that produced the latest responses, oldest first. */
  private readonly responseOwners = new Map<string, Candidate>();

  /** @param candidates the models, with the default model first */
  constructor(
    private readonly candidates: readonly Candidate[],
    private readonly defaults: Pick<RoutedModelOptions, 'prefer' | 'canScore'>,
    private readonly ranker: Ranker,
  ) {}

  async plan(call: CallOptions): Promise<CallPlan> {
    const options = readCallOptions(call);
    const needs = measureNeeds(call);
    // No other model can continue a stored response.
    const owner = this.responseOwners.get(findPreviousResponseId(call) ?? '');
    const eligible = owner ? [owner] : filterCapable(this.candidates, needs, call.maxOutputTokens);
    const conversation = await identifyConversation(call, options.session ?? undefined);
    const ranking = await this.ranker.rank({
      candidates: eligible.map(({ name }) => name),
      default_model: this.candidates[0].name,
      ...(options.task ? { task: options.task } : { messages: excerptUserMessages(call) }),
      caller: options.caller,
      conversation,
      prefer: options.prefer ?? this.defaults.prefer,
      can_score: options.canScore ?? this.defaults.canScore,
      // The spending ceiling needs the default model's price, even if that model cannot serve this call.
      prices: listPrices([this.candidates[0], ...eligible]),
      input_tokens: Math.min(needs.inputTokens, MAX_TOKENS),
      billing_class: findBillingClass(call, needs),
      max_output_tokens: call.maxOutputTokens && Math.min(call.maxOutputTokens, MAX_TOKENS),
    });
    const names = ranking ? [ranking.best, ...ranking.ranking.map(({ model }) => model)] : [];
    const ranked = names.flatMap((name) => eligible.find((candidate) => candidate.name === name) ?? []);
    const order = [...new Set([...ranked, ...eligible])];
    return { requestId: crypto.randomUUID(), call, options, conversation, ranking, order };
  }

  /** Lets `previousResponseId` find its model even if the node is down. */
  recordResponse(responseId: string, candidate: Candidate): void {
    if (responseId === '') return;
    this.responseOwners.set(responseId, candidate);
    if (this.responseOwners.size > MAX_RESPONSE_OWNERS)
      this.responseOwners.delete(this.responseOwners.keys().next().value as string);
  }
}
