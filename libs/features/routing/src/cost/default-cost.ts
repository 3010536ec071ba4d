/** Estimates what the default model would have billed in place of another model's call (docs/features/spending.md). */
import { predictCall, predictLaterTurns } from './cost';
import { FULL_CALLS } from './cost-cells';
import { type CallQuantity, type CostProfiles, DEFAULT_PROFILE } from './cost-profiles';
import { type Call, isPlausible, type Offer, predictOffer, type RankedRequest, selectRead } from './ranked-request';

/** Measured lengths of answers replace those from the priors if the priors overstate a saving by this factor. */
const MAX_LENGTH_ERROR = 2;

/**
 * The default model would have had its own cache of the preceding requests, and its own tokeniser, length of answers
 * and number of turns. The profiles must already include the call, because it may be the first of its model.
 */
export function estimateDefaultCost(
  profiles: CostProfiles,
  ranked: RankedRequest,
  { model, usage }: Call,
): number | undefined {
  const { traffic, isFirstTurn, isActive, conversation, baseline } = ranked;
  if (!baseline?.price) return undefined;
  const { price } = baseline;
  const own = profiles.find(traffic, baseline.model) ?? DEFAULT_PROFILE;
  const used = profiles.find(traffic, model) ?? DEFAULT_PROFILE;
  const read = own[selectRead(isFirstTurn, isActive)];
  const size = isFirstTurn ? 'firstInput' : 'laterInput';
  const findOwn = (name: CallQuantity) => profiles.findMean(traffic, baseline.model, name);
  const ownSize = ([size, 'firstInput', 'laterInput'] as const).find(findOwn);
  const hasOnlyCosts = !ownSize && findOwn('correction') !== undefined;
  if (!isPlausible(usage) || hasOnlyCosts) return predictOffer(price, own, ranked, baseline, isActive);

  // Means take precedence over profiles, because a profile with few calls borrows from the other model.
  const compared = ownSize ?? size;
  const input =
    usage.input *
    divide(findOwn(compared) ?? own[compared], profiles.findMean(traffic, model, compared) ?? used[compared]);
  const output = usage.output * compareLengths(profiles, ranked, baseline, model);
  const callUsd = predictCall(price, own, { input, output }, read);
  if (isFirstTurn || conversation?.traffic.key !== traffic.key) return callUsd;

  const ownUsd = predictLaterTurns(price, own, conversation.estimate, own);
  const usedUsd = predictLaterTurns(price, own, conversation.estimate, used);
  const turnUsd = predictCall(price, own, usage, read) * divide(ownUsd, usedUsd);
  // A conversation looks short while it runs, or if the ceiling moved it. Counting that as a saving would add credit.
  return Math.min(turnUsd, callUsd);
}

/**
 * Returns the length of the default model's answers relative to those of `model`. The priors adjust for the prompts
 * that each model receives, but they lag behind the reports and do not distinguish billing classes.
 */
function compareLengths(
  profiles: CostProfiles,
  { traffic, chosen }: RankedRequest,
  baseline: Offer,
  model: string,
): number {
  const expected = model === chosen.model ? divide(baseline.outputTokens, chosen.outputTokens) : 1;
  const own = profiles.findMean(traffic, baseline.model, 'output', FULL_CALLS);
  const used = profiles.findMean(traffic, model, 'output');
  if (!own || !used) return expected;
  const measured = own / used;
  return expected > MAX_LENGTH_ERROR * measured ? measured : expected;
}

const divide = (a: number, b: number): number => (a > 0 && b > 0 ? a / b : 1);
