/** Decodes keys and tokens in text form, as editors and shells save them. */
import { SecaggError, unlessRefused } from './problems';
import { createTextDecoder } from './text-encoding';

function rejectEncoding(problem: string): never {
  throw new SecaggError('malformed', problem);
}

/**
 * Returns the content of a key or token file, without its byte order mark and any surrounding white space.
 * @throws SecaggError `malformed` for another encoding, with a message that continues the file's name
 */
export function decodeKeyText(content: Uint8Array): string {
  try {
    return createTextDecoder(content, rejectEncoding)(content, true).trim();
  } catch (error) {
    // A service must still start if its stored key has a non-breaking space in Windows-1252 next to it.
    const text = new TextDecoder('windows-1252').decode(content);
    if (/^[\s\x21-\x7e]*$/.test(text)) return text.trim();
    throw error;
  }
}

/** Decodes a 32-byte key from hexadecimal digits in either case. Returns undefined for any other content. */
export function decodeHexKey(content: Uint8Array | string): Uint8Array | undefined {
  const text = typeof content === 'string' ? content.trim() : unlessRefused(() => decodeKeyText(content));
  if (text === undefined || !/^[0-9a-f]{64}$/i.test(text)) return undefined;
  return Uint8Array.from({ length: 32 }, (_, i) => parseInt(text.slice(2 * i, 2 * i + 2), 16));
}
