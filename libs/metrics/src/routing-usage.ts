import { type Instruments } from './instruments';

/** The cost and quality of a node's routing, compared with always using the default model. */
export interface RoutingUsageSnapshot {
  /** Totals since the node started. `model` is undefined if the public catalogue does not list the model. */
  readonly requests: readonly { readonly model: string | undefined; readonly count: number }[];
  readonly scoresRequested: number;
  readonly scoresReceived: number;
  /** Estimates for the last 24 hours, or null if no request could be compared. */
  readonly cost: { readonly chosen_usd: number; readonly default_usd: number } | null;
  readonly quality: { readonly chosen: number; readonly default: number; readonly difference_sd: number } | null;
}

export function routingUsageMetrics(instruments: Instruments) {
  const requests = instruments.counter(
    'router_routed_requests_total',
    'Routed requests by chosen model. Models outside the catalogue share the label "unlisted"',
    ['model'],
  );
  const scores = instruments.counter(
    'router_scores_total',
    'Quality scores that the node has requested from the gateway, and scores that it has received',
    ['event'],
  );
  const cost = instruments.gauge(
    'router_routing_cost_usd',
    'Cost of the requests of the last 24 hours: billed with the chosen models and the judge, and estimated with the default model',
    ['choice'],
  );
  const quality = instruments.gauge(
    'router_routing_quality',
    'Estimated mean quality of the requests of the last 24 hours, with the chosen models and with the default model',
    ['choice'],
  );
  const difference = instruments.gauge(
    'router_routing_quality_difference',
    'Estimated quality of the chosen models minus that of the default model: the mean, and the lower and upper ends of its 95% interval',
    ['estimate'],
  );
  return {
    routingUsage: (snapshot: RoutingUsageSnapshot) => {
      for (const metric of [requests, scores, cost, quality, difference]) metric.reset();
      for (const { model = 'unlisted', count } of snapshot.requests) requests.inc({ model }, count);
      scores.inc({ event: 'requested' }, snapshot.scoresRequested);
      scores.inc({ event: 'received' }, snapshot.scoresReceived);
      if (snapshot.cost) {
        cost.set({ choice: 'chosen' }, snapshot.cost.chosen_usd);
        cost.set({ choice: 'default' }, snapshot.cost.default_usd);
      }
      if (!snapshot.quality) return;
      const { chosen, default: baseline, difference_sd: sd } = snapshot.quality;
      quality.set({ choice: 'chosen' }, chosen);
      quality.set({ choice: 'default' }, baseline);
      difference.set({ estimate: 'mean' }, chosen - baseline);
      difference.set({ estimate: 'lower' }, chosen - baseline - 2 * sd);
      difference.set({ estimate: 'upper' }, chosen - baseline + 2 * sd);
    },
  };
}
