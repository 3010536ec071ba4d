import { pause } from '@secagg/coordinator-api/http/backoff';
import { SecaggError } from '@secagg/schema';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { isTransient } from '../connection/coordinator-contact';
import { type ValueLog } from '../ingest/values';
import { type Node } from '../node';
import { TASKS } from '../tasks';
import { type ObservationStore } from '../worker/observation-store';
import { type ResultSchedule } from './result-schedule';
import { SHAPE_EVERY_MS, type VectorService } from './vector-service';

/** A plan changes only when the coordinator restarts with a new one, so it is polled rarely. */
const PLAN_EVERY_MS = HOUR_MS;
/** A node that may accept vectors validates them against the plan, so it must notice a change sooner. */
const VECTOR_PLAN_EVERY_MS = 30_000;

interface PlanParts extends Pick<Node, 'client' | 'config' | 'contact' | 'now' | 'tasks'> {
  readonly observations: ObservationStore;
  readonly schedule: ResultSchedule;
  readonly values: ValueLog;
  readonly vectors: VectorService;
}

/** Polls the planned catalogue, so that the operator can check the gateway's names before the first round. */
export async function pollPlan(router: PlanParts, signal: AbortSignal): Promise<void> {
  const { client, config, contact, observations, tasks, values, vectors } = router;
  let budgetDueAtMs = 0;
  for (let failures = 0; !signal.aborted;) {
    let everyMs = config.privacyUnit === 'request' ? PLAN_EVERY_MS : VECTOR_PLAN_EVERY_MS;
    try {
      const requestedAtMs = performance.now();
      const plan = await contact.breaker.send(() => client.catalogue(config.cluster, { signal, attempts: 1 }));
      // The next poll must not wait for the store, whose speed depends on the node's traffic.
      if (plan) void tasks.runUntilDone(TASKS.plannedPairs, () => observations.plan(plan.keys));
      if (plan && !plan.vector) values.learn(plan, 'planned');
      router.schedule.recordFirstRound(plan?.first_round_at_ms, router.now());
      vectors.learnPlan(plan?.vector, requestedAtMs);
      if (plan?.vector) everyMs = SHAPE_EVERY_MS;
      if (requestedAtMs >= budgetDueAtMs) {
        vectors.budgetReport =
          plan?.vector && (await contact.breaker.send(() => client.budget(config.cluster, { signal, attempts: 1 })));
        budgetDueAtMs = requestedAtMs + VECTOR_PLAN_EVERY_MS;
      }
      failures = 0;
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof SecaggError)) throw error;
      failures = isTransient(error) ? failures + 1 : 0;
      if (failures > 0) tasks.recordFailure(TASKS.plan, error);
    }
    // A rejection is a valid response, for example from a coordinator that has no plan for this cluster.
    if (failures === 0) tasks.recordSuccess(TASKS.plan);
    const paused = failures > 0 ? contact.backOff(failures, signal) : pause(everyMs, signal);
    await paused.catch(() => undefined);
  }
}
