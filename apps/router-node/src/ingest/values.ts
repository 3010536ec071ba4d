/** Tracks which observed values are clipped to the layout's bounds or dropped, to inform the node's operator. */
import { type RouterNodeStatus } from '@secagg/client';
import {
  BOUNDED_VALUES,
  type BoundedField,
  DEFAULT_BOUNDS,
  FieldCounts,
  getBounds,
  listCounts,
  MAX_KEYS,
  type ValueBounds,
  type ValueCounts,
  type ValueNotes,
} from '@secagg/gateway-formats/value-counts';
import { type RouterNodeMetrics } from '@secagg/metrics';
import { type RoundLayout } from '@secagg/schema';
import { formatNames } from '@secagg/schema/internal/layout/signal-report';
import { type SignalLayout } from '@secagg/schema/internal/layout/signal-tally';
import { toRecord } from '@secagg/schema/internal/signal/measures';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type Logger } from 'pino';
import { ClippedMeans } from './clipped-means';
import { MissingCosts } from './missing-costs';

type ValueStatus = NonNullable<RouterNodeStatus['values']>;

/** The approximate number of recent values in the moving average that detects a wrong unit. */
const MEMORY = 100;
const MIN_VALUES = 3;
const SUSPICIOUS_SHARE = 0.9;
const HARMLESS_SHARE = 0.5;

const droppedScoresWarning = (count: number): string =>
  `quality: dropped ${count} evaluation ${count === 1 ? 'score' : 'scores'} outside the scale since the node started; ` +
  'set evaluationScale to the worst and the best score, such as 1..5';

interface Recent {
  seen: number;
  clipped: number;
  suspected: boolean;
}

export class ValueLog {
  /** The layout of the latest round, or else of the planned one. */
  layout: SignalLayout | undefined;
  private layoutBounds: ValueBounds | undefined;
  private isAnnounced = false;
  private listed: ReadonlySet<string> = new Set();
  private readonly totals = { clipped: new FieldCounts(MAX_KEYS), dropped: new FieldCounts(MAX_KEYS) };
  private readonly recent = new Map<BoundedField, Recent>();
  private readonly means = new ClippedMeans();
  private readonly missingCosts = new MissingCosts();
  private droppedScores = 0;

  constructor(
    private readonly metrics: Pick<RouterNodeMetrics, 'valuesClipped' | 'valuesDropped'>,
    private readonly log: Pick<Logger, 'warn' | 'info'>,
  ) {}

  get bounds(): ValueBounds {
    return this.layoutBounds ?? DEFAULT_BOUNDS;
  }

  /** Returns true if the announced or planned catalogue lists the key, and false if no catalogue is known. */
  isListed(key: string): boolean {
    return this.listed.has(key);
  }

  /** Returns the models of the catalogue. */
  listModels(): Set<string> {
    return new Set([...this.listed].filter((key) => !isWatchKey(key)).map((key) => splitKey(key).model));
  }

  /** Records the layout of an announced round, or the layout that the coordinator plans for the next round. */
  learn(
    layout: Pick<RoundLayout, 'keys' | 'fields'> & Partial<SignalLayout>,
    from: 'announced' | 'planned' = 'announced',
  ): void {
    if (from === 'planned' && this.isAnnounced) return;
    this.isAnnounced = from === 'announced';
    const { keys, fields, max_requests_per_router = Infinity, max_requests_per_pair } = layout;
    this.layout = { keys, fields, max_requests_per_router, max_requests_per_pair };
    const bounds = getBounds(layout);
    // A change of resolution moves a bound slightly, which does not outdate the sums.
    for (const { field } of BOUNDED_VALUES)
      if (bounds[field]?.toPrecision(3) !== this.bounds[field]?.toPrecision(3)) this.means.reset(field);
    this.layoutBounds = bounds;
    this.listed = new Set(layout.keys);
  }

  /** @returns warnings for the client that sent these values */
  add({ clipped, dropped, bounded, sums, successes }: ValueNotes): string[] {
    for (const model of successes) this.missingCosts.add(model);
    for (const pair of sums) this.means.add(pair, this.listed.has(pair.key) ? Infinity : MAX_KEYS);
    this.count('clipped', clipped, this.metrics.valuesClipped);
    this.count('dropped', dropped, this.metrics.valuesDropped);
    this.addDroppedScores(sum(dropped.quality));
    for (const [field, values] of Object.entries(bounded) as [BoundedField, number][])
      this.checkUnit(field, values, sum(clipped[field]));
    return this.warnings()
      .filter(({ field }) => clipped[field] !== undefined)
      .map(({ text }) => text);
  }

