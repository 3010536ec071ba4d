/** Tests real SDKs and instrumentations, which call a mock provider and export their spans to a real node. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type ScriptedResponse, startProvider } from '@secagg/mock-services/provider';
import { describeWithPreviousSdks, PREVIOUS_SDKS } from '@secagg/testbed/sources/previous-sdks';
import { ownSums } from '../support/own-sums';
import { useTestNode } from '../support/use-test-node';

const node = useTestNode();
const application = join(__dirname, '../support/sdk-application.mjs');

/** The application's variables. By default, it loads the workspace's libraries. */
type Variables = Readonly<Record<string, string>>;

const tokens = { input: 100, output: 20 };
const TEXT = { text: 'Hello there', tokens };
const TOOL_CALL = { name: 'weather', arguments: '{"city":"Oslo"}' };

/** The provider's response for each model. The errors use OpenAI's words, because the AI SDK records only those. */
const RESPONSES: Readonly<Record<string, ScriptedResponse>> = {
  text: TEXT,
  tagged: TEXT,
  stream: TEXT,
  'stream-error': { ...TEXT, fault: 'error_event' },
  'stream-abort': { ...TEXT, fault: 'stall' },
  empty: { text: '', tokens: { ...tokens, output: 0 } },
  'empty-with-tokens': { text: '', tokens: { ...tokens, output: 2 } },
  tool: { text: '', tokens, toolCall: TOOL_CALL },
  responses: { text: '', tokens, toolCall: TOOL_CALL },
  'unknown-tool': { text: '', tokens, toolCall: { ...TOOL_CALL, name: 'other' } },
  'status-400': { status: 400, message: "Invalid value for 'temperature': expected a number from 0 to 2." },
  'status-429': { status: 429, message: 'Rate limit reached for requests per minute.' },
  'status-500': { status: 500, message: 'The server had an error while processing your request.' },
  abort: { fault: 'hang' },
};

/** The expected outcome for each model. `ignored` means that the call must not count. */
type Outcomes = Readonly<Record<string, 'success' | 'failure' | 'ignored'>>;

const COMMON: Outcomes = {
  text: 'success',
  tool: 'success',
  responses: 'success',
  stream: 'success',
  empty: 'failure',
  'status-429': 'failure',
  'status-500': 'failure',
  'status-400': 'ignored',
  abort: 'ignored',
};

/** These SDKs name the task of the model `tagged` in their metadata. */
const SDKS_WITH_METADATA = ['vercel', 'langfuse'];

async function run(variables: Variables, sdk: string, encoding: string, models: readonly string[]) {
  await node.start();
  const provider = await startProvider(({ model }) => {
    if (model === 'abort') running.child.stdin?.write('abort\n');
    return RESPONSES[model];
  });
  const urls = [`${provider.url}/v1`, `${node.url}/v1/traces`];
  const running = promisify(execFile)(process.execPath, [application, ...urls, encoding, sdk, ...models], {
    env: { ...process.env, ...variables },
  });
  await running.finally(() => provider.close());
  const status = (await node.call('GET', '/v1/status')).json as { reports: { skipped: object; rejected: object } };
  await node.stop();
  return { reports: status.reports, sums: await ownSums(node.environment()) };
}

type Case = [sdk: string, encoding: string, outcomes: Outcomes, aborts: number];

async function checkCalls(variables: Variables, [sdk, encoding, outcomes, aborts]: Case): Promise<void> {
  const expected = { ...COMMON, ...outcomes };
  const tagged = SDKS_WITH_METADATA.includes(sdk) ? ['tagged'] : [];
  const { reports, sums } = await run(variables, sdk, encoding, [...Object.keys(expected), ...tagged]);
  const outcomeOf = (model: string): unknown => {
    const sum = Object.entries(sums).find(([key]) => key === `${model}:general`)?.[1];
    if (sum?.requests !== 1) return sum ?? 'ignored';
    return sum.successes === 1 ? 'success' : 'failure';
  };
  expect(Object.fromEntries(Object.keys(expected).map((model) => [model, outcomeOf(model)]))).toEqual(expected);
  expect(Object.keys(sums).filter((key) => key.startsWith('tagged:'))).toEqual(tagged.map(() => 'tagged:support'));
  // The ignored calls did arrive, and were skipped for the right reason.
  expect(reports.skipped).toMatchObject({ caller_failure: 1, client_gone: aborts });
  expect(reports.rejected).toEqual({});
}

describe("with openai 7 and OpenTelemetry's SDK 3", () => {
  it.each<Case>([
    ['openinference', 'protobuf', { 'stream-error': 'failure', 'unknown-tool': 'failure' }, 1],
    ['langfuse', 'json', { 'unknown-tool': 'failure' }, 1],
  ])('judges the calls of %s, exported as %s', (...values) => checkCalls({}, values));

  it("receives no span from OpenTelemetry's own instrumentation", async () => {
    const { reports, sums } = await run({}, 'opentelemetry', 'protobuf', ['text']);
    expect([sums, reports.skipped, reports.rejected]).toEqual([{}, {}, {}]);
  });
});

describeWithPreviousSdks()('with ai 6 and openai 6', () => {
  it.each<Case>([
    ['vercel', 'protobuf', { 'stream-error': 'failure', 'unknown-tool': 'failure' }, 1],
    ['opentelemetry', 'protobuf', { 'stream-abort': 'ignored' }, 2],
    ['openinference', 'json', { 'stream-error': 'failure', 'unknown-tool': 'failure' }, 1],
    ['langfuse', 'json', { 'unknown-tool': 'failure' }, 1],
  ])('judges the calls of %s, exported as %s by SDK 2', (...values) =>
    checkCalls({ SDK_DIRECTORY: PREVIOUS_SDKS }, values),
  );

  it.each<[string, Outcomes]>([
    ['NO_CONTENT', { 'empty-with-tokens': 'success' }],
    ['SPAN_ONLY', { 'empty-with-tokens': 'failure' }],
  ])("judges the calls of OpenTelemetry's latest instrumentation with %s", (capture, outcomes) => {
    const variables = { OPENAI_DIRECTORY: PREVIOUS_SDKS, OTEL_INSTRUMENTATION_GENAI_CAPTURE_CONTENT: capture };
    const expected: Outcomes = { 'stream-abort': 'ignored', 'stream-error': 'failure', ...outcomes };
    return checkCalls(variables, ['opentelemetry', 'protobuf', expected, 2]);
  });
});
