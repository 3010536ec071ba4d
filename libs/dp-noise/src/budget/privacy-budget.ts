/** A privacy budget for a single data holder, built on the same ledger and accountant that the services use. */
import { epsilonToRho, rhoToEpsilon } from '../accountant/conversion';
import { DEFAULT_DELTA } from '../accountant/default-delta';
import { rhoToBudgetUnits, UNITS_PER_RHO, unitsToRho } from '../accountant/round-cost';
import { DpNoiseError } from '../errors';
import { readCount, readList, readObject } from './from-json';
import { assumeSpent, DAY_MS, emptyLedger } from '../ledger/state';
import { availableAt, type Budget, ledgerBalance } from '../ledger/window';
import { addNoise, planNoise } from '../mechanism/plan-noise';
import { checkOptions, type OptionList } from '../options';
import { type RandomBytes } from '../samplers/random-words';
import { assertFunction, assertObject, invalid, isCount } from '../validation';
import { encodeMean, encodeSum, type NoisyValue, type ValueBounds } from './bounded-values';

/** The limit that a {@link PrivacyBudget} enforces. */
export interface PrivacyLimit {
  /** All queries together satisfy (epsilon, delta)-differential privacy. */
  readonly epsilon: number;
  /** Defaults to 1e-6. */
  readonly delta?: number;
  /**
   * Applies the limit to every period of this many days, so that the budget refills. A cost counts on the UTC day of
   * the query and for this many whole days afterwards. By default, the budget never refills.
   *
   * The window relies on the clock. If the clock is set forward, the budget refills early.
   */
  readonly windowDays?: number;
}

/** Replacements for the clock and the source of randomness, mainly for tests. */
export interface PrivacyBudgetOptions {
  /** Returns the current time in Unix milliseconds. Defaults to `Date.now`. */
  readonly clock?: () => number;
  /** Defaults to `crypto.getRandomValues`. */
  readonly random?: RandomBytes;
}

const BUDGET_OPTIONS: OptionList<PrivacyBudgetOptions> = { clock: 'sensitive', random: 'sensitive' };

/**
 * The cost of one query, as the `rho` of zero-concentrated differential privacy (zCDP), or as the `epsilon` of a
 * Gaussian mechanism at the budget's delta. Costs add up in rho, so a budget of epsilon 1 covers 13 queries at epsilon
 * 0.25. For a pure epsilon-DP mechanism, such as Laplace noise, you must pass `{ rho: epsilon ** 2 / 2 }`.
 */
export type PrivacyCost =
  | { readonly epsilon: number; readonly rho?: undefined }
  | { readonly rho: number; readonly epsilon?: undefined };

/** An amount of privacy budget in both measures. */
export interface PrivacyAmount {
  readonly epsilon: number;
  readonly rho: number;
}

/** The stored form of a {@link PrivacyBudget}. */
export interface PrivacyBudgetJSON extends PrivacyLimit {
  readonly version: 1;
  /** The costs by UTC day (days since 1970), in units of 2^-40 rho. */
  readonly spent: readonly { readonly day: number; readonly units: number }[];
}

/** From this cost on, one unit is less than a millionth of the cost. */
const MIN_UNITS_TO_ROUND_DOWN = 2 ** 20;
const ROUNDING_ADVICE =
  '; spend rounds such a small rho up, so equal parts of a budget fit only as Math.floor(rho * 2 ** 40) / 2 ** 40';

// eslint-disable-next-line no-restricted-properties -- the high-level API has a default clock
const systemClock = (): number => Date.now();
const systemRandom: RandomBytes = (length) => crypto.getRandomValues(new Uint8Array(length));

/**
 * Tracks the privacy cost of queries and rejects any query that would exceed the limit. Store the budget after each
 * query and before you publish the result, so that a crash cannot refund the cost.
 * @example
 * ```ts
 * import { PrivacyBudget } from '@secagg/dp-noise';
 *
 * const budget = new PrivacyBudget({ epsilon: 1, windowDays: 30 });
 * const { value, standardError } = budget.count(1234, { epsilon: 0.25 });
 * const restored = PrivacyBudget.fromJSON(JSON.stringify(budget));
 * console.log(value, standardError, restored.remaining().epsilon);
 * ```
 */
