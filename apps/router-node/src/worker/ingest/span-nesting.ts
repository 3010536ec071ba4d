/** Lets the inner of two nested spans decide how their call counts, for the rows of one batch. */
import {
  listOverridingReasons,
  nameAnySkippedChild,
  nameEvidence,
  namesOf,
  type SkippedChild,
} from '@secagg/gateway-formats/nested-spans';
import { type RequestIds } from '@secagg/gateway-formats/request-ids';
import { type IncomingRow, type ReportedRow } from '@secagg/gateway-formats/rows';
import { addOutputTokens } from '@secagg/gateway-formats/token-usage';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type RowBatch } from './row-batch';
import { isRouted } from './row-fate';

type SpanRow = ReportedRow & Required<Pick<ReportedRow, 'ids' | 'nesting'>>;

const isSpan = (row: IncomingRow): row is SpanRow => row.kind === 'observation' && !!row.ids && !!row.nesting;

/** A skipped span is not stored under its own name, or its ranking id would admit a redelivery to the trial. */
const nameSkippedSpan = ({ own }: RequestIds): string => `skipped-${own}`;

const nameAnyChild = ({ nesting: { place } }: SpanRow): string => nameAnySkippedChild(place.trace, place.span);

const listNamesToLookUp = ({ ids, nesting }: SpanRow): string[] => [
  ...namesOf.overridingChild(nesting.place, nesting.evidence),
  nameSkippedSpan(ids),
];

export class SpanNesting {
  /** The spans that were skipped with their children, and now apply to their own parents. */
  readonly skipped: SkippedChild[] = [];
  /** The spans that were merged with a parent that arrived before them. */
  private readonly lateChildren: { readonly row: SpanRow; readonly parent: number }[] = [];
  private readonly withSkippedChild: ReadonlySet<SpanRow>;

  constructor(
    private readonly tables: Pick<ObservationTables, 'excluded' | 'features' | 'observations'>,
    private readonly batch: RowBatch,
    rows: readonly IncomingRow[],
  ) {
    const spans = rows.filter(isSpan);
    batch.names.lookUp(spans.map(nameAnyChild));
    const parents = spans.filter((row) => this.isKnown([nameAnyChild(row)]));
    batch.names.lookUp(parents.flatMap(listNamesToLookUp));
    this.withSkippedChild = new Set(parents);
  }

  /** Returns true if the row is skipped with its child. Call this before the row is linked to other reports. */
  skipWithChild(row: ReportedRow, key: string): boolean {
    if (!isSpan(row) || !this.withSkippedChild.has(row)) return false;
    const { ids, nesting } = row;
    const { place, evidence } = nesting;
    const reason = listOverridingReasons(evidence).find((candidate) =>
      this.isKnown(namesOf.skippedChild(place, candidate)),
    );
    if (reason === undefined) return false;
    if (this.isKnown([nameSkippedSpan(ids)])) return true;
    if (this.isKnown([ids.own, ...namesOf.countedChild(place)])) return false;
    if (isRouted(row)) {
      // The ranking id must still keep the call's other reports out of rounds, both earlier and later ones.
      if (this.batch.names.isLinked(ids)) return false;
      this.batch.addPlaceholder({ ...ids, own: nameSkippedSpan(ids), others: [] }, key);
    } else if (place.parent !== undefined) this.skipped.push({ reason, place });
    return true;
  }

  /** Notes if the row is the first child of a known parent. Call this before the row is linked, too. */
  noteLateChild(row: ReportedRow): void {
    if (!isSpan(row)) return;
    const { place } = row.nesting;
    const parent = this.batch.names.first(namesOf.parent(place));
    if (parent === undefined) return;
    if (!this.isKnown([row.ids.own, ...namesOf.countedSibling(place), ...namesOf.countedChild(place)]))
      this.lateChildren.push({ row, parent });
  }

  /** Stores what the first report of a request shows, so that a later child can override it. */
  storeEvidence(row: ReportedRow): void {
    if (!isSpan(row)) return;
    const { names } = this.batch;
    const own = nameEvidence(row.nesting.place, row.nesting.evidence);
    const id = names.first([row.ids.own]);
    if (own !== undefined && id !== undefined) names.put({ own, others: [], scoredAs: [] }, id);
  }

  /** Gives each parent the outcome of its late child. Call this after the batch is written. */
  correctParents(): void {
    const { excluded, features, observations } = this.tables;
    const { names } = this.batch;
    names.lookUp(this.lateChildren.flatMap(({ row }) => namesOf.parentWithoutAnswer(row.nesting.place)));
    for (const { row, parent } of this.lateChildren) {
      // A child may clear only its parent's own failure, and not one that a gateway's log has reported.
      if (row.observation.success && names.first(namesOf.failedParent(row.nesting.place)) !== parent) continue;
      // A trial row must have the values of the report with its ranking id, because a child may describe a fallback.
      if (excluded.precedesClaim(parent) || excluded.has(parent)) continue;
      // If the parent states an answer, another model's failure was an attempt before a fallback.
      const requiresSameModel = !this.isKnown(namesOf.parentWithoutAnswer(row.nesting.place));
      const correction = observations.correct(parent, addOutputTokens(row.observation, row.call), {
        requiresSameModel,
      });
      if (correction) features.notify({ kind: 'corrected', ...correction });
    }
  }

  private isKnown(names: readonly string[]): boolean {
    return this.batch.names.first(names) !== undefined;
  }
}
