/** The options of `createSecureAggregationKeys`, and the terms of the fleet that follow from them. */
import { type RandomBytes, SecaggError } from '@secagg/schema';
import { checkOptions, type OptionList } from '@secagg/schema/internal/options';
import { type RoundPlan } from '../core/coordinator/announce-round';
import { type LocalFleetOptions } from './local-fleet';

/** Options for {@link createSecureAggregationKeys}. */
export interface SecureAggregationOptions {
  /** The `model:task` pairs to aggregate, in any order. Data for any other pair never leaves the router. */
  readonly catalogue: readonly string[];
  /**
   * How many organisations own the routers. Defaults to `several`. Like `secagg fleet init --owners`, both values select
   * the unit `request`, a limit per router and pair, proofs that every contribution is valid, quotas, a minimum of three
   * quarters of the routers, and a budget over a sliding window of 30 days. The limit is 2,500 requests with `several`,
   * and up to 100,000 with `one`. `several` also selects `minRoutersPerPair`.
   */
  readonly owners?: 'one' | 'several';
  /**
   * What the noise hides, which is always any one request. That relies on the declarations in each signal. It does not
   * cover requests that the router routes by its own results, so omit them, as `SignalAccumulator` from
   * `@secagg/schema` does.
   */
  readonly unit?: 'request';
  /** Returns the current time in Unix milliseconds. Defaults to `Date.now`. */
  readonly clock?: () => number;
  /**
   * The shortest period that a sum may cover. Defaults to six hours, as in the services. Change it only for tests,
   * because a sum of a short period can reveal one router's totals. With 0, rounds can follow each other immediately.
   */
  readonly periodMs?: number;
  /**
   * The minimum number of contributions needed to open a round. It is part of the announcement, so a later call cannot
   * lower it. Defaults to at least three quarters of the routers, such as 5 of 6.
   *
   * With a lower minimum, each router adds more noise, so epsilon still holds. However, a sum of few routers reveals more
   * about each of them, and with 2, either router can read the other's totals. The value also limits the default of
   * `minRoutersPerPair`, and must exceed the number of routers that are assumed to collude.
   */
  readonly minParticipants?: number;
  /**
   * A model–task pair remains encrypted unless about this many routers used it in the round. Results list
   * such a pair in `withheld`, with the reason `few_routers`. The value 1 decrypts every pair.
   *
   * With `owners: 'several'`, it defaults to 3, or to 4 with a 3-of-7 committee, but never to more than an explicit
   * `minParticipants`. If the fleet is too small or its noise too large for the minimum, the call fails.
   */
  readonly minRoutersPerPair?: number;
  /**
   * Makes epsilon also hold for a router that exceeds the limit per pair, at the cost of slightly more noise on the means.
   * Defaults to true.
   */
  readonly quotas?: boolean;
  /**
   * What the fleet measures, like `secagg fleet init --measures`. It must include `success`, and defaults to all four.
   * With `latency`, a node rejects every signal that does not declare its latency, so routers with rounded signals need
   * `['success']`. GAP-371 requires `avg_latency`, so the results of a fleet without `latency` have a pessimistic substitute.
   */
  readonly measures?: readonly ('success' | 'latency' | 'quality' | 'cost')[];
  /**
   * The highest latency that a signal may declare, as a multiple of 0.001. Defaults to 60. The noise on a
   * mean is proportional to its bound. Pass the same value to `SignalAccumulator`, because a node rejects a higher one.
   */
  readonly latencyBoundSeconds?: number;
  /**
   * The highest cost that a signal may declare, as a multiple of 1e-9. Defaults to 1e-4, at which the
   * noise hides the cost of a cheap model. Pass the same value to `SignalAccumulator`, or the cost is withheld.
   */
  readonly costBoundUsdPerToken?: number;
  /**
   * The `cluster_hash` of the routers' signals and of the results: any string of 16 to 64 characters. Defaults to the hash
   * of a random name. Messages and metrics name the cluster by a digest of this value, unless it is lower-case hexadecimal.
   */
  readonly clusterHash?: string;
  /**
   * A t-of-m committee formed from the first m routers. Defaults to 2-of-4, or 2-of-3 with three routers, or 3-of-7 from
   * 20 routers.
   */
  readonly committee?: { readonly size: number; readonly threshold: number };
  /**
   * The worst-case privacy cost of a round for each privacy unit, and the number of such rounds that its budget covers.
   * Defaults to epsilon 0.5 at delta 1e-6. The budget applies to any 30 days. It is epsilon 8 unless you set `rounds`,
   * which is enough for a round every six hours.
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

const KEY_OPTIONS: OptionList<SecureAggregationOptions> = {
  catalogue: 'sensitive',
  owners: 'sensitive',
  unit: 'sensitive',
  periodMs: 'sensitive',
  minParticipants: 'sensitive',
  minRoutersPerPair: 'sensitive',
  quotas: 'sensitive',
  measures: 'sensitive',
  latencyBoundSeconds: 'sensitive',
  costBoundUsdPerToken: 'sensitive',
  committee: { size: 'sensitive', threshold: 'sensitive' },
  privacy: { epsilon: 'sensitive', deltaInverse: 'sensitive', rounds: 'sensitive', decay: 'sensitive' },
  unsafeNoNoise: 'sensitive',
  clusterHash: 'plain',
  clock: 'plain',
  random: 'plain',
};

/** The options that selected a mode without signed pairs, and what to do instead. */
const REMOVED_OPTIONS: readonly { readonly name: string; readonly value?: string; readonly advice: string }[] = [
  {
    name: 'unit',
    value: 'router',
    advice: 'omit it, so that the noise hides any one request, and pass any earlier keys as previousKeys',
  },
  { name: 'maxRequestsPerRouter', advice: "omit it, and pass owners: 'one' if you need a higher limit per pair" },
  { name: 'fields', advice: 'use measures, latencyBoundSeconds and costBoundUsdPerToken' },
];

/** @throws SecaggError `invalid` for an unknown or a removed option. */
export function checkKeyOptions(options: SecureAggregationOptions): void {
  for (const { name, value, advice } of REMOVED_OPTIONS) {
    const given: unknown = Reflect.get(options, name);
    if (given === undefined || given !== (value ?? given)) continue;
    const option = value === undefined ? name : `${name}: '${value}'`;
    throw new SecaggError('invalid', `the option ${option} has been removed; ${advice}`, { path: name });
  }
  checkOptions('createSecureAggregationKeys', options, KEY_OPTIONS, {
    isStrict: true,
    aliases: {
      delta: 'privacy.deltaInverse',
      period: 'periodMs',
      privacyUnit: 'unit',
      latencyBound: 'latencyBoundSeconds',
      costBound: 'costBoundUsdPerToken',
    },
  });
}

/** The parts of a fleet's policy, its routers' limits and its round plan that depend on the options. */
export interface FleetSetup extends Pick<LocalFleetOptions, 'committee' | 'cluster' | 'policy' | 'limits'> {
  /** The sorted pairs that routers send and results show, even if a round has more. */
  readonly catalogue: readonly string[];
  readonly periodMs: number;
  readonly plan: Pick<RoundPlan, 'keys' | 'fields' | 'maxRequestsPerRouter' | 'minParticipantsPerGroup' | 'privacy'>;
}
