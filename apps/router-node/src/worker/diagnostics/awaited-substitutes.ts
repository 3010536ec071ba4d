/** Remembers the latest failed spans without a model, because a later span of the same call may still count it. */
const MAX_SPANS = 4096;

interface AwaitingSpan {
  readonly tracer: string;
  readonly substitutes: readonly string[];
}

export class AwaitedSubstitutes {
  /** In the order of arrival. */
  private readonly spans = new Set<AwaitingSpan>();
  private readonly bySubstitute = new Map<string, AwaitingSpan>();

  get isEmpty(): boolean {
    return this.spans.size === 0;
  }

  /**
   * @param substitutes the names of the spans that would make up for this one. The first is specific to this span.
   * @returns false if the span is already waiting
   */
  add(tracer: string, substitutes: readonly string[]): boolean {
    if (substitutes.length === 0) return true;
    if (this.bySubstitute.has(substitutes[0])) return false;
    // A parent makes up for only one of its children.
    const span = { tracer, substitutes: substitutes.filter((name) => !this.bySubstitute.has(name)) };
    this.spans.add(span);
    for (const name of span.substitutes) this.bySubstitute.set(name, span);
    if (this.spans.size > MAX_SPANS) {
      const [oldest] = this.spans;
      this.delete(oldest);
    }
    return true;
  }

  /** Removes the span that waits for this name, and returns its tracer. */
  resolve(name: string): string | undefined {
    const span = this.bySubstitute.get(name);
    if (span) this.delete(span);
    return span?.tracer;
  }

  private delete(span: AwaitingSpan): void {
    this.spans.delete(span);
    for (const name of span.substitutes) this.bySubstitute.delete(name);
  }
}
