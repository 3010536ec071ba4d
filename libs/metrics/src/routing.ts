import { type Instruments } from './instruments';

/** The state of a node's routing pipeline. Counts are totals since the node started. */
export interface RoutingSnapshot {
  readonly models: readonly {
    /** Undefined if the public catalogue does not list the model. */
    readonly model: string | undefined;
    /** The cause of the current incident, or null if the model is healthy. */
    readonly cause: string | null;
    readonly affectedCallers: number;
  }[];
  readonly decisions: Readonly<Record<string, number>>;
  readonly conversationSwitches: number;
  readonly lateReports: number;
}

export function routingMetrics(instruments: Instruments) {
  const unhealthy = instruments.gauge(
    'router_models_unhealthy',
    'Models that routing avoids because their calls fail. Models outside the catalogue share the label "unlisted"',
    ['model', 'cause'],
  );
  const callers = instruments.gauge(
    'router_model_affected_callers',
    'Callers that avoid a model because their own calls to it fail',
    ['model'],
  );
  const decisions = instruments.counter(
    'router_routing_decisions_total',
    'Routing decisions by reason: ranked, default, explore, affinity, probe or least_bad',
    ['reason'],
  );
  const switches = instruments.counter(
    'router_conversation_switches_total',
    'Conversations that left their model because it was unhealthy or no longer a candidate',
  );
  const late = instruments.counter(
    'router_late_reports_total',
    'Reported calls that were too old to affect model health',
  );
  return {
    routingState: (snapshot: RoutingSnapshot) => {
      for (const metric of [unhealthy, callers, decisions, switches, late]) metric.reset();
      for (const { model = 'unlisted', cause, affectedCallers } of snapshot.models) {
        if (cause !== null) unhealthy.inc({ model, cause });
        callers.inc({ model }, affectedCallers);
      }
      for (const [reason, count] of Object.entries(snapshot.decisions)) decisions.inc({ reason }, count);
      switches.inc(snapshot.conversationSwitches);
      late.inc(snapshot.lateReports);
    },
  };
}