  /** Counts evaluation scores that were dropped because they are outside the scale. */
  private addDroppedScores(count: number): void {
    if (count > 0 && this.droppedScores === 0) this.log.warn({ field: 'quality' }, droppedScoresWarning(count));
    this.droppedScores += count;
  }

  /** Describes the catalogue's pairs whose mean is lowered by clipping, unless a wrong unit is the likely cause. */
  describeClippedMeans(): string[] {
    return BOUNDED_VALUES.flatMap(({ field, unit }) => {
      const pairs = this.means.list(field).filter(({ key }) => this.listed.has(key));
      if (pairs.length === 0 || this.recent.get(field)?.suspected) return [];
      const bound = Number(this.bounds[field]?.toPrecision(3));
      return (
        `${field}: clipping to the fleet's bound of ${bound} ${unit} lowers this node's mean by up to ` +
        `${Math.round(100 * pairs[0].loss)}% for ${formatNames(pairs.map(({ key }) => key))}`
      );
    });
  }

  /** Returns a note about calls without a cost, if the fleet collects costs. */
  describeMissingCosts(): string[] {
    return this.bounds.cost_usd === undefined ? [] : this.missingCosts.describe();
  }

  status(): ValueStatus {
    const bounds = toRecord(BOUNDED_VALUES, ({ field, bound }) => [bound.declared, this.bounds[field] ?? null]);
    return {
      bounds: { ...bounds, latency_s: this.bounds.latency_s },
      bounds_known: this.layoutBounds !== undefined,
      clipped: this.totals.clipped.counts,
      dropped: this.totals.dropped.counts,
      warnings: [
        ...this.warnings().map(({ text }) => text),
        ...(this.droppedScores > 0 ? [droppedScoresWarning(this.droppedScores)] : []),
      ],
    };
  }

  /** Only the catalogue's keys become metric labels, because they are public. */
  private count(kind: 'clipped' | 'dropped', counts: ValueCounts, metric: RouterNodeMetrics['valuesClipped']): void {
    for (const [field, key, count] of listCounts(counts)) {
      this.totals[kind].add(field, key, count);
      metric(field, this.listed.has(key) ? key : undefined, count);
    }
  }

  /**
   * Updates a moving average of the share of a field's values that were clipped. A high share suggests a wrong unit.
   * @param values the number of new values, including the `clipped` ones
   */
  private checkUnit(field: BoundedField, values: number, clipped: number): void {
    const before = this.recent.get(field) ?? { seen: 0, clipped: 0, suspected: false };
    // The earlier counts decay, so that the average covers about the last `MEMORY` values.
    const decay = Math.max(0, 1 - values / MEMORY);
    const seen = before.seen * decay + values;
    const share = (before.clipped * decay + clipped) / seen;
    // A suspicion ends at a lower share than it begins, so that the warning does not flap.
    const minShare = before.suspected ? HARMLESS_SHARE : SUSPICIOUS_SHARE;
    const suspected = Math.round(seen) >= MIN_VALUES && share >= minShare;
    this.recent.set(field, { seen, clipped: share * seen, suspected });
    if (suspected && !before.suspected)
      this.log.warn(
        { field, bound: this.bounds[field] },
        'nearly all values of a field exceed its bound; check the unit',
      );
    if (!suspected && before.suspected) this.log.info({ field }, 'values of a field are within its bound again');
  }

  private warnings(): { field: BoundedField; text: string }[] {
    return BOUNDED_VALUES.flatMap(({ field, unit, hint }) => {
      const recent = this.recent.get(field);
      if (!recent?.suspected) return [];
      const share = Math.round((100 * recent.clipped) / recent.seen);
      const bound = `${this.bounds[field]} ${unit}`;
      const text = `${field}: ${share}% of recent values exceed the bound of ${bound} and are clipped; ${hint}`;
      return [{ field, text }];
    });
  }
}

const sum = (counts: Readonly<Record<string, number>> = {}): number =>
  Object.values(counts).reduce((total, count) => total + count, 0);
