import { startProvider } from '@secagg/mock-services/provider';
import { OpenAI } from 'openai';
import { isSdkRequest } from './provider-sdk';

const callSdk = (baseURL: string, defaultHeaders = {}): Promise<unknown> =>
  new OpenAI({ baseURL, apiKey: 'unused', defaultHeaders }).chat.completions.create({ model: 'any', messages: [] });

const callDirectly = (url: string, agent: string): Promise<unknown> =>
  fetch(`${url}/chat/completions`, { method: 'POST', headers: { 'user-agent': agent }, body: '{"model":"any"}' });

it.each<[string, boolean, (url: string) => Promise<unknown>]>([
  ["OpenAI's SDK", true, callSdk],
  ['an SDK with another user agent', true, (url) => callSdk(url, { 'user-agent': 'framework' })],
  ['an SDK with only a user agent', true, (url) => callDirectly(url, 'OpenAI/2.1.0 (.NET 8.0)')],
  ["a framework's own client", false, (url) => callDirectly(url, 'ai-sdk/openai/3.0.0')],
])('classifies the request of %s', async (_, expected, call) => {
  const results: boolean[] = [];
  const provider = await startProvider((_call, { headers }) => {
    results.push(isSdkRequest(headers));
    return 'An answer.';
  });
  await call(provider.url).finally(() => provider.close());
  expect(results).toEqual([expected]);
});
