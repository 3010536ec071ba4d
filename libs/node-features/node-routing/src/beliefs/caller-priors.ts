/** Selects the priors that apply to a caller (docs/features/priors.md, "Callers"). */
import { type Prior } from '@secagg/priors';
import { type Priors } from '@secagg/routing';
import { DAY_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';

/** Rankings are assumed to use the ids of the reports for this long after one of them did. */
const MATCH_LIFETIME_MS = DAY_MS;
/** After startup, views are prepared for this long in case the rankings need them. */
const STARTUP_MS = 10 * MINUTE_MS;

/** All callers are identified by their keyed hashes. */
export interface PriorSets {
  /** The priors in which every report has its full weight. */
  readonly index: Priors;
  /** The priors in which every caller is bounded. Empty if the bound changes nothing. */
  readonly bounded: ReadonlyMap<string, Prior>;
  /** The priors that replace the bounded ones for some callers. */
  readonly views: ReadonlyMap<string, Priors>;
  /** Callers that recent reports have named. */
  readonly reporters: ReadonlySet<string>;
}

export class CallerPriors {
  private matchedAtMs = -Infinity;
  private readonly startedAtMs: number;

  /** @param onViewsNeeded is called when `needsViews` becomes true */
  constructor(
    private readonly now: () => number,
    private readonly onViewsNeeded: () => void,
  ) {
    this.startedAtMs = now();
  }

  /** Views are expensive, and useless if the gateway's rankings never name the callers of its reports. */
  get needsViews(): boolean {
    return this.hasMatchingIds || this.now() - this.startedAtMs < STARTUP_MS;
  }

  /**
   * Returns the priors for a ranking that names a caller. They are bounded only if rankings and reports use the same
   * ids. Otherwise the bound would withhold evidence that no view could return to its caller.
   */
  selectForRanking(sets: PriorSets, caller: string): Priors {
    if (sets.reporters.has(caller) || sets.views.has(caller)) {
      const hadViews = this.needsViews;
      this.matchedAtMs = this.now();
      if (!hadViews) this.onViewsNeeded();
    }
    return this.hasMatchingIds ? findBounded(sets, caller) : sets.index;
  }

  /** Returns the priors that give the normal failure rate of a caller's reports. */
  selectForReport(sets: PriorSets, caller: string): Priors {
    return this.needsViews ? findBounded(sets, caller) : sets.index;
  }

  private get hasMatchingIds(): boolean {
    return this.now() - this.matchedAtMs < MATCH_LIFETIME_MS;
  }
}

function findBounded({ index, bounded, views }: PriorSets, caller: string): Priors {
  const view = views.get(caller);
  return { get: (key) => view?.get(key) ?? bounded.get(key) ?? index.get(key) };
}
