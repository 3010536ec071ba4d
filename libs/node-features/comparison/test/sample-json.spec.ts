import { type ChatRequest } from '../src/chat';
import { parseSample, serializeSample } from '../src/sample-json';
import { readNativeRequest } from '../src/endpoints';

const system = { role: 'system', content: 'Be brief.' };
const user = { role: 'user', content: 'PROMPT' };

describe.each([
  ['messages', [system, user], { max_tokens: 9, tools: [{ name: 'lookup', input_schema: {} }] }],
  ['messages', [user], {}],
  ['responses', [system, user], { max_output_tokens: 9, tools: [{ type: 'function', name: 'lookup' }] }],
  ['responses', [user], { instructions: 'Be brief.', text: { format: { type: 'json_object' } } }],
] as const)('a stored sample of /v1/%s (%#)', (endpoint, messages, parameters) => {
  const request = readNativeRequest(endpoint, { messages, model_parameters: parameters }) as ChatRequest;

  it('contains the prompt once', () => {
    expect(serializeSample({ request }).match(/PROMPT/g)).toHaveLength(1);
  });

  it('restores the same request', () => {
    expect(parseSample(serializeSample({ request }))).toEqual({ request });
  });
});
