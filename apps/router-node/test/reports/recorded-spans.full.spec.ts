/** Replays the recorded spans of real libraries to a real node, and checks the tables in tools/studies/sources.md. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { SCOPE_ATTRIBUTE } from '@secagg/gateway-formats/otlp/conventions';
import { findSpanRules } from '@secagg/gateway-formats/otlp/instrumentations';
import { countOutputTokens } from '@secagg/schema/internal/signal/token-counts';
import { RECORDED_CALLS, type RecordedCall, TIMEOUT_MS } from '@secagg/testbed/recordings/calls';
import { type ExportRequest } from '@secagg/mock-services/otlp';
import { ENCODINGS } from '@secagg/testbed/recordings/field-orders';
import { listExports, readPinnedVersions, readRecording } from '@secagg/testbed/recordings/recording';
import { countSpans } from '../../src/worker/ingest/count-spans';
import { useTestNode } from '../support/use-test-node';
import { readWaitingObservations } from '../support/waiting-outcomes';

type TableRow = Readonly<Record<string, string>>;

const RECORDINGS = join(__dirname, '../../../../tools/testing/testbed/src/recordings');
const NOT_APPLICABLE = '–';

/** The errors that the node cannot classify, because these sources omit the status. */
const UNKNOWN_ERROR_TYPES: Readonly<Record<string, string>> = {
  Mastra: 'unknown',
  Agno: 'agno.exceptions.ModelProviderError',
};

const page = readFileSync(join(__dirname, '../../../../tools/studies/sources.md'), 'utf8');
const node = useTestNode();