export class PrivacyBudget {
  private readonly limit: PrivacyLimit & { readonly delta: number };
  private readonly budget: Budget;
  private readonly clock: () => number;
  private readonly random: RandomBytes;
  private ledger = emptyLedger();

  /** @throws DpNoiseError `invalid` if the limit is out of range or has an unknown field, or an option is misspelt */
  constructor(limit: PrivacyLimit, options: PrivacyBudgetOptions = {}) {
    assertObject('limit', limit);
    const { epsilon, delta = DEFAULT_DELTA, windowDays, ...unknown } = limit;
    const [unknownField] = Object.keys(unknown);
    if (unknownField !== undefined) throw invalid('field', 'epsilon, delta or windowDays', unknownField);
    const given = { epsilon, delta: limit.delta, windowDays } satisfies Record<keyof PrivacyLimit, unknown>;
    // `texts.map(PrivacyBudget.fromJSON)` passes an index as the options, and `condition && { ... }` gives false.
    if (typeof options !== 'number' && (options as unknown) !== false)
      checkOptions('PrivacyBudget', options, BUDGET_OPTIONS, given);
    const { clock = systemClock, random = systemRandom } = options;
    assertFunction('clock', clock);
    assertFunction('random', random);
    if (!isPositive(epsilon)) throw invalid('epsilon', 'a positive number', epsilon);
    if (!isPositive(delta) || delta >= 1) throw invalid('delta', 'a number between 0 and 1', delta);
    if (windowDays !== undefined && !isCount(windowDays)) throw invalid('windowDays', 'a positive integer', windowDays);
    this.limit = { epsilon, delta, ...(windowDays === undefined ? {} : { windowDays }) };
    this.budget = { units: this.toUnits({ epsilon }), window: windowDays ? { days: windowDays } : 'lifetime' };
    this.clock = clock;
    this.random = random;
  }

  /**
   * Restores a budget that was stored with `JSON.stringify`.
   * @param json the JSON text, its UTF-8 bytes or its parsed value
   * @throws DpNoiseError `invalid` if the stored budget is damaged
   */
  static fromJSON(json: unknown, options?: PrivacyBudgetOptions): PrivacyBudget {
    const { version, spent, ...limit } = readObject(json, 'budget');
    if (version !== 1) throw invalid('version', '1', version);
    if (limit.delta === undefined) throw invalid('delta', 'a number between 0 and 1', limit.delta);
    const restored = new PrivacyBudget(limit as unknown as PrivacyLimit, options);
    const costs = readList(spent, 'budget.spent', (item, path) => {
      const { day, units } = readObject(item, path);
      return { day: readCount(day, `${path}.day`), units: readCount(units, `${path}.units`) };
    });
    for (const { day, units } of costs) restored.ledger = assumeSpent(restored.ledger, units, day * DAY_MS);
    return restored;
  }

  /** Returns the highest cost that one query may have now. */
  remaining(): PrivacyAmount {
    const { remainingUnits } = ledgerBalance(this.ledger, this.budget, this.now());
    const rho = unitsToRho(remainingUnits);
    if (remainingUnits === this.budget.units) return { epsilon: this.limit.epsilon, rho };
    let epsilon = rhoToEpsilon(rho, this.limit.delta);
    // The conversion rounds up, but the caller must be able to spend the returned epsilon.
    while (epsilon > 0 && this.toUnits({ epsilon }) > remainingUnits) epsilon *= 1 - 1e-12;
    return { epsilon, rho };
  }

  /**
   * Charges the cost of a query whose noise you add yourself.
   * @returns the charged amount, which is the cost rounded to a multiple of 2^-40 rho. Your mechanism must satisfy
   * zCDP with this `rho`. It is at most a millionth below a requested `rho`, so a `rho` below 2^-20 is rounded up. To
   * divide a budget into such small parts, first round each part down to a multiple of 2^-40.
   * @throws DpNoiseError `invalid`, or `budget_exhausted` with `details.availableAtMs`, which is the time at which the
   * cost will fit, or null if it never will. Nothing is charged in either case.
   */
  spend(cost: PrivacyCost): PrivacyAmount {
    const roundedDown = this.parseCost(cost);
    // The caller may have calibrated its noise to the requested rho, so round up unless the difference is negligible.
    const isSmall = cost.rho !== undefined && roundedDown < MIN_UNITS_TO_ROUND_DOWN;
    const units = isSmall ? Math.ceil(cost.rho * UNITS_PER_RHO) : roundedDown;
    this.charge(units, units > roundedDown ? ROUNDING_ADVICE : '');
    return this.toAmount(units);
  }

