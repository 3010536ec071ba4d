/** The last step of a decision, and the only one that records it in the routing state. */
import { hasCustomScore } from '../score/custom-scorer';
import { type Choice } from './decide';
import { type RoutingState, type WritableSnapshot } from './snapshot';

export function commit({ health, resolveModel }: RoutingState, snapshot: WritableSnapshot, choice: Choice): void {
  const { request, caller, nowMs, ongoing, lookup } = snapshot;
  const { order, reason, wanted, usual, tests, exploration } = choice;
  const [chosen] = order;
  const noteInUse = (model: string): void => health.useCircuit(resolveModel(model)).noteChosen(nowMs);

  for (const breaker of tests.breakers) breaker.countRequest(caller, nowMs);
  tests.retry?.commit();
  // If a retried model's breaker is open, the breaker sends the probes. It does so only for a model that is in use.
  if (tests.retry?.model !== undefined) noteInUse(tests.retry.model);
  if (!chosen.breaker) noteInUse(chosen.model);
  snapshot.retries.noteChosen(chosen.model, caller);

  // A trial request ignores the conversation's model, but must not move the conversation.
  const isLaterTurn = chosen === ongoing?.current;
  if (!ongoing || !exploration.drawn || isLaterTurn) {
    if (ongoing?.isTooCostly && !isLaterTurn) lookup?.relocate(chosen.model);
    else lookup?.bind(chosen.model, { model: wanted[0].model, isHealthy: !wanted[0].breaker });
  }

  // A preview charges the ceiling as if it were routing, so that it shows what routing would do under that ceiling.
  const booked = snapshot.isPreview && chosen === snapshot.defaultRow && !exploration.drawn ? usual : chosen;
  // A custom score ignores the shadow price, so its unmet demand would raise that price without limit.
  const isByRank = reason === 'ranked' || reason === 'default';
  const followsPrice = isByRank && !hasCustomScore(request) && !snapshot.needsDefaultBill;
  snapshot.budget?.book(booked.model, followsPrice ? snapshot.rows : [], isLaterTurn);
}
