/** The results of auditing a finished round (docs/design/protocol.md, "Publishing and auditing"). */
import { type Bytes, type Signed } from '@secagg/schema';
import { type FleetView } from '../fleet/fleet-view';
import { type VerifiedRound } from '../round/verified-round';
import { type ContributionSet, type VerifiedDecision } from '../round/decision';
import { type RoundPrivacyCost } from '../round/privacy';

/** The verified sums of a round and their privacy cost, from which the result is computed. */
export interface OpenedSums {
  readonly round: VerifiedRound;
  readonly decision: VerifiedDecision;
  /** The sum of each opened group, as d signed integers. */
  readonly sums: readonly { group: number; size: number; values: Float64Array }[];
  readonly cost: RoundPrivacyCost;
  /** The contributions included in the sums. Available only from the full transcript. */
  readonly set?: ContributionSet;
}

export type AuditedRound =
  | {
      readonly kind: 'aborted';
      readonly view: FleetView;
      readonly round: VerifiedRound;
      readonly decision: VerifiedDecision;
    }
  | (OpenedSums & {
      readonly kind: 'opened';
      readonly view: FleetView;
      readonly set: ContributionSet;
      readonly hashOf: (header: Signed) => Bytes;
    });

/** An audited round whose sums were opened. */
export type OpenedRound = Extract<AuditedRound, { kind: 'opened' }>;
