/** Tracks the models whose successful calls have had no cost since the node started. */
import { MAX_KEYS, type ModelSuccesses } from '@secagg/gateway-formats/value-counts';
import { formatNames } from '@secagg/schema/internal/layout/signal-report';

const MIN_UNPRICED_CALLS = 20;
const FIX =
  "set input_cost_per_token and output_cost_per_token in LiteLLM's model_info (0 for a free model), or report " +
  'gen_ai.usage.cost in spans or cost_usd in observations, together with the token counts';

export class MissingCosts {
  private readonly total = { priced: 0, unpriced: 0 };
  private readonly byModel = new Map<string, ModelSuccesses>();

  add({ model, priced, unpriced }: ModelSuccesses): void {
    this.total.priced += priced;
    this.total.unpriced += unpriced;
    const counts = this.byModel.get(model) ?? { model, priced: 0, unpriced: 0 };
    counts.priced += priced;
    counts.unpriced += unpriced;
    if (this.byModel.size < MAX_KEYS) this.byModel.set(model, counts);
  }

  /** Returns a note if no call has had a cost, or else if no call to some models has had one. */
  describe(): string[] {
    if (lacksCosts(this.total))
      return [
        `none of your ${this.total.unpriced} successful calls has a cost, so the fleet's costs omit them; ${FIX}`,
      ];
    const models = [...this.byModel.values()].filter(lacksCosts).sort((a, b) => b.unpriced - a.unpriced);
    if (models.length === 0) return [];
    const names = formatNames(models.map(({ model }) => model));
    return [`no successful call to ${names} has a cost, so the fleet's costs omit those calls; ${FIX}`];
  }
}

const lacksCosts = ({ priced, unpriced }: Omit<ModelSuccesses, 'model'>): boolean =>
  priced === 0 && unpriced >= MIN_UNPRICED_CALLS;
