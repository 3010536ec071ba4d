/** Replays the recordings of three frameworks through `check-source`, which must agree or name the true cause. */
import { join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { encodeRequest } from '@secagg/mock-services/otlp';
import { RECORDED_CALLS } from '@secagg/testbed/recordings/calls';
import { listExports, readRecording } from '@secagg/testbed/recordings/recording';
import { CANCELLATION, CASES } from '../../apps/cli/src/source-check/cases';
import { judgeCase } from '../../apps/cli/src/source-check/judge-case';
import { countSpans } from '../../apps/cli/src/source-check/node-thread';
import { chooseGeneralRemedy } from '../../apps/cli/src/source-check/remedies';
import { type CaseRun } from '../../apps/cli/src/source-check/run-case';

const RECORDINGS = join(__dirname, '../../tools/testing/testbed/src/recordings');

/** The recorded calls in which the provider behaved as in each case. */
const MODELS: Readonly<Record<string, readonly string[]>> = {
  answer: ['answer'],
  empty_answer: ['empty'],
  status_400: ['status-400'],
  status_429: ['status-429', 'exhausted'],
  status_500: ['status-500'],
  broken_connection: ['broken-stream'],
  timeout: ['timeout'],
  cancellation: ['cancelled', 'left-stream'],
};

const NO_MODEL = /names no model.+Instrument the provider's SDK/;

// The CLI finds the node's code next to its own script.
beforeAll(() => void jest.replaceProperty(process, 'argv', [process.execPath, findShippedProgram('cli')]));
afterAll(() => jest.restoreAllMocks());

/** Returns no run if the framework cannot make the call. */
async function replay(source: string, model: string): Promise<CaseRun | undefined> {
  const record = readRecording(join(RECORDINGS, source)).calls.find((call) => call.model === model);
  if (!record) return undefined;
  const exports = listExports({ calls: [record] });
  const groups = exports.flatMap(({ resourceSpans }) => resourceSpans.flatMap(({ scopeSpans }) => scopeSpans));
  const count = await countSpans({
    exports: exports.map((request) => ({ format: 'protobuf', body: encodeRequest(request) })),
  });
  return {
    ...count,
    exports,
    spans: groups.flatMap(({ spans }) => spans).length,
    // The recorder has verified that the provider received one request for each response.
    requests: RECORDED_CALLS.flatMap((call) => (call.model === model ? call.responses : [])).length,
    usesSdk: !source.startsWith('dspy'),
    hasKeptWaiting: false,
    hasTimedOut: false,
    status: 0,
    durationMs: 0,
    stderr: '',
  };
}

describe.each<[source: string, causes: Record<string, RegExp>, advisesSdk: boolean]>([
  ['agno', { 'status-400': /not the provider's status/ }, true],
  ['agno-two-tracers', {}, false],
  [
    'smolagents',
    {
      'status-429': NO_MODEL,
      exhausted: NO_MODEL,
      'status-500': NO_MODEL,
      'broken-stream': NO_MODEL,
      timeout: NO_MODEL,
    },
    true,
  ],
  ['smolagents-two-tracers', { exhausted: /^Your framework or script retries.+all attempts\.$/ }, false],
  ['dspy', {}, false],
  ['dspy-two-tracers', {}, false],
])('the recording of %s', (source, causes, advisesSdk) => {
  let answer: CaseRun;
  beforeAll(async () => {
    answer = (await replay(source, 'answer')) as CaseRun;
  });

  it('agrees on each outcome, or gets the remedy for its cause', async () => {
    const remedies: Record<string, string | undefined> = {};
    for (const testCase of new Set([...CASES, CANCELLATION]))
      for (const model of MODELS[testCase.name]) {
        const run = await replay(source, model);
        if (!run) continue;
        const [{ result, remedy }] = judgeCase(testCase, run, answer);
        if (result !== 'agrees') remedies[model] = remedy;
      }
    const expected = Object.entries(causes).map(([model, cause]): [string, unknown] => [
      model,
      expect.stringMatching(cause),
    ]);
    expect(remedies).toStrictEqual(Object.fromEntries(expected));
  });

  it('is advised to instrument the SDK only if that helps', () => {
    expect(chooseGeneralRemedy(answer).includes('try another instrumentation')).toBe(advisesSdk);
  });
});
