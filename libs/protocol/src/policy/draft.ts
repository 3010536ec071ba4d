/** The facts that `planPolicy` needs, and the draft on which the terms work. */
import { type ClusterPolicy, type PartyId } from '@secagg/schema';
import { type createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type Owners } from '../core/fleet/recommended-terms';
import { type ExpectedRound } from '../core/round/pair-minimum';
import { type PolicyTerms } from '../core/fleet/authority';
import { type PolicyChoices, type TermName, type TermValues } from './choices';

/** One cluster, and the policy that lists it. */
export interface SignedCluster {
  readonly policy: PolicyTerms;
  readonly cluster: ClusterPolicy;
}

/** The minimum of a round that the operator chose for each cluster's hash, before periods raise it. */
export type ChosenMinimums = Readonly<Record<string, number | 'all'>>;

/** The caller's knowledge of the fleet, apart from its policy. */
export interface FleetFacts {
  readonly nowMs: number;
  /** The owners that the operator chose earlier. */
  readonly owners?: Owners | undefined;
  /** The number of a new fleet's nodes, which sizes the committee and the minimum of a round. */
  readonly nodes?: number | undefined;
  /** The names of those nodes. Without names, the candidates are numbered. */
  readonly nodeNames?: readonly PartyId[] | undefined;
  readonly chosenMinimums?: ChosenMinimums | undefined;
  /** The interval of the coordinator's schedule, which becomes the length of the first periods. */
  readonly intervalMs?: number | undefined;
  /** The terms that an existing cluster gets as if it were new. */
  readonly added?: readonly TermName[];
  /** Counts a cluster's routers on the roster. Without this function, the minimum of a round does not rise. */
  countRouters?(cluster: ClusterPolicy): number;
  /** Returns true if the operator has never chosen a cluster's colluders, so that their number follows the roster. */
  hasDefaultColluders?(cluster: ClusterPolicy): boolean;
  /** Predicts a cluster's rounds. If they are unknown, the cap of a minimum per pair is neither derived nor checked. */
  expectRound?(cluster: ClusterPolicy): ExpectedRound | undefined;
}

type Mutable<Fields> = { -readonly [Name in keyof Fields]: Fields[Name] };
type LayoutOptions = NonNullable<Parameters<typeof createSignedLayout>[0]>;

/** The arguments from which the cluster's signed layout is built once all terms are written. */
export interface LayoutDraft extends Mutable<LayoutOptions> {
  input: NonNullable<LayoutOptions['input']>;
  measures: readonly string[];
  pairs: Mutable<NonNullable<LayoutOptions['pairs']>>;
}

/** The next policy while it is planned for one of its clusters. It starts as a copy of the current one. */
export interface Draft extends SignedCluster {
  readonly layout: LayoutDraft;
  /** Undefined for a new cluster. */
  readonly before: SignedCluster | undefined;
  /** Only the selected cluster receives the options of clusters. */
  readonly options: PolicyChoices;
  /** The values that an option or a default has set, as opposed to those that are retained. */
  readonly chosen: Partial<TermValues>;
  readonly facts: FleetFacts;
  readonly owners: Owners;
  readonly isSelected: boolean;
  /** False for a vector cluster, and for a cluster that has not been converted. */
  readonly hasPairs: boolean;
}
