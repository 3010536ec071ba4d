/**
 * Recognises most ids that no stored name has. Nearly all reports have only new ids, so their names need not be hashed
 * and looked up at all.
 *
 * It is a Bloom filter with one hash function (Bloom, "Space/time trade-offs in hash coding with allowable errors",
 * 1970). It can mistake a new id for a stored one, which only costs a lookup, but it never misses a stored id. A bit
 * cannot be cleared for a single id, so there are two generations, and the older one is cleared and reused once all its
 * rows are deleted.
 */
import { ID_PREFIX_LENGTH } from './name-hasher';
import { hashCharacters } from './name-index';

class Generation {
  private readonly bytes: Uint8Array;
  /** The highest row that this generation covers, or 0 if it is empty. */
  maxRow = 0;

  constructor(bytes: number) {
    this.bytes = new Uint8Array(bytes);
  }

  add(bit: number, row: number): void {
    this.bytes[bit >>> 3] |= 1 << (bit & 7);
    this.maxRow = Math.max(this.maxRow, row);
  }

  clear(): void {
    if (this.maxRow > 0) this.bytes.fill(0);
    this.maxRow = 0;
  }

  has(bit: number): boolean {
    return (this.bytes[bit >>> 3] & (1 << (bit & 7))) !== 0;
  }
}

export class IdFilter {
  private older: Generation;
  private current: Generation;

  /** @param bytes the size of each generation */
  constructor(private readonly bytes: number) {
    this.older = new Generation(bytes);
    this.current = new Generation(bytes);
  }

  /** @param row the row that stores the name, from 1 */
  add(hashedName: string, row: number): void {
    this.current.add(this.getBit(hashedName), row);
  }

  /** Returns false only if no stored name starts with this prefix. */
  mayContain(idPrefix: string): boolean {
    const bit = this.getBit(idPrefix);
    return this.current.has(bit) || this.older.has(bit);
  }

  /** Starts a new generation if all rows of the older one are below `firstRow`. */
  dropBefore(firstRow: number): void {
    if (this.current.maxRow === 0 || this.older.maxRow >= firstRow) return;
    this.older.clear();
    [this.older, this.current] = [this.current, this.older];
  }

  private getBit(hashedName: string): number {
    return hashCharacters(hashedName, 0, ID_PREFIX_LENGTH) % (8 * this.bytes);
  }
}
