/** The input and output types of the bill ledger. */
import { type TokenUsage } from '@secagg/schema/internal/signal/observation';
import { type CandidateCost, type Forecast } from './cost';

/** A call that was made because of a ranking. */
export interface BilledCall {
  readonly rankingId: string;
  /** The name under which the model's outcomes are counted. */
  readonly model: string;
  readonly kind: 'answer' | 'judge';
  readonly costUsd?: number | undefined;
  readonly usage?: TokenUsage | undefined;
  /** True if the call failed without a cost, or the gateway answered from its own cache. */
  readonly isFree?: boolean | undefined;
  /** The id by which a later request can continue from the provider's stored response. */
  readonly responseId?: string | undefined;
  /** True if the call was reported before, possibly without its ranking id. */
  readonly isRepeated?: boolean | undefined;
}

export interface Bill extends Pick<BilledCall, 'rankingId' | 'model' | 'kind'> {
  /** The reported cost, or else the price of the reported tokens. Undefined if the model has no price. */
  readonly billedUsd: number | undefined;
  /**
   * What the default model would have billed instead. It is 0 for the judge, and for a fallback after a billed call.
   * Undefined if the ranking is unknown or has no default model with a price.
   */
  readonly defaultUsd: number | undefined;
  /** False if `defaultUsd` is not based on measurements. The ceiling still needs it, but no saving is reported. */
  readonly isCompared: boolean;
  /** For the first bill of a ranking: `expectedUsd` of the chosen model, and `warmUsd` of the default model. */
  readonly replaces?:
    | { readonly usd: number | null; readonly defaultUsd: number | null; readonly isCompared: boolean }
    | undefined;
  /** Undefined if the ranking is unknown. */
  readonly rankedAtMs?: number | undefined;
}

/** The expected costs of one request. */
export interface Quote {
  /** Both lists begin with the candidates, in order. A default model that is not a candidate follows them. */
  readonly forecasts: readonly Forecast[];
  readonly costs: readonly CandidateCost[];
  readonly defaultCost: CandidateCost | undefined;
  /** True if the default model needs more bills for this kind of request. */
  readonly measuresDefault: boolean;
  /** The candidates whose bills the node cannot see, apart from the default model. */
  readonly unbilled: readonly string[];
  /** Records the choice, so that `settle` recognises its calls. The result states whether its prediction is compared. */
  accept(rankingId: string, chosen: string): { readonly isCompared: boolean };
}
