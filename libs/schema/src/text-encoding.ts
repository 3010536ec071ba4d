/** Converts the bytes of a file that a user has saved to text. Every reader of such files uses this one rule. */

/** Decodes the next part of a file. Set `isLast` for its final part, which may be empty. */
export type ChunkDecoder = (chunk: Uint8Array, isLast: boolean) => string;

function readByteOrderMark([first, second]: Uint8Array): string | undefined {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : undefined;
}

function countLineBreaks(text: string): number {
  let count = 0;
  for (let index = text.indexOf('\n'); index >= 0; index = text.indexOf('\n', index + 1)) count += 1;
  return count;
}

/**
 * Creates the decoder for one file. It honours and removes a byte order mark, and otherwise requires UTF-8.
 * @param start the first two or more bytes of the file, which you must also pass to the decoder
 * @param reject throws an error with a message that continues the file's name, and never includes its content
 * @param options set `fatal` to false to replace invalid bytes with U+FFFD
 */
export function createTextDecoder(
  start: Uint8Array,
  reject: (problem: string) => never,
  { fatal = true } = {},
): ChunkDecoder {
  const encoding = readByteOrderMark(start) ?? 'utf-8';
  const decoder = new TextDecoder(encoding, { fatal });
  let line = 1;
  const rejectAfter = (valid: string, cause: string): never =>
    reject(`is not saved as UTF-8 (${cause} at line ${line + countLineBreaks(valid)}); save it as UTF-8 text`);

  return (chunk, isLast) => {
    let text: string;
    try {
      text = decoder.decode(chunk, { stream: !isLast });
    } catch {
      // The chunk can start in the middle of a character. If it has no later error, then that character is invalid.
      const lenient = new TextDecoder(encoding).decode(chunk).replace(/^\uFFFD+/, '');
      return rejectAfter(lenient.slice(0, lenient.indexOf('\uFFFD') + 1), 'invalid byte');
    }
    // UTF-16 without a byte order mark can be valid UTF-8, with a zero byte next to each ASCII character.
    if (text.includes('\0')) rejectAfter(text.slice(0, text.indexOf('\0')), 'zero byte');
    line += countLineBreaks(text);
    return text;
  };
}
