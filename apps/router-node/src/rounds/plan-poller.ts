import { pause } from '@secagg/client';
import { SecaggError } from '@secagg/schema';
import { HOUR_MS } from '@secagg/schema/internal';
import { isTransient } from '../connection/coordinator-contact';
import { type RouterParts } from './router-parts';
import { SHAPE_EVERY_MS } from './vector-service';

/** A plan changes only when the coordinator restarts with a new one, so it is polled rarely. */
const PLAN_EVERY_MS = HOUR_MS;
/** A node that may accept vectors validates them against the plan, so it must notice a change sooner. */
const VECTOR_PLAN_EVERY_MS = 30_000;

/** Polls the planned catalogue, so that the operator can check the gateway's names before the first round. */
export async function pollPlan(router: RouterParts, signal: AbortSignal): Promise<void> {
  const { client, config, contact, observations, values, vectors } = router;
  let budgetDueAtMs = 0;
  for (let failures = 0; !signal.aborted;) {
    let everyMs = config.privacyUnit === 'request' ? PLAN_EVERY_MS : VECTOR_PLAN_EVERY_MS;
    try {
      const requestedAtMs = performance.now();
      const plan = await client.catalogue(config.cluster, { signal, attempts: 1 });
      // Ignore errors, because the plan is used only for display and a failing store reports its own error.
      if (plan) observations.plan(plan.keys).catch(() => undefined);
      if (plan && !plan.vector) values.learn(plan, 'planned');
      router.schedule.recordFirstRound(plan?.first_round_at_ms, router.now());
      vectors.learnPlan(plan?.vector, requestedAtMs);
      if (plan?.vector) everyMs = SHAPE_EVERY_MS;
      if (requestedAtMs >= budgetDueAtMs) {
        vectors.budgetReport = plan?.vector && (await client.budget(config.cluster, { signal, attempts: 1 }));
        budgetDueAtMs = requestedAtMs + VECTOR_PLAN_EVERY_MS;
      }
      failures = 0;
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof SecaggError)) throw error;
      failures = isTransient(error) ? failures + 1 : 0;
    }
    const paused = failures > 0 ? contact.backOff(failures, signal) : pause(everyMs, signal);
    await paused.catch(() => undefined);
  }
}
