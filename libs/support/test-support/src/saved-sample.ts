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

const encodings = fc.constantFrom<(text: string) => Buffer>(
  (text) => Buffer.from(text),
  (text) => Buffer.from(text, 'utf16le'),
  (text) => Buffer.from(text, 'utf16le').swap16(),
);

const writers = fc
  .tuple(layouts, fc.constantFrom('', '\uFEFF', '\n'), fc.constantFrom('\n', '\r\n', '\r'), encodings, fc.boolean())
  .map(([format, prefix, newline, encode, isCompressed]) => (signals: object[]): Buffer => {
    const bytes = encode((prefix + format(signals)).replaceAll('\n', newline));
    return isCompressed ? gzipSync(bytes) : bytes;
  });

/** Generates the contents of two files, which together have the signals in any order. */
export const savedSample = (signals: object[]): fc.Arbitrary<Buffer[]> =>
  fc
    .tuple(fc.shuffledSubarray(signals, { minLength: signals.length }), writers, writers)
    .map(([[first, ...others], writeFirst, writeOthers]) => [writeFirst([first]), writeOthers(others)]);
