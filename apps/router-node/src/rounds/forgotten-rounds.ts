/**
 * Notices published rounds that include this node although it has no record of them, after a rollback or because a copy
 * of it is running (docs/design/protocol.md, "Forgotten rounds").
 */
import { type Condition } from '@secagg/conditions/condition';
import { failureFields } from '@secagg/host/logs';
import { verifyInclusionProof } from '@secagg/protocol/internal/accountability/proofs/inclusion-proof';
import { type OpenedRound, type OpenedSums } from '@secagg/protocol/internal/core/result/audited-round';
import { chargeForgottenRound } from '@secagg/protocol/internal/core/router/forgotten-rounds';
import { type RouterContext, type RouterState } from '@secagg/protocol/internal/core/router/state';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type Logger } from 'pino';
import { assertSecaggError } from '../connection/coordinator-contact';
import { roundForgotten } from '../conditions/round-conditions';
import { type Node } from '../node';
import { type BudgetGaugeParts, updateBudgetGauges } from './budget';
import { type OutcomeWait } from './outcome-wait';
import { getRouterState } from './router-state';

const REPORTED_FOR_MS = 7 * DAY_MS;

/** Returns true if a valid proof shows that the round lacks this node. An attested outcome does not list its routers. */
export async function isProvenAbsent(
  context: RouterContext,
  log: Logger,
  wait: OutcomeWait,
  { round: verified, decision }: OpenedSums,
  signal: AbortSignal,
): Promise<boolean> {
  const { round } = verified.config;
  const { id } = context.identity;
  try {
    const proof = await wait.fetchInclusion(signal);
    return verifyInclusionProof(verified, id, { ...proof, decision: decision.decision }).standing.kind !== 'included';
  } catch (error) {
    assertSecaggError(error, signal);
    log.debug({ round, ...failureFields(error) }, 'no valid proof that the round lacks this node');
    return false;
  }
}

type ChargeParts = BudgetGaugeParts & Pick<Node, 'log'>;

/**
 * Charges an audited round if the node has forgotten it. The charge does not wait for the result to be stored, because
 * the node rejects a result under outdated fleet documents.
 * @returns true if the round is forgotten, even if an earlier call charged it
 */
export async function chargeIfForgotten(router: ChargeParts, audited: OpenedRound): Promise<boolean> {
  const { cluster, round } = audited.round.config;
  await router.store.unlocked();
  const events = chargeForgottenRound(getRouterState(router.store), router.context.identity, audited, router.now());
  if (events.length > 0) {
    router.store.journal.append(events);
    updateBudgetGauges(router);
    logForgottenRound(router.log, round);
  }
  const { forgotten = [] } = getRouterState(router.store);
  return forgotten.some((entry) => entry.cluster === cluster && entry.round === round);
}

export function logForgottenRound(log: Logger, round: number): void {
  log.warn(
    { round },
    'the round includes a contribution that this node has no record of, so the node was rolled back or a copy of it ' +
      'is running; the round is now charged',
  );
}

export function checkForgottenRounds(state: RouterState, cluster: string, nowMs: number): Condition[] {
  const recent = (state.forgotten ?? []).filter(
    (entry) => entry.cluster === cluster && Math.abs(nowMs - entry.foundAtMs) < REPORTED_FOR_MS,
  );
  const latest = recent.at(-1)?.round;
  if (latest === undefined) return [];
  const hasRecovered = [...state.participations.values()].some(
    (joined) => joined.cluster === cluster && joined.round > latest && joined.outcome === 'included',
  );
  return [roundForgotten({ count: recent.length, latest, hasRecovered })];
}
