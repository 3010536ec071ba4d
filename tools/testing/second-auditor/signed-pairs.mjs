// Checks the keys and limits of a round against the policy (docs/design/protocol.md, "Signed pairs").
import { createCheck } from './errors.mjs';
import { OPTIONAL_MEASURES } from './measures.mjs';

export const RESERVED_KEY_LIMIT = 200;

export const hasPairs = (layout) => layout.max_requests_per_pair !== undefined;
export const hasReservedTask = (key) => /:secagg\.(watch|judge)$/.test(key);
export const listSignedKeys = ({ models, tasks }) => models.flatMap((model) => tasks.map((task) => `${model}:${task}`));

// Returns the number of rows that one router may count under a key.
export function getKeyLimit(layout, key) {
  if (!hasPairs(layout)) return layout.max_requests_per_router;
  return hasReservedTask(key) ? RESERVED_KEY_LIMIT : layout.max_requests_per_pair;
}

// Returns the number of rows that one router may add to a field of a key.
export function getFieldLimit(layout, key, name) {
  const isScore = (name === 'quality' || name === 'quality_samples') && !hasReservedTask(key);
  const scores = isScore ? layout.fields.find((spec) => spec.max_scores)?.max_scores : undefined;
  return scores ?? getKeyLimit(layout, key);
}

// Checks a policy's minimum, quota and limit on scores against the other members of its `pairs`.
export function checkPairLimits(
  { models, tasks, max_requests: limit, proofs, minimum, quota, max_scores: scores },
  path,
) {
  const checkValid = createCheck('invalid', path);
  checkValid(!minimum || proofs, 'a minimum requires proofs');
  checkValid((minimum?.requests ?? 0) <= limit, 'minimum.requests must not exceed max_requests');
  checkValid(scores === undefined || quota !== undefined, 'max_scores requires a quota');
  checkValid((scores ?? 0) < limit, 'max_scores must be below max_requests');
  if (quota === undefined) return;
  checkValid(quota >= limit, 'quota must not be below max_requests');
  checkValid(models.length * tasks.length * quota <= 1_280_000, 'quota times the pairs must not exceed 1280000');
}

const formatMinimum = (minimum) =>
  JSON.stringify(minimum, ['routers', 'requests', 'measures', 'hides_counts', ...OPTIONAL_MEASURES]);

export function checkSignedPairs(pairs, { layout, privacy, groups }) {
  const checkPolicy = createCheck('policy', 'announcement');
  checkPolicy(
    layout.max_requests_per_pair === pairs?.max_requests,
    'layout.max_requests_per_pair differs from the policy',
  );
  checkPolicy(
    formatMinimum(layout.pair_minimum) === formatMinimum(pairs?.minimum),
    'layout.pair_minimum differs from the policy',
  );
  if (!pairs) return;
  checkPolicy(!pairs.minimum || groups === 1, 'a minimum of routers per pair requires exactly one group');
  checkPolicy(privacy.sampling_ppm === undefined, 'a round with signed pairs cannot be sampled');
  const signed = new Set(listSignedKeys(pairs));
  const announced = layout.keys.filter((key) => !hasReservedTask(key));
  checkPolicy(
    announced.length === signed.size && announced.every((key) => signed.has(key)),
    'layout.keys differ from the signed pairs',
  );
  const total = layout.keys.reduce((sum, key) => sum + getKeyLimit(layout, key), 0);
  checkPolicy(
    layout.max_requests_per_router === Math.min(2 ** 30, total),
    'layout.max_requests_per_router is not the sum of the limits',
  );
}
