import { type Instruments } from './instruments';

type Counts = Readonly<Record<string, number>>;

/** The state of a node's comparisons. Counts are totals since the node started. */
export interface ComparisonSnapshot {
  readonly recommendations: readonly {
    readonly model: string;
    readonly state: string;
    readonly recommendation: string | null;
    readonly tested: readonly {
      readonly model: string;
      readonly lead: number;
      readonly interval: readonly number[];
      readonly cost_ratio: number | null;
    }[];
  }[];
  readonly spent_usd: number;
  readonly allowed_usd: number;
  readonly eligible: number;
  readonly skipped: Counts;
  readonly outcomes: Counts;
  readonly without_result: Counts;
}

export function comparisonMetrics(instruments: Instruments) {
  const answer = instruments.gauge(
    'router_recommendation',
    'Is 1 for the current answer (switch, keep or insufficient_evidence) of each model with 5% of the bill',
    ['model', 'state', 'recommended'],
  );
  const lead = instruments.gauge(
    'router_comparison_lead',
    "A candidate's wins minus losses per comparison with a model: the estimate, and the low and high bounds",
    ['model', 'candidate', 'value'],
  );
  const cost = instruments.gauge(
    'router_comparison_cost_ratio',
    "A candidate's bill divided by a model's bill for the same requests",
    ['model', 'candidate'],
  );
  const budget = instruments.gauge(
    'router_comparison_budget_usd',
    'What all comparisons have cost (spent), and may have cost by now (allowed)',
    ['amount'],
  );
  const requests = instruments.counter(
    'router_comparison_requests_total',
    'Logged requests that could be compared (eligible), and the others by the reason for skipping them',
    ['outcome'],
  );
  const tests = instruments.counter(
    'router_comparisons_total',
    'Comparisons by outcome, or by the reason why they had none',
    ['outcome'],
  );
  return {
    comparisonState: (snapshot: ComparisonSnapshot) => {
      for (const metric of [answer, lead, cost, requests, tests]) metric.reset();
      for (const { model, state, recommendation, tested } of snapshot.recommendations) {
        answer.set({ model, state, recommended: recommendation ?? '' }, 1);
        for (const { model: candidate, lead: estimate, interval, cost_ratio: ratio } of tested) {
          for (const [value, amount] of Object.entries({ estimate, low: interval[0], high: interval[1] }))
            lead.set({ model, candidate, value }, amount);
          if (ratio !== null) cost.set({ model, candidate }, ratio);
        }
      }
      budget.set({ amount: 'spent' }, snapshot.spent_usd);
      budget.set({ amount: 'allowed' }, snapshot.allowed_usd);
      for (const [outcome, count] of Object.entries({ eligible: snapshot.eligible, ...snapshot.skipped }))
        requests.inc({ outcome }, count);
      for (const [outcome, count] of Object.entries({ ...snapshot.outcomes, ...snapshot.without_result }))
        tests.inc({ outcome }, count);
    },
  };
}
