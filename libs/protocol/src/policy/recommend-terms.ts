/** Reports the defaults of the declared terms, for the fleets that tests and studies sign themselves. */
import { type ClusterHash } from '@secagg/schema';
import {
  LAYOUT_V2_ROUND_VERSION,
  PAIRS_ROUND_VERSION,
  SIGNED_ROUND_VERSION,
} from '@secagg/schema/internal/messages/round';
import {
  type FleetChoices,
  type Owners,
  type RecommendedQuorum,
  recommendQuorum,
} from '../core/fleet/recommended-terms';
import { type LayoutDraft } from './draft';
import { draftPolicy } from './plan-policy';
import { numberRouters } from './terms/committee';

/** The cluster of a policy that is planned only for its terms. */
export const UNNAMED_CLUSTER = '0'.repeat(64) as ClusterHash;

interface TermChoices extends FleetChoices {
  readonly owners: Owners;
  readonly input?: LayoutDraft['input'];
  readonly requestsPerPair?: number;
  readonly proofs?: boolean;
  /** The number of model–task pairs, on which the default limit for one owner depends. Defaults to 1. */
  readonly pairs?: number;
  readonly quotas?: boolean;
  readonly epsilon?: number;
}

export interface RecommendedTerms extends RecommendedQuorum {
  readonly committee: { readonly size: number; readonly threshold: number };
  readonly measures: readonly string[];
  /** The options of `createSignedLayout` for signed pairs, apart from their names, their minimum and carrying. */
  readonly pairs: Omit<LayoutDraft['pairs'], 'models' | 'tasks' | 'minimum' | 'carry'>;
  /** The minimum of routers per pair, or undefined if the fleet needs none or cannot have one. */
  readonly routersPerPair: number | undefined;
  /** Whether a fleet with that minimum carries totals. */
  readonly carries: boolean;
  readonly epsilon: number;
  /** The fields of the fleet's policy that signed pairs, the measures and private results need. */
  readonly policy: { protocol_versions: number[]; readers: 'members' };
}

const toSwitch = (isOn: boolean | undefined): 'off' | undefined => (isOn === false ? 'off' : undefined);

/** Retains every explicit choice, and does not validate them. */
export function recommendTerms(choices: TermChoices): RecommendedTerms {
  const { owners, nodes, threshold, input, requestsPerPair, epsilon } = choices;
  const options = {
    ...{ owners, threshold, input, requestsPerPair, epsilon, committee: choices.committeeSize },
    ...{ quotas: toSwitch(choices.quotas), verifiedInputs: toSwitch(choices.proofs) },
    models: numberRouters(choices.pairs ?? 1),
  };
  const [{ policy, layout, chosen }] = draftPolicy(undefined, UNNAMED_CLUSTER, options, { nowMs: 0, nodes });
  const { models: _models, minimum, carry, ...pairs } = layout.pairs;
  const speedVersions = layout.measures.includes('speed') ? [LAYOUT_V2_ROUND_VERSION] : [];
  return {
    committee: { size: policy.committee.size, threshold: policy.committee.threshold },
    ...recommendQuorum(choices),
    measures: layout.measures,
    pairs,
    routersPerPair: minimum && pairs.proofs && nodes >= minimum.routers ? minimum.routers : undefined,
    carries: carry === true,
    epsilon: chosen.epsilon as number,
    policy: { protocol_versions: [1, SIGNED_ROUND_VERSION, PAIRS_ROUND_VERSION, ...speedVersions], readers: 'members' },
  };
}
