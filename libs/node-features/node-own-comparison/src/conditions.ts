/** The conditions that follow from comparing the gateway with the other members. */
import { defineCondition } from '@secagg/conditions/condition';
import { formatShortList } from '@secagg/schema/internal/short-list';

const MAX_MODELS = 3;
const LABELS: Readonly<Record<string, string>> = { success_rate: 'success rate', quality_score: 'quality' };

export type LowerModel = {
  readonly model: string;
  readonly measures: string[];
};

/** The note has no values, because owners paste their status into bug reports. */
export const belowFleet = defineCondition<readonly LowerModel[]>({
  reason: 'below_fleet',
  title: 'A model does worse here than elsewhere',
  summary:
    "In the last four rounds, a model's success rate or quality was clearly lower here than at the other members.",
  severity: 'note',
  detail: (models) => {
    const named = models.map(
      ({ model, measures }) => `${model} (${measures.map((measure) => LABELS[measure]).join(' and ')})`,
    );
    return `in the last four rounds, this gateway's results were clearly lower than the other members' for ${formatShortList(named, MAX_MODELS)}`;
  },
  remedies: () => [
    { actor: 'node_owner', text: "select the model in the dashboard's table for details" },
    {
      actor: 'gateway_owner',
      text: "check the model's host, rate limits and timeouts, and how answers are scored; the cause can also be another member that sends this model easier prompts",
    },
  ],
});
