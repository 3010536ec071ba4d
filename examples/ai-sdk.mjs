// Routes Vercel AI SDK calls between two models. Set ROUTER_NODE_URL and ROUTER_NODE_TOKEN to use a node. Without
// one, calls go to the default model and failover still works. A local server stands in for OpenAI, and its small model
// is down.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { createOpenAI } from '@ai-sdk/openai';
import { createRoutedModel } from '@secagg/ai-sdk';
import { generateText } from 'ai';

const server = createServer(async (request, response) => {
  const { model } = await json(request);
  const choices = [{ index: 0, message: { role: 'assistant', content: 'Paris.' }, finish_reason: 'stop' }];
  response.writeHead(model === 'gpt-4o-mini' ? 503 : 200, { 'content-type': 'application/json' });
  response.end(JSON.stringify({ choices, usage: { prompt_tokens: 14, completion_tokens: 2 } }));
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const url = `http://127.0.0.1:${server.address().port}`;
const openai = createOpenAI({ baseURL: url, apiKey: 'none' });

const best = createRoutedModel({
  // The stand-in server returns no ranking, so it behaves like a node that is down.
  node: process.env.ROUTER_NODE_URL ?? url,
  token: process.env.ROUTER_NODE_TOKEN,
  models: {
    'gpt-4o-mini': { model: openai.chat('gpt-4o-mini'), usdPerMillionTokens: { input: 0.15, output: 0.6 } },
    'gpt-4o': { model: openai.chat('gpt-4o'), usdPerMillionTokens: { input: 2.5, output: 10 } },
  },
  canScore: true,
});

const { text, providerMetadata } = await generateText({ model: best, prompt: 'What is the capital of France?' });
const { id, model, reason, scoreRequested } = providerMetadata.secagg;
console.log(`${model} (${reason}): ${text}`);
if (scoreRequested) best.score(id, text.includes('Paris') ? 1 : 0);
await best.flush();
server.close();
