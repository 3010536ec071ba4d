/** Applies and enforces the layout that a cluster's policy signs (docs/design/protocol.md, "Signed layouts"). */
import { type ClusterPolicy, type RoundConfig } from '@secagg/schema';
import { encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { buildSignedFields } from '@secagg/schema/internal/layout/signed-layout';
import { listSignedKeys, type PairMinimum, sumPairLimits } from '@secagg/schema/internal/layout/signed-pairs';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { buildSampledFields } from '@secagg/schema/internal/stored-rounds/sampled-fields';
import { sameBytes } from '../wire/documents';
import { checkModes } from './modes';
import { type LayoutPlan } from './planned-layout';
import { createPolicyCheck } from './privacy';

/** Replaces what the policy signs in a plan, so that a new policy alone switches a cluster. */
export function applySignedLayout<Plan extends LayoutPlan>(policy: ClusterPolicy | undefined, plan: Plan): Plan {
  if (!policy?.layout || plan.vector) return plan;
  const { input, version, pairs } = policy.layout;
  const signed = { ...plan, input, fields: buildSignedFields(policy.layout) };
  if (!pairs) return signed;
  const keys = [...listSignedKeys(pairs), ...plan.keys.filter(isWatchKey)].sort();
  const limit = pairs.max_requests;
  return {
    ...signed,
    keys,
    maxRequestsPerPair: limit,
    maxRequestsPerRouter: sumPairLimits(keys, limit),
    layoutVersion: version,
    pairMinimum: pairs.minimum,
  };
}

const formatMinimum = (minimum: PairMinimum | undefined): string =>
  minimum
    ? `${minimum.routers} routers with ${minimum.requests} requests` +
      Object.entries(minimum.measures ?? {})
        .map(([name, cap]) => `, ${cap} for ${name}`)
        .sort()
        .join('') +
      (minimum.hides_counts ? ', and hidden counts' : '')
    : 'none';

/** Throws `policy` unless the round has exactly the layout that the policy signs. */
export function checkSignedLayout({ layout: signed }: ClusterPolicy, config: RoundConfig): void {
  const { layout, privacy } = config;
  const rejectUnless = (isMet: boolean, problem: string): void =>
    createPolicyCheck(config)('policy.layout', isMet, problem);
  rejectUnless(
    layout.input === signed?.input,
    `its input is ${layout.input ?? 'absent'}, but the policy signs ${signed?.input ?? 'none'}`,
  );
  const limit = layout.max_requests_per_pair;
  const signedLimit = signed?.pairs?.max_requests;
  rejectUnless(
    limit === signedLimit,
    `its limit per pair is ${limit ?? 'absent'}, but the policy signs ${signedLimit ?? 'none'}`,
  );
  const [minimum, signedMinimum] = [layout.pair_minimum, signed?.pairs?.minimum].map(formatMinimum);
  rejectUnless(minimum === signedMinimum, `its minimum per pair is ${minimum}, but the policy signs ${signedMinimum}`);
  rejectUnless(
    layout.version === signed?.version,
    `its layout has version ${layout.version ?? 1}, but the policy signs version ${signed?.version ?? 1}`,
  );
  if (!signed) return;
  const expected = privacy.sampling_ppm === undefined ? buildSignedFields(signed) : buildSampledFields(signed);
  rejectUnless(
    sameBytes(encodeCanonical(layout.fields), encodeCanonical(expected)),
    'its fields differ from the measures and bounds that the policy signs',
  );
  checkModes('policy.layout', config, 'layout');
  if (!signed.pairs) return;
  // A key cannot contain a line break, so the joined lists are unambiguous.
  rejectUnless(
    layout.keys.filter((key) => !isWatchKey(key)).join('\n') === listSignedKeys(signed.pairs).join('\n'),
    'its pairs differ from the models and tasks that the policy signs',
  );
  const total = layout.max_requests_per_router;
  const expectedTotal = sumPairLimits(layout.keys, signed.pairs.max_requests);
  rejectUnless(
    total === expectedTotal,
    `expected ${expectedTotal} requests per router, the sum of the limits, got ${total}`,
  );
}
