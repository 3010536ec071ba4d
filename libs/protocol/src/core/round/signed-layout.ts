/** Applies and enforces the layout that a cluster's policy signs (docs/design/protocol.md, "Signed layouts"). */
import { type ClusterPolicy, encodeCanonical, type RoundConfig } from '@secagg/schema';
import { buildSignedFields } from '@secagg/schema/internal';
import { sameBytes } from '../wire/documents';
import { type LayoutPlan } from './planned-layout';
import { allowIn } from './privacy';

/** Replaces a plan's fields if the policy signs a layout, so that a new policy alone switches a cluster. */
export const applySignedLayout = <Plan extends LayoutPlan>(
  policy: ClusterPolicy | undefined,
  plan: Plan,
  isSampled: boolean,
): Plan =>
  policy?.layout && !plan.vector
    ? { ...plan, input: policy.layout.input, fields: buildSignedFields(policy.layout, isSampled) }
    : plan;

/** Throws `policy` unless the round has exactly the input and the fields that the policy signs. */
export function checkSignedLayout({ layout: signed }: ClusterPolicy, config: RoundConfig): void {
  const { layout, privacy, combination } = config;
  const allow = (isMet: boolean, problem: string): void => allowIn(config)('policy.layout', isMet, problem);
  allow(
    layout.input === signed?.input,
    `its input is ${layout.input ?? 'absent'}, but the policy signs ${signed?.input ?? 'none'}`,
  );
  if (!signed) return;
  const expected = buildSignedFields(signed, privacy.sampling_ppm !== undefined);
  allow(
    sameBytes(encodeCanonical(layout.fields), encodeCanonical(expected)),
    'its fields differ from the measures and bounds that the policy signs',
  );
  allow(combination === 'sum', `a signed layout requires the combination sum, got ${combination}`);
  allow(!config.verified_inputs, 'a signed layout cannot verify inputs');
}
