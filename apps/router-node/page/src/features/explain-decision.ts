import { type RoutingDecisions } from '@secagg/client';
import { formatShortList } from '@secagg/schema/internal/short-list';

type Decision = Pick<RoutingDecisions['decisions'][number], 'reason' | 'explanation' | 'switched_from'>;

/** For each routing rule: why it chooses a model, and why it passes over one if that needs other words. */
const RULES: Partial<Record<string, readonly [chosen: string, lost?: string]>> = {
  score: ['highest score'],
  default: ['leaving the default model needs clear evidence', 'too little evidence'],
  own_scores: ["your own scores overrule the fleet's advice", 'worse by your own scores'],
  recommendation: ['comparisons recommend it instead of the default model'],
  ceiling: ['chosen by the spending ceiling', 'too costly for the ceiling'],
  measurement: ["the spending ceiling needs the default model's bill"],
  preview: ['the preview stays on the default model'],
  health: ['the preferred model is unhealthy', 'unhealthy'],
  return: ['the conversation returns from its fallback'],
  conversation: ['continues a conversation'],
  probe: ['tests whether the model has recovered'],
  retry: ['retries a model that lost its rank through failures'],
  explore: ['explores, because the answer will be scored'],
};
const MAX_NAMES = 3;

/** Returns a line for the deciding rule, and then one for each rule by which a higher score lost. */
export function explainDecision({ reason, explanation, switched_from: previous }: Decision): string[] {
  const { rule = reason, passed_over: losers = [] } = explanation ?? {};
  const lines = [reason === 'least_bad' ? 'no candidate is healthy' : (RULES[rule]?.[0] ?? rule)];
  if (previous !== null) lines.push(`the conversation had to leave ${previous}`);
  for (const cause of new Set(losers.map((loser) => loser.rule))) {
    const names = losers.filter((loser) => loser.rule === cause).map(({ model }) => model);
    const why = RULES[cause]?.[1] ?? (cause === rule ? undefined : (RULES[cause]?.[0] ?? cause));
    lines.push(`${formatShortList(names, MAX_NAMES)} scored higher${why ? ` (${why})` : ''}`);
  }
  return lines;
}
