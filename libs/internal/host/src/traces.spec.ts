import { until } from '@secagg/test-support/wait';
import { startTraces } from './traces';

/** The results that the mock collector will return. */
const answers: ({ code: 0 } | { code: 1; error: Error })[] = [];
jest.mock('@opentelemetry/exporter-trace-otlp-proto', () => ({
  OTLPTraceExporter: class {
    export(_spans: unknown, done: (result: unknown) => void): void {
      done(answers.shift());
    }
    async shutdown(): Promise<void> {}
  },
}));

const before = process.env.OTEL_BSP_SCHEDULE_DELAY;
afterEach(() => {
  if (before === undefined) delete process.env.OTEL_BSP_SCHEDULE_DELAY;
  else process.env.OTEL_BSP_SCHEDULE_DELAY = before;
});

it('logs once when the collector fails and once when it recovers', async () => {
  process.env.OTEL_BSP_SCHEDULE_DELAY = '1';
  const lines: unknown[] = [];
  const log = { info: (text: string) => lines.push(text), warn: (fields: object) => lines.push(fields) };
  const environment = { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://localhost' };
  const traces = await startTraces('coordinator', 'c', log as never, environment);
  const away = { code: 1, error: new Error('connect ECONNREFUSED') } as const;
  for (const answer of [{ code: 0 } as const, away, away, { code: 0 } as const, { code: 0 } as const]) {
    answers.push(answer);
    traces.round('x/1', 'published', 0, 1);
    await until(() => answers.length === 0);
  }
  await traces.stop();
  expect(lines).toEqual([{ detail: 'connect ECONNREFUSED' }, 'the collector is accepting traces again']);
});
