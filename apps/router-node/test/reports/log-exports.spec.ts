/** Reads the exports of other products with the shipped node's thread. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CallLog, type LogAccount, type LoggedCall, parseColumnMap } from '@secagg/call-logs';
import { findShippedProgram } from '@secagg/fixtures/programs';
import {
  type ExportWriter,
  type WeekCall,
  writeCsv,
  writeJsonLines,
  writeOtlp,
  WRITERS,
} from '../support/exported-week';
import { useTestFolder } from '../support/test-directory';

const directory = useTestFolder();

async function readLog(
  content: string | Uint8Array,
  columns?: string,
): Promise<{ calls: LoggedCall[]; account: LogAccount }> {
  const path = join(directory(), 'log');
  writeFileSync(path, content);
  const calls: LoggedCall[] = [];
  const findNodeProgram = (): string => findShippedProgram('router-node');
  const log = new CallLog(path, { columns: columns ? parseColumnMap(columns) : undefined, findNodeProgram });
  return { calls, account: await log.read((call) => calls.push(call)) };
}

const HOUR_MS = 3_600_000;
const STATUSES = [200, 200, 500, 200, 400, 200, 200, 429, 200, 499, 200] as const;
/** One call in each hour. The cycles of models, statuses and cache hits have no common divisor. */
const WEEK = Array.from({ length: 7 * 24 }, (_, index): WeekCall => {
  const status = STATUSES[index % STATUSES.length];
  const [input, output] = status === 200 ? [100 + ((index * 379) % 2000), 1 + ((index * 97) % 500)] : [0, 0];
  return {
    index,
    model: ['gpt-4o', 'claude-sonnet-4-5', 'mistral-large'][index % 3],
    status,
    isCached: status === 200 && index % 7 === 0,
    startMs: Date.UTC(2026, 0, 5) + index * HOUR_MS + index,
    latencyMs: 50 + ((index * 613) % 9000),
    input,
    output,
    costUsd: (2 * input + 10 * output) / 1e6,
  };
});

/** The values of a call that enter a round. Rounding removes the error of converting a unit. */
const describeCall = ({ observation, timeMs = NaN }: LoggedCall) => ({
  hour: Math.floor(timeMs / HOUR_MS),
  model: observation.model,
  success: observation.success,
  latencyS: observation.latency_s?.toFixed(3),
  ...(observation.success && {
    tokens: observation.tokens,
    outputTokens: observation.output_tokens,
    costUsd: observation.cost_usd?.toFixed(9),
  }),
});

/** Applies the manual's definition to the week: cache hits, the caller's errors and cancellations do not count. */
const listExpectedCalls = (lacks: ExportWriter['lacks'] = []) =>
  WEEK.filter(({ status, isCached }) => !isCached && status !== 400 && status !== 499).map((call) => ({
    hour: Math.floor(call.startMs / HOUR_MS),
    model: call.model,
    success: call.status === 200,
    latencyS: call.status !== 200 && lacks.includes('failureLatencyS') ? undefined : (call.latencyMs / 1000).toFixed(3),
    ...(call.status === 200 && {
      tokens: call.input + call.output,
      outputTokens: call.output,
      costUsd: lacks.includes('costUsd') ? undefined : call.costUsd.toFixed(9),
    }),
  }));

describe('one week of calls', () => {
  const toCamelCase = (row: object): object =>
    Object.fromEntries(
      Object.entries(row).map(([key, value]) => [
        key.replace(/_(.)/g, (_, first: string) => first.toUpperCase()),
        value,
      ]),
    );
  const files = Object.entries<ExportWriter>(WRITERS).flatMap(([format, { toRow, lacks }]) => {
    const rows = WEEK.flatMap((call) => toRow(call) ?? []);
    const contents = {
      'JSON Lines': writeJsonLines(rows),
      ...(format !== 'litellm' && { CSV: writeCsv(rows) }),
      ...(format === 'langfuse' && { 'CSV in camel case': writeCsv(rows.map(toCamelCase)) }),
      ...(format === 'cloudflare' && { 'a page': JSON.stringify({ success: true, result: rows }) }),
    };
    return Object.entries(contents).map(([form, content]) => ({ format, form, content, lacks }));
  });

  it.each([...files, { format: 'otlp', form: 'JSON', content: writeOtlp(WEEK), lacks: [] }])(
    'has the same values in $format as $form',
    async ({ format, content, lacks }) => {
      const { calls, account } = await readLog(content);
      expect(account).toMatchObject({ format, rejected: [], unknownSuccess: undefined });
      expect(calls.map(describeCall).sort((a, b) => a.hour - b.hour)).toEqual(listExpectedCalls(lacks));
    },
  );
});

describe("Langfuse's observations", () => {
  const row = { ...WRITERS.langfuse.toRow(WEEK[1]), name: 'code' };

  it('count once if files repeat them, or a tracer nests them', async () => {
    const child = { ...row, id: 'abcdef0123456789', parent_observation_id: row.id };
    const { account } = await readLog(writeJsonLines([row, child, row]));
    expect(account).toMatchObject({ counted: 1, skipped: { duplicate: 2 } });
  });

  it('are rejected with their line if they have no end', async () => {
    const { account } = await readLog(writeJsonLines([row, { ...row, end_time: null }]));
    expect(account.rejected).toMatchObject([{ rows: 1, first: 'line 2' }]);
  });

  it('have the task that --columns selects', async () => {
    expect((await readLog(JSON.stringify(row), 'task=name')).calls[0].observation.task).toBe('code');
  });

  it('have a note if --columns selects a missing column', async () =>
    expect((await readLog(JSON.stringify(row), 'task=use')).account.notes).toContain('found no column use for task'));
});

it.each(['langfuse', 'litellm_spend'] as const)('reads an added column task in %s', async (format) => {
  const { calls } = await readLog(writeCsv([{ ...WRITERS[format].toRow(WEEK[1]), task: 'code' }]));
  expect(calls[0].observation.task).toBe('code');
});

// Phoenix 23.7.0 returned this page from `/v1/projects/default/spans`, for calls that OpenInference 0.1.82 traced. Each
// task names what the mock provider or the caller did. Stack traces were removed.
it('counts the spans of a real Phoenix like those of their instrumentation', async () => {
  const { calls, account } = await readLog(readFileSync(join(__dirname, '../support/real-phoenix-spans.json.gz')));
  const outcomes = calls.map(({ observation: { model, task, success } }) => `${model} ${task} ${success}`);
  expect(outcomes.sort()).toEqual([
    'gpt-4o 429 false',
    'gpt-4o 500 false',
    'gpt-4o answer true',
    'gpt-4o broken_stream false',
    'gpt-4o empty false',
    'gpt-4o nested true',
    'gpt-4o stream true',
  ]);
  expect(account.skipped).toEqual({ caller_failure: 1, client_gone: 1, duplicate: 1, no_model_call: 1 });
});
