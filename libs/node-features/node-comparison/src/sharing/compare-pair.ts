/**
 * Performs one shared comparison. Both models answer afresh and are treated alike, so the result does not depend on
 * the model that served the request. No state is shared with any other comparison.
 *
 * Unlike private tests, these requests retain `drop_params` and a fixed output limit. Changing them could look like a
 * regression while a fleet upgrades.
 */
import { buildSharedRepeat } from '@secagg/comparison/added-fields';
import { type CallModel } from '@secagg/comparison/call';
import { type ChatRequest } from '@secagg/comparison/chat';
import { sumBy } from '@secagg/comparison/counts';
import { judgeAnswers, listExpectedCalls, type Pairing } from '@secagg/comparison/run-comparison';
import { type GatewayClient } from '@secagg/gateway-client';
import { type DrawOutcome } from '@secagg/node-feature/pair-draw/ledger';

/** A call's highest cost assumes one token per byte and the longest answer. Most calls cost less than this share. */
const USUAL_SHARE = 1 / 3;

/**
 * Estimates the cap under which a comparison can finish, which is Infinity if a model has no price. The calls run in
 * sequence, so the cap must cover the highest cost of only one call at a time.
 */
export function estimateNeededCap(
  request: ChatRequest,
  pairing: Pairing,
  gateway: Pick<GatewayClient, 'getMaxCost'>,
): number {
  const costs = listExpectedCalls({ request }, pairing, buildSharedRepeat(request)).map((call) =>
    gateway.getMaxCost(call.model, call.request),
  );
  const [highest, ...others] = costs.sort((a, b) => b - a);
  return highest + sumBy(others, (usd) => USUAL_SHARE * usd);
}

/**
 * The quality is that of the challenger. An empty answer loses, but an error is no result, because a misconfigured
 * gateway would otherwise look like a regression.
 * @param maxUsd a call starts only if its highest cost at list prices fits into the rest of this amount
 */
export async function comparePair(
  request: ChatRequest,
  pairing: Pairing,
  gateway: Pick<GatewayClient, 'getMaxCost' | 'complete'>,
  maxUsd: number,
): Promise<DrawOutcome> {
  let usd = 0;
  const fail = (problem: string): DrawOutcome => ({ failure: problem === 'budget' ? 'price_cap' : problem, usd });
  const call: CallModel = async (model, body) => {
    if (usd + gateway.getMaxCost(model, body) > maxUsd) return { problem: 'budget', model, usd: 0 };
    const result = await gateway.complete(model, body);
    usd += result.usd;
    return result;
  };

  // Do not pay for answers that are unlikely to be judged.
  const neededUsd = estimateNeededCap(request, pairing, gateway);
  if (neededUsd > maxUsd) return fail(neededUsd === Infinity ? 'unpriced' : 'budget');
  const texts: string[] = [];
  for (const model of [pairing.challenger, pairing.baseline]) {
    const answer = await call(model, buildSharedRepeat(request));
    if ('problem' in answer) return fail(answer.problem);
    texts.push(answer.text);
  }
  const [challengerText, baselineText] = texts;
  if (challengerText === baselineText) return { quality: 0.5, usd };
  if (texts.includes('')) return { quality: challengerText === '' ? 0 : 1, usd };
  const judged = await judgeAnswers(request, { challengerText, baselineText }, pairing, call);
  if ('problem' in judged) return fail(judged.problem);
  return { quality: judged.outcome === 'win' ? 1 : judged.outcome === 'loss' ? 0 : 0.5, usd };
}
