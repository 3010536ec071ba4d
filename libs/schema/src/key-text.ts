/** Decodes keys and tokens in text form, as editors and shells save them. Never pass a raw or sealed key. */

/** Windows PowerShell 5 redirects output to UTF-16 files, which start with a byte order mark. */
function detectEncoding([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8';
}

/** Returns the content of a key or token file, without its byte order mark and any surrounding white space. */
export function decodeKeyText(content: Uint8Array | string): string {
  if (typeof content === 'string') return content.trim();
  try {
    return new TextDecoder(detectEncoding(content), { fatal: true }).decode(content).trim();
  } catch {
    // A file in a legacy encoding can have a non-breaking space next to the key.
    return new TextDecoder('latin1').decode(content).trim();
  }
}

/** Decodes a 32-byte key from hexadecimal digits in either case. Returns undefined for any other content. */
export function decodeHexKey(content: Uint8Array | string): Uint8Array | undefined {
  const text = decodeKeyText(content);
  if (!/^[0-9a-f]{64}$/i.test(text)) return undefined;
  return Uint8Array.from({ length: 32 }, (_, i) => parseInt(text.slice(2 * i, 2 * i + 2), 16));
}
