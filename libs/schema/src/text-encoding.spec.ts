import { codePoint } from '@secagg/test-support/code-point';
import * as fc from 'fast-check';
import { createTextDecoder } from './text-encoding';

function decode(bytes: Buffer, chunkSize: number = bytes.length): string {
  const decodeChunk = createTextDecoder(bytes, (problem) => {
    throw new Error(problem);
  });
  let text = '';
  for (let start = 0; start < bytes.length; start += chunkSize)
    text += decodeChunk(bytes.subarray(start, start + chunkSize), false);
  return text + decodeChunk(new Uint8Array(), true);
}

const texts = fc.string({ unit: codePoint }).filter((text) => !text.includes('\0') && !text.startsWith('\uFEFF'));
const chunkSizes = fc.integer({ min: 1, max: 9 });

it.each<[string, (text: string) => Buffer]>([
  ['UTF-8', (text) => Buffer.from(text)],
  ['UTF-8 with a byte order mark', (text) => Buffer.from(`\uFEFF${text}`)],
  ['UTF-16 with a byte order mark', (text) => Buffer.from(`\uFEFF${text}`, 'utf16le')],
  ['big-endian UTF-16 with a byte order mark', (text) => Buffer.from(`\uFEFF${text}`, 'utf16le').swap16()],
])('decodes %s in chunks of any size', (_, encode) =>
  fc.assert(fc.property(texts, chunkSizes, (text, size) => decode(encode(text), size) === text)),
);

it.each([
  ['Windows-1252', Buffer.from('a\nsecrét\n', 'latin1'), 'invalid byte at line 2'],
  ['a truncated character', Buffer.from('é\n\né').subarray(0, -1), 'invalid byte at line 3'],
  ['UTF-16 without a byte order mark', Buffer.from('secret', 'utf16le'), 'zero byte at line 1'],
  ['big-endian UTF-16 without a byte order mark', Buffer.from('secret', 'utf16le').swap16(), 'zero byte at line 1'],
  ['UTF-16 after UTF-8', Buffer.concat([Buffer.from('a\n'), Buffer.from('b', 'utf16le')]), 'zero byte at line 2'],
  ['UTF-32', Buffer.from('fffe000061000000', 'hex'), 'zero byte at line 1'],
])('rejects %s, and reports only the line', (_, bytes, cause) => {
  for (const size of [1, 3, bytes.length])
    expect(() => decode(bytes, size)).toThrow(new Error(`is not saved as UTF-8 (${cause}); save it as UTF-8 text`));
});
