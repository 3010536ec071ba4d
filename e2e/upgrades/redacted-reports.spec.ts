/** Sends the hook's reports of redacted calls from a real LiteLLM proxy to released nodes. */
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { type OwnValues } from '@secagg/schema/internal';
import { claimUnreachableUrl, listen } from '@secagg/test-support/ports';
import { extractRelease, RELEASES } from '@secagg/testbed/last-release';
import { type ScriptedCall } from '@secagg/testbed/sources/calls';
import { isSourceInstalled, sendCalls } from '@secagg/testbed/sources/send-calls';
import { selectVersions } from '@secagg/testbed/versions';
import { Fleet } from '../support/fleet';
import { setUpManually } from '../support/manual-setup';

type Call = Omit<ScriptedCall, 'model'>;

const FENCED = '```json\n{}\n```';
const JSON_OBJECT = { response_format: { type: 'json_object' } };
const FUNCTION = { name: 'find', parameters: { type: 'object' } };
const CLAUDE = { deployment: 'anthropic/claude-unlisted' };

const answer = (text: string, call: Partial<Call> = {}): Call => ({ responses: [text], ...call });
const callTool = (name: string, input: string): Call[] => {
  const call = { name, arguments: input };
  const message = { content: null, tool_calls: [{ index: 0, id: 'call_1', type: 'function', function: call }] };
  const item = { type: 'function_call', call_id: 'call_1', ...call };
  return [
    { request: { tools: [{ type: 'function', function: FUNCTION }] }, responses: [{ text: '', items: [message] }] },
    {
      route: 'responses',
      request: { tools: [{ type: 'function', ...FUNCTION }] },
      responses: [{ text: '', items: [item] }],
    },
  ];
};
const onEachRoute = (text: string): Call[] => [
  answer(text),
  answer(text, { route: 'responses' }),
  answer(text, { route: 'messages', ...CLAUDE }),
];

const SUCCESSES = [
  ...onEachRoute('Oslo'),
  ...callTool('find', '{"a":1}'),
  answer('{"a":1}', { request: JSON_OBJECT }),
  answer(FENCED, { request: JSON_OBJECT, ...CLAUDE }),
];
const FAILURES: Call[] = [
  ...onEachRoute(''),
  ...callTool('find', '{"a" 1}'),
  ...callTool('other', '{}'),
  answer(FENCED, { request: JSON_OBJECT }),
  { responses: [503] },
];
const CALLS = Object.entries({ success: SUCCESSES, failure: FAILURES }).flatMap(([outcome, calls]) =>
  calls.flatMap((call, i) => [false, true].map((stream) => ({ ...call, stream, model: `${outcome}-${i}-${stream}` }))),
);

(isSourceInstalled('litellm-hook') ? describe : describe.skip)('the reports of redacted calls', () => {
  const rows: unknown[] = [];

  beforeAll(async () => {
    const recorder = createServer((request, response) => {
      void json(request).then((body) => {
        if (request.url === '/v1/ingest/litellm') rows.push(...(body as unknown[]));
        response.end('{}');
      });
    });
    try {
      await sendCalls('litellm-hook', await listen(recorder), CALLS, {
        litellmSettings: { turn_off_message_logging: true },
      });
    } finally {
      recorder.close();
      recorder.closeAllConnections();
    }
  });

  // The first release checks no answer, even without redaction.
  it.each(selectVersions(RELEASES.slice(0, -1)))('count as defined in the node of %s', async (release) => {
    const fleet = new Fleet(['router-0']);
    try {
      fleet.program = extractRelease(release);
      await setUpManually(fleet, []);
      const settings = { SECAGG_COORDINATOR_URL: await claimUnreachableUrl() };
      const { url } = await fleet.startNode('router-0', settings);
      await fleet.waitForPriors('router-0');
      const body = JSON.stringify(rows.map((row) => ({ ...(row as object), request_tags: ['task:chat'] })));
      const headers = { 'content-type': 'application/json' };
      const response = await fetch(`${url}/v1/ingest/litellm`, { method: 'POST', headers, body });
      expect(await response.json()).toMatchObject({ accepted: CALLS.length });

      // Most releases show no outcomes, so today's node reads them from the same store.
      await fleet.stopNode('router-0');
      fleet.program = undefined;
      const upgraded = await fleet.startNode('router-0', settings);
      await fleet.waitForPriors('router-0');
      const { models } = (await (await fetch(`${upgraded.url}/v1/own-values`)).json()) as OwnValues;
      const outcomes = models.map(({ model, estimates }) => [model, estimates?.success_rate?.value]);
      expect(Object.fromEntries(outcomes)).toEqual(
        Object.fromEntries(CALLS.map(({ model }) => [model, model.startsWith('success') ? 1 : 0])),
      );
    } finally {
      await fleet.close();
    }
  });
});
