/**
 * Connects the children of a skipped span to that span's parent (docs/design/adr/0230-nested-spans.md).
 *
 * The store has only hashed names, so it cannot return the id of that parent. The skipped span and its parent therefore
 * receive a common substitute id, their junction. Spans store and look up their names under both ids.
 */
import { nameJunction, namesOf } from '@secagg/gateway-formats/nested-spans';
import { type SpanPlace } from '@secagg/gateway-formats/rows';
import { type KnownNames } from './known-names';

/** Limits the lookups for one span. Each of several nested skipped spans can add a step. */
const MAX_STEPS = 8;

/** The requests on both sides of a skipped span, which have turned out to be one call. */
export interface SplitCall {
  readonly parent: number;
  readonly child: number;
}

const toSpanId = (junction: number): string => `#${junction}`;

export class SpanJunctions {
  /** @param places all spans that the methods will receive */
  constructor(
    private readonly names: KnownNames,
    places: readonly SpanPlace[],
  ) {
    names.lookUp(
      places.flatMap(({ trace, span, parent }) => [span, parent ?? span].map((id) => nameJunction(trace, id))),
    );
  }

  /** Replaces the ids of a span and its parent with their junctions. Returns the same object if they have none. */
  resolve(place: SpanPlace): SpanPlace {
    const span = this.findJunction(place.trace, place.span);
    const parent = this.findJunction(place.trace, place.parent);
    if (span === undefined && parent === undefined) return place;
    return {
      ...place,
      span: span === undefined ? place.span : toSpanId(span),
      parent: parent === undefined ? place.parent : toSpanId(parent),
    };
  }

  /** Returns true if the span's children are already connected to its parent. */
  isBypassed(place: SpanPlace): boolean {
    const { span, parent } = this.resolve(place);
    return span === parent;
  }

  /** Returns true if `parent`, the request of this span's parent, has been merged with a child. */
  hasMergedChild(parent: number, place: SpanPlace): boolean {
    const children = [...new Set([place, this.resolve(place)])].flatMap(namesOf.possibleSibling);
    this.names.lookUp(children);
    return children.some((name) => this.names.first([name]) === parent);
  }

  /**
   * Connects the children of a skipped span to its parent.
   * @param unusedId the id of the junction, if the parent has none yet
   * @returns the requests to merge, if the parent and a child have both arrived
   */
  bypass(place: SpanPlace, unusedId: number): SplitCall | undefined {
    const { trace } = place;
    const resolved = this.resolve(place);
    const above = [...new Set([resolved, place])];
    const below = above.map((known) => ({ ...known, parent: known.span }));
    const junction = this.findJunction(trace, place.parent) ?? unusedId;
    const target = { ...place, parent: toSpanId(junction) };

    const parent = this.find(above.flatMap(namesOf.parent));
    const isFree = parent !== undefined && !this.hasMergedChild(parent, place);
    const child = isFree ? this.find(below.flatMap(namesOf.countedSibling)) : undefined;

    // The spans that have already arrived did not know the junction.
    this.copyNames(namesOf.possibleSibling, [...above, ...below], target);
    if (parent !== undefined) {
      this.copyNames(namesOf.parent, above, target);
      this.copyNames(namesOf.parentWithoutAnswer, above, target);
    }
    if (junction === unusedId) this.names.putName(nameJunction(trace, place.parent), junction);
    this.names.putName(nameJunction(trace, resolved.span), junction);
    return parent === undefined || child === undefined || parent === child ? undefined : { parent, child };
  }

  /** A junction leads to another one if the span that it stands for was skipped too. */
  private findJunction(trace: string, span: string | undefined): number | undefined {
    let junction = span === undefined ? undefined : this.names.first([nameJunction(trace, span)]);
    for (let step = 1; junction !== undefined && step < MAX_STEPS; step++) {
      const next = this.find([nameJunction(trace, toSpanId(junction))]);
      if (next === undefined) break;
      junction = next;
    }
    return junction;
  }

  /** Gives each free name of `target` to the request that has the corresponding name in the first of `sources`. */
  private copyNames(listNames: (place: SpanPlace) => string[], sources: readonly SpanPlace[], target: SpanPlace): void {
    const { names } = this;
    const originals = sources.map(listNames);
    names.lookUp(originals.flat());
    listNames(target).forEach((name, i) => {
      const request = names.first(originals.map((list) => list[i]));
      if (request !== undefined && names.first([name]) === undefined) names.putName(name, request);
    });
  }

  private find(candidates: readonly string[]): number | undefined {
    this.names.lookUp(candidates);
    return this.names.first(candidates);
  }
}
