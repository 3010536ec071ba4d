/** The commands that read a user's file. */
import { formatLog, generateCalls, type LogShape, SAMPLE_LOG } from '@secagg/sandbox/generated-log';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { createPayload, MOCK_KEY, startMockGateway } from '@secagg/test-support/mock-gateway';
import { command } from './cases';
import { createName, createSignal, toLines } from './inputs';
import { type Case, type Fixture, list, type Scenario } from './scenario';

const writeLog = ({ fleet, draw }: Fixture, shape: Partial<LogShape>): string[] => [
  fleet.write('log.csv', [...formatLog(generateCalls({ ...SAMPLE_LOG, seed: draw.word(), ...shape }))].join('')),
];

const writeLines = ({ fleet }: Fixture, rows: readonly object[]): string => fleet.write('rows.jsonl', toLines(rows));

function writeSignals(fixture: Fixture, count: number, models: readonly string[]): string[] {
  const signals = list(count, (i) => createSignal(fixture, models, Date.now() - (count - i) * MINUTE_MS));
  return ['--signals', writeLines(fixture, signals)];
}

/** `preview` simulates six routers with the same log. */
const previewed = (calls: number) => ({ requests: { total: 6 * calls } });

const COMPARISON = '--default usual --candidates better --judge judge --max-usd 5'.split(' ');

const compareWith = (url: string): Case =>
  command(
    'compare',
    'linear',
    { recommendation: 'better' },
    {
      environment: { SECAGG_GATEWAY_KEY: MOCK_KEY },
      args: (f) => {
        const file = writeLines(
          f,
          list(f.size / 2, (i) => createPayload(i)),
        );
        return [file, '--gateway', url, '--out', createName(f.draw), ...COMPARISON];
      },
    },
  );

const compare: Case = {
  ...compareWith(''),
  measure: async (fixture) => {
    const gateway = await startMockGateway();
    return compareWith(gateway.url)
      .measure(fixture)
      .finally(() => gateway.close());
  },
};

const rows: Scenario = {
  name: 'file',
  unit: 'rows in a file',
  usualSize: 5000,
  sharesFleet: true,
  cases: [
    command('preview', 'linear', (f) => previewed(f.size), { args: (f) => writeLog(f, { calls: f.size }) }),
    command('check-source', 'linear', (f) => ({ agrees: true, sample: { signals: f.size / 10 } }), {
      args: (f) => writeSignals(f, f.size / 10, ['small', 'large']),
    }),
    compare,
  ],
};

const names: Scenario = {
  name: 'names',
  unit: 'models in a file or a catalogue',
  usualSize: 10,
  sharesFleet: true,
  cases: [
    command('preview', 'linear', previewed(SAMPLE_LOG.calls), {
      args: (f) => writeLog(f, { models: Object.fromEntries(list(f.size, () => [createName(f.draw), 1 / f.size])) }),
    }),
    command(
      'check-source',
      'linear',
      { agrees: true },
      {
        args: (f) =>
          writeSignals(
            f,
            10,
            list(f.size, () => createName(f.draw)),
          ),
      },
    ),
    command(
      'fleet init',
      'linear',
      { version: 1 },
      {
        args: ({ draw, size }) => [
          'acme',
          '--dir',
          createName(draw),
          '--owners',
          'several',
          '--nodes',
          list(30, (i) => `node-${i}`).join(),
          '--coordinator',
          'https://secagg.example',
          '--models',
          list(size, () => createName(draw)).join(),
        ],
      },
    ),
  ],
};

export const fileScenarios: Scenario[] = [rows, names];