  /**
   * Charges the cost and returns the count with exact discrete Gaussian noise. The result may be negative.
   * @param cost `sensitivity` is the most that one person can change the count. It defaults to 1.
   * @throws DpNoiseError as {@link PrivacyBudget.spend} does, or `variance_out_of_range` if the noise would have a
   * standard deviation above 2^25
   */
  count(trueCount: number, cost: PrivacyCost & { readonly sensitivity?: number }): NoisyValue {
    checkCount(trueCount, 'count');
    const { values, standardError } = this.histogram([trueCount], cost);
    return { value: values[0], standardError };
  }

  /**
   * Charges the cost once, and returns every bin with independent discrete Gaussian noise (Canonne, Kamath and Steinke
   * 2020, theorem 14). Fix the list of bins in advance and include empty ones, because a bin that exists only if it has
   * data reveals that data.
   * @param cost `sensitivity` is the most that one person adds to all bins together. The default of 1 means that each
   * person is counted in at most one bin.
   * @throws DpNoiseError as {@link PrivacyBudget.count} does
   */
  histogram(
    trueCounts: readonly number[],
    cost: PrivacyCost & { readonly sensitivity?: number },
  ): { readonly values: number[]; readonly standardError: number } {
    if (!Array.isArray(trueCounts) || trueCounts.length === 0)
      throw new DpNoiseError('invalid', 'invalid histogram: expected an array with at least one count');
    for (let bin = 0; bin < trueCounts.length; bin++) checkCount(trueCounts[bin], `count in bin ${bin}`);
    const units = this.parseCost(cost, ['sensitivity']);
    const { sensitivity = 1 } = cost;
    if (!isCount(sensitivity)) throw invalid('sensitivity', 'a positive integer', sensitivity);
    // The sum of a person's changes bounds their L2 norm.
    return this.release(trueCounts, sensitivity, units);
  }

  /**
   * Charges the cost, clamps each value to the bounds, and returns their sum with exact discrete Gaussian noise. The
   * noise hides whether any one value is present, so each person must supply at most one. The list may be empty.
   * @throws DpNoiseError as {@link PrivacyBudget.spend} does, or `invalid` if a value is NaN or is not a number. That
   * error depends on the data, so do not publish it.
   * @example
   * ```ts
   * import { type NoisyValue, PrivacyBudget, type ValueBounds } from '@secagg/dp-noise';
   *
   * const budget = new PrivacyBudget({ epsilon: 1 });
   * const bounds: ValueBounds = { lower: 0, upper: 10 };
   * const total: NoisyValue = budget.sum([1.5, 0.25, 12], { ...bounds, epsilon: 0.5 }); // 11.75 plus noise
   * ```
   */
  sum(values: Iterable<number>, options: PrivacyCost & ValueBounds): NoisyValue {
    return this.releaseStatistic(encodeSum, values, options);
  }

  /**
   * Like {@link PrivacyBudget.sum}, but returns the mean, which always lies within the bounds. The number of values is
   * private, so the one cost covers a noisy sum and a noisy count, and the standard error is estimated from those two.
   *
   * If the noisy count is too low for an estimate, `value` is the middle of the range and `standardError` is half its
   * width. The noise affects that decision, so even an empty list sometimes gives another value.
   * @throws DpNoiseError as {@link PrivacyBudget.sum} does
   */
  mean(values: Iterable<number>, options: PrivacyCost & ValueBounds): NoisyValue {
    return this.releaseStatistic(encodeMean, values, options);
  }

  /** Returns the limit and the spending, for `JSON.stringify`. */
  toJSON(): PrivacyBudgetJSON {
    return { version: 1, ...this.limit, spent: [...this.ledger.settled].map(([day, { units }]) => ({ day, units })) };
  }

