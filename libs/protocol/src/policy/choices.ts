/** The options from which a policy is planned. */
import { type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type PrivacyUnit } from '@secagg/schema/internal/messages/fields';
import { type PolicyTerms } from '../core/fleet/authority';
import { type Owners } from '../core/fleet/recommended-terms';

/** The type of each term's value. `TERMS` must have a declaration for every name. */
export interface TermValues {
  threshold: number;
  committee: number;
  candidates: readonly string[];
  maxPerOrganisation: number;
  maxEpochHours: number;
  sealing: 'x25519' | 'xwing';
  suites: PolicyTerms['suites'];
  validDays: number;
  freshnessHours: number;
  freshnessGraceHours: number;
  clockToleranceS: number;
  misbehaviour: 'record' | 'exclude';
  members: readonly string[];
  assumedColluders: number;
  minParticipants: number | 'all';
  unit: PrivacyUnit;
  budgetEpsilon: number;
  budgetDays: number;
  budgetProtects: 'window' | 'event';
  epsilon: number;
  rounds: number;
  unsafeNoNoise: true;
  requireNoise: true;
  quarantineRounds: number;
  input: SignedLayout['input'];
  measures: readonly string[];
  maxLatencyS: number;
  maxUsdPerMillionTokens: number;
  models: readonly string[];
  tasks: readonly string[];
  verifiedInputs: 'on' | 'off';
  quotas: 'on' | 'off';
  requestsPerPair: number;
  minRoutersPerPair: number;
  measureMinimum: boolean;
  hiddenCounts: boolean;
  maxScoresPerPair: number | 'off';
  clipping: boolean;
  periods: boolean;
  everyS: number;
  carry: 'on' | 'off';
  readers: 'members' | 'anyone';
}
export type TermName = keyof TermValues;
export type TermOptions = Readonly<Partial<TermValues>>;

/** The operator's explicit choices. */
export interface PolicyChoices extends TermOptions {
  /** Gives the selected cluster signed pairs if it has none, and selects their defaults. */
  readonly owners?: Owners;
  /** Declines periods. */
  readonly dev?: true;
  /** The delta to which the epsilons refer. */
  readonly delta?: number;
  /** Replaces `epsilon` with an exact cost. */
  readonly maxRoundUnits?: number;
  /** Replaces `budgetEpsilon` with an exact cost. */
  readonly budgetUnits?: number;
}
