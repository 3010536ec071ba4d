/** Generates the forms in which people save signals, for both `check-source` and the example that sends a sample. */
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';

const layouts = fc.constantFrom<(signals: object[]) => string>(
  (signals) => signals.map((signal) => JSON.stringify(signal)).join('\n'),
  (signals) => signals.map((signal) => `  ${JSON.stringify(signal)} \n\n`).join(''),
  (signals) => signals.map((signal) => JSON.stringify(signal, null, 2)).join('\n'),
  (signals) => signals.map((signal) => JSON.stringify(signal, null, 2)).join(''),
  (signals) => signals.map((signal) => JSON.stringify(signal)).join('\uFEFF'),
  (signals) => signals.map((signal) => JSON.stringify([signal])).join(''),
  (signals) => JSON.stringify(signals),
  (signals) => JSON.stringify(signals, null, '\t'),
);

type Encoder = (text: string) => Buffer;

const encodeUtf16: Encoder = (text) => Buffer.from(`\uFEFF${text}`, 'utf16le');
const encoders = fc.constantFrom<Encoder[]>(
  (text) => Buffer.from(text),
  encodeUtf16,
  (text) => encodeUtf16(text).swap16(),
);

/** Generates the contents of two files, which together have the signals in any order. */
export function savedSample(signals: object[]): fc.Arbitrary<Buffer[]> {
  const writers = fc
    .tuple(layouts, fc.constantFrom('', '\uFEFF', '\n'), fc.constantFrom('\n', '\r\n', '\r'), encoders, fc.boolean())
    .map(([format, prefix, newline, encode, isCompressed]) => (part: object[]): Buffer => {
      const bytes = encode((prefix + format(part)).replaceAll('\n', newline));
      return isCompressed ? gzipSync(bytes) : bytes;
    });
  return fc
    .tuple(fc.shuffledSubarray(signals, { minLength: signals.length }), writers, writers)
    .map(([[first, ...others], writeFirst, writeOthers]) => [writeFirst([first]), writeOthers(others)]);
}
