/** The options of `createSecureAggregationKeys`, and the terms of the fleet that follow from them. */
import { type FieldName, type FieldOptions, type RandomBytes } from '@secagg/schema';
import { checkOptions, LAYOUT_FIELD_NAMES, type OptionList } from '@secagg/schema/internal';
import { type RoundPlan } from '../core/coordinator/announce-round';
import { type LocalFleetOptions } from './local-fleet';

/** Options for {@link createSecureAggregationKeys}. */
export interface SecureAggregationOptions {
  /** The `model:task` pairs to aggregate, in any order. Data for any other pair never leaves the router. */
  readonly catalogue: readonly string[];
  /**
   * How many organisations own the routers. We recommend this option. Like `secagg fleet init --owners`, it selects the
   * unit `request`, a limit of 100,000 (`one`) or 2,500 (`several`) requests per router and pair, proofs that every
   * contribution is valid, a minimum of three quarters of the routers, and a budget over a sliding window of 30 days.
   * `several` also selects `minRoutersPerPair` and `quotas`. It conflicts with `maxRequestsPerRouter`, `fields` and the
   * unit `router`.
   */
  readonly owners?: 'one' | 'several';
  /**
   * What the noise hides. `request` hides any one request, and gives useful results with a few routers, but relies on
   * the declarations in each signal. It does not cover requests that the router routes by its own results, so omit them,
   * as `SignalAccumulator` from `@secagg/schema` does.
   *
   * `router`, the default without `owners`, hides a router's whole signal, and needs about a thousand routers.
   */
  readonly unit?: 'router' | 'request';
  /** Returns the current time in Unix milliseconds. Defaults to `Date.now`. */
  readonly clock?: () => number;
  /**
   * The minimum number of contributions needed to open a round. It is part of the announcement, so a later call cannot
   * lower it. Defaults to 2, or 1 for a single router. The noise from all but t-1 of these participants counts towards
   * privacy, so a higher minimum lets each router add less noise.
   *
   * With `owners`, it is never below three quarters of the routers, and defaults to 5 for six routers.
   */
  readonly minParticipants?: number;
  /**
   * With `owners`, a model–task pair remains encrypted unless about this many routers used it in the round. Results list
   * such a pair in `withheld`, with the reason `few_routers`. The value 1 decrypts every pair.
   *
   * With `owners: 'several'`, it defaults to 3, or to 4 with a 3-of-7 committee. If the fleet is too small or its noise
   * too large, an explicit value is rejected, and the default is omitted with a process warning.
   */
  readonly minRoutersPerPair?: number;
  /**
   * With `owners`, makes epsilon also hold for a router that exceeds the limit per pair, at the cost of slightly more
   * noise on the means. Every party then needs version 0.13.0 or later.
   *
   * It defaults to true with `owners: 'several'`. With `owners: 'one'`, it defaults to false, and allows at most 12 pairs.
   */
  readonly quotas?: boolean;
  /**
   * With `owners`, the highest latency that a signal may declare, as a multiple of 0.001. Defaults to 60. The noise on a
   * mean is proportional to its bound. Pass the same value to `SignalAccumulator`, or the latency is withheld.
   */
  readonly latencyBoundSeconds?: number;
  /**
   * With `owners`, the highest cost that a signal may declare, as a multiple of 1e-9. Defaults to 1e-4, at which the
   * noise hides the cost of a cheap model. Pass the same value to `SignalAccumulator`, or the cost is withheld.
   */
  readonly costBoundUsdPerToken?: number;
  /**
   * The `cluster_hash` of the routers' signals and of the results: any string of 16 to 64 characters. Defaults to the hash
   * of a random name. Messages and metrics name the cluster by a digest of this value, unless it is lower-case hexadecimal.
   */
  readonly clusterHash?: string;
  /**
   * A t-of-m committee formed from the first m routers. Defaults to 2-of-4, or 2-of-3 with three routers, or 1-of-1
   * with fewer. With `owners`, it is 3-of-7 from 20 routers.
   */
  readonly committee?: { readonly size: number; readonly threshold: number };
  /** The fields to send for each model–task pair. Defaults to all GAP-371 fields. */
  readonly fields?: Omit<FieldOptions, 'unitsPerRequest'>;
  /**
   * The maximum number of requests that one router's signal may represent in a round. A larger signal is scaled down to
   * this count, preserving its means. With the unit `router`, the noise grows with this limit, which defaults to 1000.
   * With the unit `request`, it does not affect the noise, and defaults to 10 million.
   */
  readonly maxRequestsPerRouter?: number;
  /**
   * The worst-case privacy cost of a round for each privacy unit, and the number of such rounds that its budget covers.
   * Defaults to epsilon 1 at delta 1e-6, for 100 rounds.
   *
   * With `owners`, epsilon defaults to 0.5, and the budget applies to any 30 days. It is epsilon 8 unless you set
   * `rounds`, which is enough for a round every six hours.
   */
  readonly privacy?: {
    readonly epsilon?: number;
    readonly deltaInverse?: number;
    readonly rounds?: number;
    /**
     * Limits the cost of a round to this fraction of the remaining budget, so that the noise grows as the budget is spent.
     * A round never costs more than `epsilon`, and `rounds` still sets the size of the budget. Choose about one divided
     * by the number of rounds that the budget must last. By default, every round has the same cost.
     */
    readonly decay?: number;
  };
  /**
   * Disables noise, so that the only protection is that individual contributions are hidden in the sum. Use only for
   * experiments and tests.
   */
  readonly unsafeNoNoise?: boolean;
  /** The source of randomness. Defaults to the operating system's CSPRNG. */
  readonly random?: RandomBytes;
}