  private releaseStatistic(
    encode: typeof encodeSum,
    values: Iterable<number>,
    options: PrivacyCost & ValueBounds,
  ): NoisyValue {
    const units = this.parseCost(options, ['lower', 'upper']);
    const statistic = encode(values, options, units);
    const noisy = this.release(statistic.totals, statistic.sensitivity, units);
    return statistic.decode(noisy.values, noisy.standardError);
  }

  /** Charges the cost, and adds noise to integers whose L2 sensitivity is `sensitivity`. */
  private release(
    totals: readonly number[],
    sensitivity: number,
    units: number,
  ): { readonly values: number[]; readonly standardError: number } {
    const { shareVariance } = planNoise({ units, sensitivity, honestQuorum: 1, dimension: totals.length });
    this.charge(units);
    const noisy = Float64Array.from(totals);
    addNoise(noisy, shareVariance, this.random);
    return { values: [...noisy], standardError: Math.sqrt(shareVariance.numerator / shareVariance.denominator) };
  }

  private now(): number {
    const nowMs = this.clock();
    if (!Number.isFinite(nowMs)) throw invalid('time', 'Unix milliseconds', nowMs);
    return nowMs;
  }

  /** Rounds down, so that the parts of a budget always fit. The noise is calibrated to the rounded cost. */
  private toUnits({ epsilon, rho }: PrivacyCost): number {
    if (rho !== undefined) return Math.floor(rho * UNITS_PER_RHO);
    return rhoToBudgetUnits(epsilonToRho(epsilon, this.limit.delta));
  }

  private toAmount(units: number): PrivacyAmount {
    const rho = unitsToRho(units);
    return { epsilon: rhoToEpsilon(rho, this.limit.delta), rho };
  }

  private parseCost(cost: PrivacyCost, otherFields: readonly string[] = []): number {
    const given = [cost?.epsilon, cost?.rho].filter((value) => value !== undefined);
    if (given.length !== 1 || !isPositive(given[0]))
      throw invalid('cost', '{ epsilon } or { rho } with a positive number', cost);
    // Ignoring a misspelled sensitivity or a separate delta would give less privacy than the caller expects.
    const fields = ['epsilon', 'rho', ...otherFields];
    const unknownField = Object.keys(cost).find((field) => !fields.includes(field));
    if (unknownField !== undefined) throw invalid('field', fields.join(' or '), unknownField);
    return Math.max(1, this.toUnits(cost));
  }

  private charge(units: number, advice = ''): void {
    const nowMs = this.now();
    const availableAtMs = availableAt(this.ledger, this.budget, units, nowMs);
    if (availableAtMs === nowMs) {
      this.ledger = assumeSpent(this.ledger, units, nowMs);
      return;
    }
    const remaining = this.remaining();
    const amounts = describeShortfall(this.toAmount(units), remaining);
    const retryAt = new Date(availableAtMs ?? NaN);
    const retry = Number.isNaN(retryAt.getTime()) ? '' : `; retry at ${retryAt.toISOString()}`;
    throw new DpNoiseError('budget_exhausted', `privacy budget exhausted: ${amounts}${advice}${retry}`, {
      remaining,
      availableAtMs,
    });
  }
}

/** Uses the exact values of rho if the rounded epsilons would look equal. */
function describeShortfall(needed: PrivacyAmount, remaining: PrivacyAmount): string {
  const [cost, rest] = [needed, remaining].map(({ epsilon }) => epsilon.toPrecision(3));
  return cost === rest
    ? `the query costs rho ${needed.rho}, but ${remaining.rho} remains`
    : `the query costs epsilon ${cost}, but ${rest} remains`;
}

const isPositive = (value: unknown): boolean => Number.isFinite(value) && (value as number) > 0;

/** The message names only the kind of value, because a true count is private. */
function checkCount(count: unknown, name: string): void {
  if (Number.isInteger(count) && Math.abs(count as number) <= 2 ** 52) return;
  const isNamed = count === null || count === undefined || (typeof count === 'number' && !Number.isFinite(count));
  const number = Number.isInteger(count) ? 'a larger one' : 'a fraction';
  const actual = isNamed ? String(count) : typeof count === 'number' ? number : `a value of type ${typeof count}`;
  throw new DpNoiseError('invalid', `invalid ${name}: expected an integer of magnitude at most 2^52, got ${actual}`);
}
