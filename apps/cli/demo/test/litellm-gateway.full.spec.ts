/** Tests the hook end to end: a real node behind a real LiteLLM proxy with two workers. */
import { resolve } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { callLitellm, type Litellm, litellmProgram } from '@secagg/sandbox/litellm';
import { eventually } from '@secagg/test-support/wait';
import { GATEWAY_HEADERS, LitellmGateway } from '../src/litellm-gateway';
import { formatIncident, MAX_LOST_CALLS, simulateIncident } from '../src/litellm-incident';

if (litellmProgram === undefined) process.stderr.write('SKIPPED: LiteLLM is not installed (.ci/install-programs)\n');
const describeWithLitellm = litellmProgram === undefined ? describe.skip : describe;
const inWorkspace = (path: string) => resolve(__dirname, '../../../..', path);

describeWithLitellm('a gateway with two workers', () => {
  let gateway: LitellmGateway;
  let proxy: Litellm;
  beforeAll(async () => {
    gateway = new LitellmGateway({
      coordinator: findShippedProgram('coordinator'),
      routerNode: findShippedProgram('router-node'),
    });
    await gateway.start();
    proxy = await gateway.startProxy({
      callback: inWorkspace('deploy/litellm/secagg_router.py'),
      workers: 2,
      environment: { ROUTER_NODE_EXPLORATION: 'thompson' },
    });
    // With exploration on every call and equal histories, only affinity can keep a conversation on one model.
    await gateway.seedHistory('chat', [0.9, 0.9, 0.9]);
  });
  afterAll(() => gateway?.stop());

  const call = (path: string, body: object, task = 'chat') =>
    callLitellm(
      proxy,
      path,
      { model: 'best', ...body },
      { ...GATEWAY_HEADERS, 'x-litellm-tags': `task:${task}`, connection: 'close' },
    );
  const user = (content: string) => ({ role: 'user', content });

  it('spreads unrelated calls over equally good models', async () => {
    const models = new Set();
    for (let i = 0; i < 30; i++) models.add((await call('/v1/chat/completions', { messages: [user(`${i}`)] })).model);
    expect(models.size).toBeGreaterThan(1);
  });

  it('keeps a tool loop without a session id on one model', async () => {
    const tools = [{ type: 'function', function: { name: 'read', parameters: { type: 'object', properties: {} } } }];
    const messages: object[] = [user('Fix the failing test.')];
    const models = new Set();
    for (let step = 0; step < 20; step++) {
      const { model, text } = await call('/v1/chat/completions', { messages, tools });
      const [{ message }] = (JSON.parse(text) as { choices: { message: { tool_calls: { id: string }[] } }[] }).choices;
      messages.push(message, { role: 'tool', tool_call_id: message.tool_calls[0].id, content: 'ok' });
      models.add(model);
    }
    expect(models.size).toBe(1);
  });

  it.each(['previous_response_id', 'encrypted reasoning'])(
    'sends a follow-up with %s to the same model',
    async (kind) => {
      for (let i = 0; i < 10; i++) {
        const question = user(`Write poem ${i} for ${kind}.`);
        const first = await call('/v1/responses', { input: [question], include: ['reasoning.encrypted_content'] });
        const { id, output } = JSON.parse(first.text) as { id: string; output: object[] };
        const followUp =
          kind === 'previous_response_id'
            ? { input: 'Shorter.', previous_response_id: id }
            : { input: [question, ...output, user('Shorter.')] };
        const second = await call('/v1/responses', followUp);
        expect(second).toMatchObject({
          status: 200,
          model: first.model,
          reason: expect.not.stringMatching('fallback'),
        });
      }
    },
  );

  it('joins scores by the response id that the caller received', async () => {
    const requests = {
      '/v1/chat/completions': { messages: [user('Hello')] },
      '/v1/completions': { prompt: 'Hello' },
      '/v1/messages': { messages: [user('Hello')], max_tokens: 50 },
      '/v1/responses': { input: 'Hello' },
    };
    const tasks: string[] = [];
    for (const [path, body] of Object.entries(requests))
      for (const stream of [false, true]) {
        const task = `scored-${tasks.length}`;
        const { text } = await call(path, { ...body, stream }, task);
        await gateway.post('/v1/scores', { id: /"id": ?"([^"]+)"/.exec(text)?.[1], quality: 0.1 });
        tasks.push(task);
      }
    await eventually('every task to have a quality estimate', async () => {
      const priors = (await gateway.node.priors())?.pack.priors ?? [];
      return tasks.every((task) => priors.some((prior) => prior.task === task && prior.quality));
    });
  });

  it('hides an outage, leaves a hanging model, and recovers from both', async () => {
    const withDefaults = await gateway.startProxy({
      callback: inWorkspace('deploy/litellm/secagg_router.py'),
      workers: 2,
    });
    const incident = await simulateIncident(gateway, withDefaults);
    const [before, outage, after, hang] = incident.phases;
    expect([before, outage, after].map(({ bestFailures }) => bestFailures)).toEqual([0, 0, 0]);
    expect([before.fixedFailures, outage.fixedFailures]).toEqual([0, outage.calls]);
    expect(outage.primaryAttempts).toBeLessThan(outage.calls / 2);
    expect(hang.fixedFailures).toBe(hang.calls);
    expect(hang.bestFailures).toBeLessThanOrEqual(MAX_LOST_CALLS);
    expect(formatIncident(incident).filter((line) => line.startsWith('Traffic was back'))).toHaveLength(2);
  }, 600_000);
});
