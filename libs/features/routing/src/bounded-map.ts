/**
 * A map with a size limit and constant-time eviction. It has two generations: when the current one holds half of the
 * capacity, the previous one is discarded. The `capacity / 2` most recently written entries are always retained.
 * `lru-cache` would add 21 KiB to this library's bundle for browsers.
 */
export class BoundedMap<Value> {
  private current = new Map<string, Value>();
  private previous = new Map<string, Value>();

  constructor(private readonly capacity: number) {}

  get size(): number {
    return this.current.size + this.previous.size;
  }

  get(key: string): Value | undefined {
    return this.current.get(key) ?? this.previous.get(key);
  }

  set(key: string, value: Value): void {
    this.previous.delete(key);
    if (this.current.size >= Math.floor(this.capacity / 2) && !this.current.has(key)) {
      this.previous = this.current;
      this.current = new Map();
    }
    this.current.set(key, value);
  }

  delete(key: string): void {
    this.current.delete(key);
    this.previous.delete(key);
  }

  /** Returns a snapshot, so the map may be modified while iterating. */
  entries(): [string, Value][] {
    return [...this.previous, ...this.current];
  }
}
