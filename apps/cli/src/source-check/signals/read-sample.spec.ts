import { InvalidValueError } from '@secagg/host';
import fc from 'fast-check';
import { parseSample } from './read-sample';

const SIGNALS = [1, 2, 3].map((hour) => ({
  schema_version: 1,
  aggregation_round: hour,
  cluster_hash: 'a'.repeat(16),
  participant_count: 1,
  timestamp: `2026-01-01T0${hour}:00:00Z`,
  reward_signals: { 'é:t': { success_rate: 1, avg_latency: 1, total_samples: hour } },
}));
const LINES = SIGNALS.map((signal) => JSON.stringify(signal));
const parse = (text: string) => parseSample(Buffer.from(text));

it('reads the same signals however the file was saved', () => {
  const layouts = fc.constantFrom<(signals: object[]) => string>(
    (signals) => signals.map((signal) => JSON.stringify(signal)).join('\n'),
    (signals) => signals.map((signal) => `  ${JSON.stringify(signal)} \n\n`).join(''),
    (signals) => signals.map((signal) => JSON.stringify(signal, null, 2)).join('\n'),
    (signals) => JSON.stringify(signals),
    (signals) => JSON.stringify(signals, null, '\t'),
  );
  const order = fc.shuffledSubarray(SIGNALS, { minLength: SIGNALS.length });
  const [prefixes, newlines] = [fc.constantFrom('', '\uFEFF', '\n'), fc.constantFrom('\n', '\r\n', '\r')];
  const property = fc.property(layouts, order, prefixes, newlines, (format, signals, prefix, newline) => {
    expect(parse((prefix + format(signals)).replaceAll('\n', newline)).map(({ signal }) => signal)).toEqual(SIGNALS);
  });
  fc.assert(property);
});

it("reads Python's NaN", () => {
  expect(parse(LINES[0].replace('"total', '"quality_score":NaN,"total'))[0].signal).toEqual(SIGNALS[0]);
});

it('retains an invalid signal with its line and its requests', () => {
  const sample = parse([LINES[0], '', LINES[2].replace('Z', '')].join('\n'));
  expect(sample).toContainEqual(expect.objectContaining({ position: 'line 3', requests: 3, signal: undefined }));
});

it.each([
  [' \n', 'has no signals'],
  ['[]', 'has no signals'],
  [`${LINES[0]}\n${LINES[1].slice(0, 20)}`, 'cannot be read as JSON, line 2'],
  [LINES[0].replace('Z', ''), 'line 1: signal timestamp: has no time zone'],
  ['1\n'.repeat(50_001), 'limit: 50000'],
])('names the cause of error %#', (text, message) => expect(() => parse(text)).toThrow(message));

it('fails only with a message for the user', () => {
  const property = fc.property(fc.oneof(fc.string(), fc.json()), (text) => {
    expect(() => parse(text)).toThrow(InvalidValueError);
  });
  fc.assert(property);
});