const FIELD_OPTIONS: OptionList<FieldOptions> = {
  unitsPerRequest: 'plain',
  latencyBoundSeconds: 'sensitive',
  costBoundUsdPerToken: 'sensitive',
  weights: Object.fromEntries(LAYOUT_FIELD_NAMES.map((name) => [name, 'plain'])) as Record<FieldName, 'plain'>,
  quality: 'sensitive',
  cost: 'sensitive',
  latencySamples: 'plain',
};

const KEY_OPTIONS: OptionList<SecureAggregationOptions> = {
  catalogue: 'sensitive',
  owners: 'sensitive',
  unit: 'sensitive',
  minParticipants: 'sensitive',
  minRoutersPerPair: 'sensitive',
  quotas: 'sensitive',
  latencyBoundSeconds: 'sensitive',
  costBoundUsdPerToken: 'sensitive',
  committee: { size: 'sensitive', threshold: 'sensitive' },
  fields: FIELD_OPTIONS,
  maxRequestsPerRouter: 'sensitive',
  privacy: { epsilon: 'sensitive', deltaInverse: 'sensitive', rounds: 'sensitive', decay: 'sensitive' },
  unsafeNoNoise: 'sensitive',
  clusterHash: 'plain',
  clock: 'plain',
  random: 'plain',
};

/** @throws SecaggError `invalid` for a misspelt option. With `owners`, every unknown key is rejected. */
export function checkKeyOptions(options: SecureAggregationOptions): void {
  const hasOwners = options.owners !== undefined;
  const bounds = hasOwners ? '' : 'fields.';
  checkOptions('createSecureAggregationKeys', options, KEY_OPTIONS, {
    isStrict: hasOwners,
    aliases: {
      delta: 'privacy.deltaInverse',
      privacyUnit: 'unit',
      latencyBound: `${bounds}latencyBoundSeconds`,
      costBound: `${bounds}costBoundUsdPerToken`,
    },
  });
}

export const BOUND_OPTIONS = ['latencyBoundSeconds', 'costBoundUsdPerToken'] as const;

/** The parts of a fleet's policy, its routers' limits and its round plan that depend on the options. */
export interface FleetSetup extends Pick<LocalFleetOptions, 'committee' | 'cluster' | 'policy' | 'limits'> {
  /** The sorted pairs that routers send and results show, even if a round has more. */
  readonly catalogue: readonly string[];
  readonly plan: Pick<RoundPlan, 'keys' | 'fields' | 'maxRequestsPerRouter' | 'minParticipantsPerGroup' | 'privacy'>;
}
