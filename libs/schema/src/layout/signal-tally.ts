/** Maintains the sums that a report needs, so that a node can update its report without reading earlier signals. */
import { type PairTotals, type SignalTotals } from '../signal/totals';
import { isWatchKey } from '../signal/watch-keys';
import { findScales, getWeight } from './encode-totals';
import { keyIndex, type RoundLayout } from './layout';

export type SignalLayout = Pick<RoundLayout, 'keys' | 'fields' | 'max_requests_per_router' | 'max_requests_per_pair'>;

/** Without `keys`, every model–task pair counts as listed. */
type TallyLayout = Omit<SignalLayout, 'keys'> & Partial<Pick<SignalLayout, 'keys'>>;

/** The key of a watched pair is never listed for a signal, whose requests would otherwise count as verdicts. */
export const listsPair = (layout: Pick<TallyLayout, 'keys'>, key: string): boolean =>
  (!layout.keys || keyIndex(layout as RoundLayout, key) >= 0) && !isWatchKey(key);

export class SignalTally {
  /** The keys that the layout lacks, in the order of their arrival. */
  readonly unlistedKeys: string[] = [];
  unlistedRequests = 0;
  /** The listed keys that exceed the limit per pair. */
  cappedKeys: string[] = [];
  private readonly seenUnlisted = new Set<string>();
  private readonly weights = new Map<string, PairTotals>();
  private readonly sums: Record<string, number> = {};
  private readonly bounds: Record<string, number> = {};
  private roundedScale = 1;
  /** The weight of the listed pairs after the limit per pair. */
  private cappedWeight = 0;

  constructor(readonly layout: TallyLayout) {}

  get isEmpty(): boolean {
    return this.weights.size + this.unlistedKeys.length === 0;
  }

  /** The totals of all listed pairs, combined into one pair. */
  get listed(): SignalTotals {
    return { pairs: { all: this.sums }, bounds: this.bounds };
  }

  /** The weight of the listed requests, before and after the limit of the pair or the router. */
  get scales(): { weight: number; counted: number } {
    const { max_requests_per_router: perRouter, max_requests_per_pair: perPair } = this.layout;
    const weight = getWeight(this.sums, this.roundedScale);
    return { weight, counted: perPair === undefined ? Math.min(weight, perRouter) : this.cappedWeight };
  }

  /** Takes time in proportion to the given pairs, unless the totals are the first with rounded rates. */
  add({ pairs, bounds }: SignalTotals): this {
    this.raiseBounds(bounds);
    for (const [key, pair] of Object.entries(pairs)) {
      if (listsPair(this.layout, key)) this.addListed(key, pair);
      else this.addUnlisted(key, pair);
    }
    return this;
  }

  private raiseBounds(bounds: SignalTotals['bounds']): void {
    for (const [name, bound] of Object.entries<number | undefined>(bounds))
      if (bound !== undefined) this.bounds[name] = Math.max(this.bounds[name] ?? 0, bound);
    const { rounded } = findScales(this.layout, this.listed);
    if (rounded === this.roundedScale) return;
    this.roundedScale = rounded;
    this.cappedKeys = [];
    this.cappedWeight = 0;
    for (const [key, pair] of this.weights) this.applyCap(key, {}, pair);
  }

  private addListed(key: string, pair: PairTotals): void {
    for (const [name, sum] of Object.entries(pair)) this.sums[name] = (this.sums[name] ?? 0) + sum;
    const before = this.weights.get(key) ?? {};
    const after = {
      samples: (before.samples ?? 0) + (pair.samples ?? 0),
      rounded_samples: (before.rounded_samples ?? 0) + (pair.rounded_samples ?? 0),
    };
    this.weights.set(key, after);
    this.applyCap(key, before, after);
  }

  private addUnlisted(key: string, { requests = 0 }: PairTotals): void {
    this.unlistedRequests += requests;
    if (this.seenUnlisted.has(key)) return;
    this.seenUnlisted.add(key);
    this.unlistedKeys.push(key);
  }

  private applyCap(key: string, before: PairTotals, after: PairTotals): void {
    const limit = this.layout.max_requests_per_pair ?? Infinity;
    const from = getWeight(before, this.roundedScale);
    const to = getWeight(after, this.roundedScale);
    this.cappedWeight += Math.min(limit, to) - Math.min(limit, from);
    if (from <= limit && to > limit) this.cappedKeys.push(key);
  }
}
