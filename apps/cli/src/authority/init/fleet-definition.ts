import { type PartyId } from '@secagg/schema';
import { type NextPolicyOptions } from '../policy/next-policy';
import { type VectorOptions } from '../policy/vector-options';

/** The terms that a fleet's first policy can set. */
type FirstPolicyOptions = Omit<NextPolicyOptions, 'dryRun' | 'new' | 'maxRoundUnits' | 'budgetUnits'>;

/** Defines a new fleet, regardless of where it is stored. `draftFleet` chooses the defaults of omitted fields. */
export interface FleetDefinition extends FirstPolicyOptions, VectorOptions {
  /** The first nodes. They determine the default committee, and the default minimum of routers in a round. */
  readonly nodes?: readonly PartyId[];
  /** The coordinator's URL. A fleet without a coordinator has a policy, but no plan for its rounds. */
  readonly coordinator?: string;
  /** The models that members compare to detect regressions. */
  readonly watch?: readonly string[];
  /** The model that judges those comparisons. */
  readonly judge?: string;
  /** The expected number of gateways. It affects only the estimate of the detectable loss. */
  readonly routers?: number;
  /** The fraction of the remaining budget that each round may spend. */
  readonly decay?: number;
  /** The whole fleet runs on this machine, so a round closes as soon as every node has contributed. */
  readonly local?: true;
}

/** The defaults of `fleet up`, and of `fleet init` with `--nodes`. */
export const LOCAL_DEFAULTS = { cluster: 'default', coordinator: 'http://127.0.0.1:8400' };

/** The fleet's name in the commands that `preview` and `check-source` propose. */
export const FLEET_NAME = 'my-fleet';
