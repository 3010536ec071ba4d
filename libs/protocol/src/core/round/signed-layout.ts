/** Applies and enforces the layout that a cluster's policy signs (docs/design/protocol.md, "Signed layouts"). */
import { type ClusterPolicy, encodeCanonical, type RoundConfig } from '@secagg/schema';
import { buildSignedFields, isWatchKey, listSignedKeys, sumPairLimits } from '@secagg/schema/internal';
import { sameBytes } from '../wire/documents';
import { checkModes } from './modes';
import { type LayoutPlan } from './planned-layout';
import { allowIn } from './privacy';

/** Replaces what the policy signs in a plan, so that a new policy alone switches a cluster. */
export function applySignedLayout<Plan extends LayoutPlan>(
  policy: ClusterPolicy | undefined,
  plan: Plan,
  isSampled: boolean,
): Plan {
  if (!policy?.layout || plan.vector) return plan;
  const { input, pairs } = policy.layout;
  const signed = { ...plan, input, fields: buildSignedFields(policy.layout, isSampled) };
  if (!pairs) return signed;
  const keys = [...listSignedKeys(pairs), ...plan.keys.filter(isWatchKey)].sort();
  const limit = pairs.max_requests;
  return { ...signed, keys, maxRequestsPerPair: limit, maxRequestsPerRouter: sumPairLimits(keys, limit) };
}

/** Throws `policy` unless the round has exactly the input, fields, pairs and limit that the policy signs. */
export function checkSignedLayout({ layout: signed }: ClusterPolicy, config: RoundConfig): void {
  const { layout, privacy } = config;
  const allow = (isMet: boolean, problem: string): void => allowIn(config)('policy.layout', isMet, problem);
  allow(
    layout.input === signed?.input,
    `its input is ${layout.input ?? 'absent'}, but the policy signs ${signed?.input ?? 'none'}`,
  );
  const [limit, signedLimit] = [layout.max_requests_per_pair, signed?.pairs?.max_requests];
  allow(
    limit === signedLimit,
    `its limit per pair is ${limit ?? 'absent'}, but the policy signs ${signedLimit ?? 'none'}`,
  );
  if (!signed) return;
  const expected = buildSignedFields(signed, privacy.sampling_ppm !== undefined);
  allow(
    sameBytes(encodeCanonical(layout.fields), encodeCanonical(expected)),
    'its fields differ from the measures and bounds that the policy signs',
  );
  checkModes('policy.layout', config, 'layout', 'pairs');
  if (!signed.pairs) return;
  // A key cannot contain a line break, so the joined lists are unambiguous.
  allow(
    layout.keys.filter((key) => !isWatchKey(key)).join('\n') === listSignedKeys(signed.pairs).join('\n'),
    'its pairs differ from the models and tasks that the policy signs',
  );
  const [total, expectedTotal] = [
    layout.max_requests_per_router,
    sumPairLimits(layout.keys, signed.pairs.max_requests),
  ];
  allow(total === expectedTotal, `expected ${expectedTotal} requests per router, the sum of the limits, got ${total}`);
}
