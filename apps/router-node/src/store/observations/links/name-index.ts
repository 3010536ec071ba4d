/**
 * An in-memory index from hashed names to the rows that may contain them, at eight bytes per name.
 *
 * Entries are only appended, and each links to the previous entry of its bucket, like the hash chains of DEFLATE
 * (RFC 1951, section 4). A search therefore finds the latest row first, and expiry frees whole blocks without
 * rehashing. An entry has only a short fingerprint and can outlive its row, so the caller must check every candidate.
 */
const BLOCK_ENTRIES = 4096;
const MAX_ROW_OFFSET = 2 ** 15 - 1;
const HASHED_CHARACTERS = 7;

class Block {
  readonly fingerprints = new Uint16Array(BLOCK_ENTRIES);
  /** Relative to `baseRow`. An offset can be negative, because SQLite reuses row ids after a rollback. */
  readonly rowOffsets = new Int16Array(BLOCK_ENTRIES);
  /** The distance to the previous entry of the same bucket, or 0 if there is none. */
  readonly distances = new Uint32Array(BLOCK_ENTRIES);
  length = 0;
  maxRow = 0;

  constructor(readonly baseRow: number) {}

  canAdd(row: number): boolean {
    return this.length < BLOCK_ENTRIES && Math.abs(row - this.baseRow) <= MAX_ROW_OFFSET;
  }
}

/** Applies FNV-1a to a part of a name. Names are keyed hashes already, so a caller cannot provoke collisions. */
export function hashCharacters(name: string, start: number, end: number): number {
  let hash = 0x811c9dc5;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  return hash >>> 1;
}

const hashPart = (name: string, end: number): number => hashCharacters(name, end - HASHED_CHARACTERS, end);

const getFingerprint = (name: string): number => hashPart(name, name.length - HASHED_CHARACTERS) & 0xffff;

export class NameIndex {
  /** The position of each bucket's latest entry. A busy node exceeds 2^32 positions within weeks. */
  private readonly heads: Float64Array;
  private readonly blocks: Block[] = [];
  /** The position of the first block's first entry. Position 0 means an empty bucket. */
  private start = 1;

  constructor(buckets: number) {
    this.heads = new Float64Array(buckets);
  }

  add(name: string, row: number): void {
    if (!this.blocks.at(-1)?.canAdd(row)) this.blocks.push(new Block(row));
    const last = this.blocks.length - 1;
    const block = this.blocks[last];
    const slot = block.length++;
    const position = this.start + last * BLOCK_ENTRIES + slot;
    const bucket = this.getBucket(name);
    block.fingerprints[slot] = getFingerprint(name);
    block.rowOffsets[slot] = row - block.baseRow;
    block.distances[slot] = this.heads[bucket] < this.start ? 0 : position - this.heads[bucket];
    block.maxRow = Math.max(block.maxRow, row);
    this.heads[bucket] = position;
  }

  /** Returns the latest candidate row for which `isMatch` is true. */
  find(name: string, isMatch: (row: number) => boolean): number | undefined {
    const fingerprint = getFingerprint(name);
    for (let offset = this.heads[this.getBucket(name)] - this.start; offset >= 0;) {
      const block = this.blocks[Math.floor(offset / BLOCK_ENTRIES)];
      const slot = offset & (BLOCK_ENTRIES - 1);
      if (block.fingerprints[slot] === fingerprint) {
        const row = block.baseRow + block.rowOffsets[slot];
        if (isMatch(row)) return row;
      }
      if (block.distances[slot] === 0) break;
      offset -= block.distances[slot];
    }
    return undefined;
  }

  /** Frees the oldest blocks if all their rows are below `firstRow`. */
  dropBefore(firstRow: number): void {
    while (this.blocks.length > 0 && this.blocks[0].maxRow < firstRow) {
      this.blocks.shift();
      this.start += BLOCK_ENTRIES;
    }
  }

  private getBucket(name: string): number {
    return hashPart(name, name.length) % this.heads.length;
  }
}