function readTables(heading: string): TableRow[][] {
  const section = page.split(/^## /m).find((part) => part.startsWith(`${heading}\n`)) ?? '';
  const tables = section.split('\n\n').filter((block) => block.startsWith('|'));
  return tables.map((table) => {
    const [titles, , ...rows] = table.split('\n').map((line) => line.slice(2, -2).split(' | '));
    return rows.map((cells) => Object.fromEntries(cells.map((cell, i) => [titles[i], cell])));
  });
}

const toDirectoryName = (title: string): string => title.toLowerCase().replace(/\W+/g, '-');
const removeBold = (cell: string): string => cell.replaceAll('*', '');

const recordedSources = readTables('Tested versions')[0].filter((row) => row.Evidence === 'recorded');
const outcomeTables = readTables('What the recordings show');
const outcomeRows = outcomeTables.flat();

/** Uses the node's store without its service, which is much faster. */
async function countInStore(requests: readonly ExportRequest[], [contentType, , encode]: (typeof ENCODINGS)[number]) {
  const format = contentType === 'application/json' ? 'json' : 'protobuf';
  const count = await countSpans({
    exports: requests.map((request) => ({ format, body: Buffer.from(encode(request)) })),
  });
  return { ...count, calls: count.calls.map((call) => JSON.stringify(call)).sort() };
}

describe('the list of sources', () => {
  it('marks exactly the sources that have a recording', () => {
    const entries = readdirSync(RECORDINGS, { withFileTypes: true });
    const directories = entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
    expect(recordedSources.map((row) => toDirectoryName(row.Source)).sort()).toEqual(directories.sort());
  });
});

describe('the tables of outcomes', () => {
  it('have a column for each recorded source', () => {
    const titles = outcomeTables.flatMap(([row]) => Object.keys(row).slice(2));
    expect(titles).toEqual(recordedSources.map((row) => row.Source));
  });

  it('state the definition of every call', () => {
    const definitions = new Set(RECORDED_CALLS.map(({ row, definition }) => `${row}: ${definition}`));
    expect(new Set(outcomeRows.map((row) => `${row.Call}: ${row.Definition}`))).toEqual(definitions);
  });
});

describe.each(recordedSources)('the recording of $Source', ({ Source: title, Libraries: libraries }) => {
  const directory = join(RECORDINGS, toDirectoryName(title));
  const recording = readRecording(directory);
  const findCell = (call: RecordedCall): string =>
    outcomeRows.find((row) => row.Call === call.row && title in row)?.[title] ?? NOT_APPLICABLE;
  const calls = RECORDED_CALLS.filter((call) => findCell(call) !== NOT_APPLICABLE);

  it('has the versions that its script pins and the page lists', () => {
    const listed = [...libraries.matchAll(/`(.+?)` ([\w.]+)/g)].map(([, name, version]) => [name, version] as const);
    expect(listed).not.toEqual([]);
    expect(recording.versions).toMatchObject(Object.fromEntries(listed));
    expect(recording.versions).toEqual(readPinnedVersions(directory));
  });

  it('has every call whose cell is not a dash', () => {
    expect(recording.calls.map(({ model }) => model)).toEqual(calls.map(({ model }) => model));
  });

  it('has a tracer that the node declares as tested', () => {
    const groups = recording.calls[0].exports.flatMap(({ resourceSpans }) =>
      resourceSpans.flatMap(({ scopeSpans }) => scopeSpans),
    );
    const rules = groups.flatMap(({ scope, spans }) =>
      spans.map(({ attributes = [] }) => {
        const texts = attributes.map(({ key, value }) => [key, value?.stringValue] as const);
        return findSpanRules(new Map([...texts, [SCOPE_ATTRIBUTE, scope?.name]]));
      }),
    );
    expect(rules).toContainEqual(expect.objectContaining({ isTested: true }));
  });

  it('has bold cells exactly where it differs from the definition', () => {
    const marked = calls.map((call) => {
      const outcome = removeBold(findCell(call));
      return outcome === call.definition ? outcome : `**${outcome}**`;
    });
    expect(calls.map(findCell)).toEqual(marked);
  });

  it('counts alike in every encoding and order of fields', async () => {
    const requests = listExports(recording);
    const [first, ...others] = ENCODINGS;
    const expected = await countInStore(requests, first);
    expect(expected.calls).not.toEqual([]);
    for (const encoding of others)
      expect([encoding, await countInStore(requests, encoding)]).toEqual([encoding, expected]);
  });

  it('counts as documented', async () => {
    const [[contentType, , encode]] = ENCODINGS;
    await node.start();
    for (const request of listExports(recording)) {
      const response = await node.call('POST', '/v1/traces', encode(request), { 'content-type': contentType });
      expect(response.status).toBe(200);
    }
    const { json: status } = await node.call('GET', '/v1/status');
    // Google ADK's application puts a prefix before each model.
    const observations = (await readWaitingObservations(node)).map((observation) => ({
      ...observation,
      model: observation.model.replace(/^gemini-/, ''),
    }));

    const describeOutcome = ({ model, fallback }: RecordedCall): string => {
      const own = observations.filter((observation) => [model, fallback].includes(observation.model));
      const outcomes = own.map(({ success }) => (success ? 'success' : 'failure'));
      return `${model}: ${outcomes.sort().join(', ') || 'skipped'}`;
    };
    const readCounted = (call: RecordedCall): string =>
      removeBold(findCell(call)).replace(/rejected(, )?/, '') || 'skipped';
    expect(calls.map(describeOutcome)).toEqual(calls.map((call) => `${call.model}: ${readCounted(call)}`));

    const models = calls.flatMap(({ model, fallback }) => [model, fallback]);
    expect(observations.filter(({ model }) => !models.includes(model))).toEqual([]);
    // Every mock reports 20 input tokens and 10 output tokens, including reasoning.
    const answers = observations.filter(({ model }) => model.startsWith('answer'));
    const counts = answers.map((answer) => ({ total: answer.tokens, output: countOutputTokens(answer) }));
    expect(counts).toEqual(answers.map(() => ({ total: 30, output: 10 })));
    const invalidRequests = calls.filter(({ model }) => model.startsWith('status-400'));
    const hasStatuses = invalidRequests.every((call) => findCell(call) === 'skipped');
    const spansWithStatus = invalidRequests.length * (title === 'smolagents, two tracers' ? 2 : 1);
    if (hasStatuses) expect(status).toHaveProperty('reports.skipped.caller_failure', spansWithStatus);
    const { length: rejected } = calls
      .filter((call) => findCell(call).includes('rejected'))
      // smolagents exports one span for all attempts.
      .flatMap(({ responses }) => (title === 'smolagents' ? responses.slice(-1) : responses))
      .filter((response) => typeof response !== 'string');
    expect(status).toHaveProperty('reports.rejected', rejected > 0 ? { 'invalid: model': rejected } : {});
    const untimed = observations.filter(({ latency_s: latency }) => latency === undefined);
    expect(untimed).toEqual(observations.filter(({ model }) => title === 'LlamaIndex' && model.endsWith('-stream')));
    const timeouts = observations.filter(({ model }) => model.startsWith('timeout') || model === 'stalled-stream');
    if (title !== 'LlamaIndex') expect(timeouts.filter(({ latency_s: s = 0 }) => s < TIMEOUT_MS / 2000)).toEqual([]);
    for (const unknown of ['finish_reasons', 'operations'])
      expect(status).toHaveProperty(`reports.unknown_${unknown}`, {});
    const unknownType = UNKNOWN_ERROR_TYPES[title];
    expect(status).toHaveProperty(
      'reports.unknown_error_types',
      unknownType ? { [unknownType]: expect.any(Number) } : {},
    );
  });
});
