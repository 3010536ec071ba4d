const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const NEWLINE = 0x0a;
const WORDS = ['NaN', 'Infinity', '-Infinity'].map((word) => Buffer.from(word));
const FIRST_BYTES: ReadonlySet<number> = new Set(WORDS.map((word) => word[0]));

/** Puts quotes around `NaN`, `Infinity` and `-Infinity`, which Python emits although they are not valid JSON. */
export class BareNumbers {
  private inString = false;
  /** Whether the previous byte started an escape sequence. */
  private escaped = false;
  /** Trailing bytes that may be the start of a word that continues in the next chunk. */
  private held: Buffer = Buffer.alloc(0);

  write(chunk: Uint8Array): Buffer {
    const bytes =
      this.held.length > 0
        ? Buffer.concat([this.held, chunk])
        : Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
    this.held = Buffer.alloc(0);
    const pieces: Buffer[] = [];
    let copied = 0;
    let at = 0;
    while (at < bytes.length) {
      if (this.inString) {
        at = this.pastString(bytes, at);
        continue;
      }
      const byte = bytes[at];
      if (byte === QUOTE) this.inString = true;
      if (!FIRST_BYTES.has(byte)) {
        at += 1;
        continue;
      }
      const word = WORDS.find((candidate) => bytes.subarray(at, at + candidate.length).equals(candidate));
      if (word) {
        pieces.push(bytes.subarray(copied, at), Buffer.from(`"${word.toString()}"`));
        at += word.length;
        copied = at;
      } else if (WORDS.some((candidate) => isBeginning(bytes.subarray(at), candidate))) {
        this.held = Buffer.from(bytes.subarray(at));
        return Buffer.concat([...pieces, bytes.subarray(copied, at)]);
      } else at += 1;
    }
    return copied === 0 ? bytes : Buffer.concat([...pieces, bytes.subarray(copied)]);
  }

  end(): Buffer {
    return this.held;
  }

  /** @returns the position after the closing quote, or after a line break, which a JSON string cannot contain */
  private pastString(bytes: Buffer, from: number): number {
    for (let at = from; at < bytes.length; at++) {
      const byte = bytes[at];
      if (this.escaped) this.escaped = false;
      else if (byte === BACKSLASH) this.escaped = true;
      else if (byte === QUOTE || byte === NEWLINE) {
        this.inString = false;
        return at + 1;
      }
    }
    return bytes.length;
  }
}

const isBeginning = (tail: Buffer, word: Buffer): boolean =>
  tail.length < word.length && word.subarray(0, tail.length).equals(tail);
