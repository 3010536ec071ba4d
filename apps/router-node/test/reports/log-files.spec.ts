/** Reads gateways' log files with the shipped node's thread. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { CallLog, type LogAccount, type LoggedCall } from '@secagg/call-logs';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { useTestFolder } from '../support/test-directory';

const directory = useTestFolder();

async function readLog(
  content: string | Uint8Array,
  listedTasks?: string[],
): Promise<{ calls: LoggedCall[]; account: LogAccount }> {
  const path = join(directory(), 'log');
  writeFileSync(path, content);
  const calls: LoggedCall[] = [];
  const log = new CallLog(path, { listedTasks, findNodeProgram: () => findShippedProgram('router-node') });
  return { calls, account: await log.read((call) => calls.push(call)) };
}

describe("LiteLLM's log", () => {
  const lines = readFileSync(join(__dirname, '../support/real-litellm-payloads.jsonl'), 'utf8').trim().split('\n');
  const skipped = { health_check: 2, never_sent: 2, caller_failure: 2, cache_hit: 2, call_type: 1 };

  it.each<[string, string | Uint8Array]>([
    ['JSON Lines', lines.join('\n')],
    ['compressed JSON Lines', gzipSync(lines.join('\r\n'))],
    ['joined objects', lines.join('')],
    ['pages', `{"data":[${lines.slice(0, 9).join()}],"page":1}{"page":2,"data":[${lines.slice(9).join()}]}`],
    ['one array for each batch', `[${lines.slice(0, 9).join()}]\n[${lines.slice(9).join(',\n')}]\n`],
  ])('accounts for every row of %s', async (_, content) => {
    const { account } = await readLog(content);
    expect(account).toMatchObject({ format: 'litellm', rows: 25, counted: 16, skipped, rejected: [], untimed: 0 });
  });

  it('counts repeated rows once', async () => {
    const { account } = await readLog(Array(8).fill(lines.join('\n')).join('\n'));
    expect(account).toMatchObject({ rows: 200, counted: 16, skipped: { duplicate: 7 * 16 } });
  });

  it('rejects only the line that is cut off', async () => {
    const { account } = await readLog([...lines, lines[0].slice(0, 40)].join('\n'));
    expect(account).toMatchObject({ rows: 26, counted: 16, rejected: [{ rows: 1, first: 'line 26' }] });
  });

  const row = {
    id: 'a',
    call_type: 'acompletion',
    model_group: 'm',
    status: 'success',
    startTime: 18e8,
    endTime: 18e8,
  };

  it.each([
    [undefined, 'code_understanding'],
    [['chat'], 'general'],
  ])('detects a task only among %j', async (listedTasks, task) => {
    const messages = [{ role: 'user', content: 'Fix this Python function:\n```python\ndef f(x):\n  return x +\n```' }];
    expect((await readLog(JSON.stringify({ ...row, messages }), listedTasks)).calls).toMatchObject([
      { observation: { task } },
    ]);
  });

  it('skips a call whose model a ranking chose', async () => {
    const routed = { ...row, id: 'b', metadata: { spend_logs_metadata: { secagg_ranking_id: 'private' } } };
    expect((await readLog(JSON.stringify([row, routed]))).account).toMatchObject({
      counted: 1,
      skipped: { routed: 1 },
    });
  });
});

describe('OTLP JSON', () => {
  const toAttributes = (values: Record<string, string>): object[] =>
    Object.entries(values).map(([key, stringValue]) => ({ key, value: { stringValue } }));
  const createSpan = (id: number, change: object = {}): object => ({
    traceId: '0af7651916cd43dd8448eb211c80319c',
    spanId: `b7ad6b716920333${id}`,
    name: 'chat m',
    startTimeUnixNano: '1800000000250000000',
    endTimeUnixNano: '1800000001750000000',
    attributes: toAttributes({ 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'm', 'secagg.task': '"}]' }),
    ...change,
  });
  const createExport = (...spans: object[]): object => ({ resourceSpans: [{ scopeSpans: [{ spans }] }] });
  const exports = [
    createExport(createSpan(2, { parentSpanId: 'b7ad6b7169203331' }), createSpan(3, { attributes: [] })),
    { resourceMetrics: [] },
    createExport(createSpan(1)),
  ];
  const lines = exports.map((request) => JSON.stringify(request));

  it.each([
    ["the Collector's lines", lines.join('\n')],
    ['an indented array', JSON.stringify(exports, null, 2)],
    ['snake case', lines.join('').replace(/(?<=[a-z])[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)],
  ])('counts nested spans once in %s', async (_, content) => {
    const { calls, account } = await readLog(content);
    expect(calls).toEqual([
      {
        observation: { model: 'm', task: '"}]', success: true, latency_s: 1.5 },
        timeMs: 1_800_000_001_750,
        reportIds: [expect.stringContaining('3332@'), expect.stringContaining('3331@')],
      },
    ]);
    expect(account).toMatchObject({
      format: 'otlp',
      rows: 3,
      skipped: { duplicate: 1, no_model_call: 1 },
      notes: ['ignored exports of metrics: 1'],
    });
  });

  it.each([
    ['a cut-off export', lines[0].slice(0, 90), 'the rest of the export is cut off'],
    ['a long export that is broken', `{"resourceSpans":[{"a":x${' '.repeat(6e5)}}]}`, 'the rest of the export'],
    ['the end of an export', lines[0].slice(90), 'the text is not an export'],
  ])('rejects only %s', async (_, line, reason) => {
    const { account } = await readLog([line, ...lines, line].join('\n'));
    const rejected = [{ reason: expect.stringContaining(reason), rows: 2, first: 'line 1' }];
    expect(account).toMatchObject({ counted: 1, skipped: { duplicate: 1 }, rejected });
  });

  it('withholds the success rate if only failures are rejected', async () => {
    const createFailure = (id: number): object => createSpan(id, { endTimeUnixNano: '1', status: { code: 2 } });
    const { account } = await readLog(JSON.stringify(createExport(createSpan(1), createFailure(2), createFailure(3))));
    expect(account.unknownSuccess).toContain('"m" from 100.0% to 33.3%');
  });
});
