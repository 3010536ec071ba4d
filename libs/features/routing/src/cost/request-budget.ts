/** Decides which candidates of one request the spending ceiling can afford. */
import { type Row } from '../decide/row';
import { type ParsedRequest } from '../schemas';
import { type Quote } from './bills';
import { type SpendingCeiling } from './ceiling';
import { type CandidateCost, estimateCosts } from './cost';

/** Routing leaves this share of the maximum credit to exploration, and running conversations may overdraw by as much. */
const RESERVED_SHARE = 0.25;
/** One call may need at most this share of the maximum credit, because a long answer can cost many times the mean. */
const MAX_CALL_SHARE = 0.25;

/** `continue` is for a model that is costly to give up: that of a conversation, or the default model in a comparison. */
type Purpose = 'route' | 'explore' | 'continue';

/** Returns undefined if the request has no default model to compare with. */
export function openBudget(
  ceiling: SpendingCeiling,
  request: ParsedRequest,
  candidates: readonly { readonly cost: CandidateCost }[],
  quote: Partial<Quote>,
  nowMs: number,
): RequestBudget | undefined {
  const model = request.default_model;
  if (model === undefined) return undefined;
  const costs = new Map(request.candidates.map((name, i) => [name, candidates[i].cost]));
  const cost = quote.defaultCost ?? costs.get(model) ?? estimateCosts({ ...request, candidates: [model] }, [])[0];
  return new RequestBudget(ceiling, costs, { model, cost }, nowMs, quote.unbilled);
}

export class RequestBudget {
  private readonly limits: Readonly<Record<Purpose, number>>;
  private readonly defaultUsd: number;
  private readonly defaultConversationUsd: number;

  /**
   * @param costs the costs of the candidates, by name
   * @param unbilled the candidates whose bills the node cannot see, and therefore cannot limit
   */
  constructor(
    private readonly ceiling: SpendingCeiling,
    private readonly costs: ReadonlyMap<string, CandidateCost>,
    private readonly baseline: { readonly model: string; readonly cost: CandidateCost },
    private readonly nowMs: number,
    private readonly unbilled: readonly string[] = [],
  ) {
    this.defaultUsd = baseline.cost.warmUsd ?? 0;
    this.defaultConversationUsd = baseline.cost.conversationUsd ?? 0;
    const reserve = RESERVED_SHARE * ceiling.maxCredit;
    const free = ceiling.credit - ceiling.getCommitted(nowMs);
    // Any multiple of a free default model is zero, so its requests must not use the credit of other requests.
    this.limits =
      this.defaultUsd > 0
        ? { route: free - reserve, explore: free, continue: ceiling.credit + reserve }
        : { route: 0, explore: 0, continue: 0 };
  }

  allows(model: string, purpose: Purpose): boolean {
    if (this.unbilled.includes(model)) return false;
    const isCovered = this.computePremium(model) <= Math.max(0, this.limits[purpose]);
    return isCovered && (purpose === 'continue' || this.isWithinReach(model));
  }

  /** Orders the models that routing cannot afford: the cheapest first, and those without bills last. */
  readonly compareCosts = ({ model: a }: Row, { model: b }: Row): number =>
    Number(this.unbilled.includes(a)) - Number(this.unbilled.includes(b)) ||
    this.predict(a).conversationUsd - this.predict(b).conversationUsd;

  /**
   * Books the predicted cost of the chosen model.
   * @param preferred the candidates in order of preference, or none if the shadow price cannot change the choice
   * @param isLaterTurn true if the conversation was already using the model
   */
  book(model: string, preferred: readonly Row[], isLaterTurn: boolean): void {
    if (this.baseline.cost.expectedUsd === null) return;
    const { ceiling, defaultUsd, nowMs } = this;
    const { usd } = this.predict(model);
    // A model that even the full credit cannot afford must not raise the price of the others.
    const wanted = preferred.find(({ entry, breaker }) => !breaker && this.isWithinReach(entry.model));
    const deniedUsd = wanted ? Math.max(0, this.predict(wanted.entry.model).usd - usd) : 0;
    ceiling.addRequest(defaultUsd);
    ceiling.charge({ usd, defaultUsd }, nowMs, deniedUsd);
    const callPremium = Math.max(0, usd - ceiling.target * defaultUsd);
    ceiling.commit((isLaterTurn ? 0 : Math.max(0, this.computePremium(model))) - callPremium, nowMs);
  }

  /** Returns true if routing could choose the model with the maximum credit. */
  private isWithinReach(model: string): boolean {
    if (this.unbilled.includes(model)) return false;
    const { maxCredit, target } = this.ceiling;
    const premium = this.computePremium(model);
    const callPremium = Math.min(premium, this.predict(model).usd - target * this.defaultUsd);
    return callPremium <= MAX_CALL_SHARE * maxCredit && premium <= (1 - RESERVED_SHARE) * maxCredit;
  }

  /** Returns the credit that the model needs, for this call or for the whole conversation. */
  private computePremium(model: string): number {
    const { target } = this.ceiling;
    if (model === this.baseline.model && target >= 1) return 0;
    const { usd, conversationUsd } = this.predict(model);
    return Math.max(usd - target * this.defaultUsd, conversationUsd - target * this.defaultConversationUsd);
  }

  /** If the default model has no price, it counts as free, and so do the other models without a price. */
  private predict(model: string): { readonly usd: number; readonly conversationUsd: number } {
    const cost = this.costs.get(model) as CandidateCost;
    const assumedUsd = this.baseline.cost.expectedUsd === null ? 0 : cost.assumedUsd;
    return { usd: cost.expectedUsd ?? assumedUsd, conversationUsd: cost.conversationUsd ?? assumedUsd };
  }
}
