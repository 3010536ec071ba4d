/**
 * Runs every example in docs/reference/connect-your-router.md against a real node. The specs with a real LiteLLM proxy
 * test the call to it and the variables for its spans.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { type IngestAnswer, type RankAnswer } from '@secagg/client';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { spansSchema } from '@secagg/schema/internal/layout/served-spans';
import { eventually } from '@secagg/test-support/wait';
import { build } from 'esbuild';
import { parse } from 'yaml';
import { listRegistryPackages } from '@secagg/test-support/packages';
import { Fleet } from '../support/fleet';

const workspace = resolve(__dirname, '../..');
const page = readFileSync(join(workspace, 'docs/reference/connect-your-router.md'), 'utf8');
const litellm = readFileSync(join(workspace, 'deploy/litellm/README.md'), 'utf8');
/** Extracts the code examples under a heading. */
const examples = (heading: string, language: string, text = page): string[] => {
  const section = text.split(/^## /m).find((part) => part.startsWith(`${heading}\n`)) ?? '';
  return [...section.matchAll(/^```(.+)\n([\s\S]*?)^```$/gm)]
    .filter(([, kind]) => kind === language)
    .map(([, , text]) => text);
};

const fleet = new Fleet();
const scratch = join(workspace, 'tmp', `connect-your-router-${process.pid}`);
beforeAll(async () => {
  mkdirSync(scratch, { recursive: true });
  await fleet.initialise({ options: '--models gpt-4o,large --tasks writing,general' });
  await fleet.startCoordinator();
  await fleet.enrol(['router-0']);
  await fleet.startNode('router-0');
  await eventually('the plan', async () => (await fleet.status('router-0')).names?.catalogue === 'planned');
});
afterAll(async () => {
  await fleet.close();
  rmSync(scratch, { recursive: true, force: true });
});

const here = (text: string): string => text.replaceAll('http://127.0.0.1:8500', fleet.node('router-0').url);
/** Selects the node for the commands, and sets the variable of gateway.txt. */
const getEnvironment = (): NodeJS.ProcessEnv => ({
  ...process.env,
  ...fleet.getGatewayVariables('router-0'),
  SECAGG_CONFIG: fleet.at('router-0', 'router-node.json'),
  SECAGG_PORT: new URL(fleet.node('router-0').url).port,
});
/** Runs a script in a shell in which `secagg` is the built CLI. */
const shell = async (script: string): Promise<string> => {
  const secagg = `secagg() { "${process.execPath}" "${findShippedProgram('cli')}" "$@"; }\n`;
  const { stdout } = await promisify(execFile)('bash', ['-euo', 'pipefail', '-c', secagg + here(script)], {
    cwd: scratch,
    env: getEnvironment(),
  });
  return stdout;
};
const waiting = async (key: string): Promise<number> => {
  const { keys } = await fleet.node('router-0').client.names();
  // A pair has an entry for each deployment's name.
  return keys.reduce((count, entry) => count + (entry.key === key ? entry.waiting : 0), 0);
};
const only = (heading: string, language: string): string => {
  const found = examples(heading, language);
  expect(found).toHaveLength(1);
  return found[0];
};

it('covers every example on the page', () => {
  expect(page.match(/^```.+$/gm)).toHaveLength(11);
});

it('shows valid spans', () => {
  const { spans } = JSON.parse(`{${/^"spans": [^`]+/m.exec(page)?.[0]}}`) as { spans: unknown };
  expect(spansSchema.parse(spans)).toEqual(spans);
});

it('runs the LiteLLM examples, with and without the custom callback', async () => {
  const [chooser] = examples(
    'Quick start',
    'yaml',
    readFileSync(join(workspace, 'docs/features/route-requests.md'), 'utf8'),
  );
  const [reporter] = examples('Reporting without routing', 'yaml', litellm);
  const [callback] = (parse(chooser) as { litellm_settings: { callbacks: string[] } }).litellm_settings.callbacks;
  const [file, instance] = callback.split('.');
  expect(readFileSync(join(workspace, `deploy/litellm/${file}.py`), 'utf8')).toMatch(
    new RegExp(`^${instance} = `, 'm'),
  );
  expect(litellm).toContain(chooser);
  const settings = parse(reporter.replace('TOKEN', String(fleet.readNodeToken('router-0')))) as {
    litellm_settings: { callbacks: string[] };
    callback_settings: Record<string, { callback_type: string; endpoint: string; headers: Record<string, string> }>;
  };
  const [name] = settings.litellm_settings.callbacks;
  const { callback_type: type, endpoint, headers } = settings.callback_settings[name];
  expect(type).toBe('generic_api');
  const payload = {
    id: 'chatcmpl-1',
    call_type: 'acompletion',
    status: 'success',
    model_group: 'gpt-4o',
    model: 'openai/gpt-4o',
    request_tags: ['task:writing'],
    startTime: 1_800_000_000,
    endTime: 1_800_000_001.5,
    total_tokens: 100,
    response_cost: 0.001,
  };
  // LiteLLM adds the content type itself.
  const sent = { 'content-type': 'application/json', ...headers };
  const reply = await fetch(here(endpoint), { method: 'POST', headers: sent, body: JSON.stringify([payload]) });
  expect(reply.status).toBe(202);
  expect((await reply.json()) as IngestAnswer).toMatchObject({ accepted: 1, rejected: [] });
  expect(await waiting('gpt-4o:writing')).toBe(1);
});

it('receives OpenTelemetry spans sent with the documented variables', async () => {
  const application = join(scratch, 'application.mjs');
  writeFileSync(
    application,
    `import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import { BatchSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
const provider = new TracerProvider({ spanProcessors: [new BatchSpanProcessor({ exporter: new OTLPTraceExporter() })] });
provider.getTracer('test').startSpan('chat', { attributes: {
  'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'gpt-4o', 'secagg.task': 'writing' } }).end();
await provider.forceFlush();
await provider.shutdown();
`,
  );
  const before = await waiting('gpt-4o:writing');
  await shell(`${examples('OpenTelemetry', 'bash env')[0]}\n"${process.execPath}" "${application}"`);
  expect(await waiting('gpt-4o:writing')).toBe(before + 1);
});

it('receives the task and the ranking id from ai 7', async () => {
  const prices = { small: { input_usd_per_token: 1e-6, output_usd_per_token: 2e-6 } };
  const request = { task: 'writing', candidates: ['small'], default_model: 'small', prices };
  const ranking = await fleet.node('router-0').client.rank(request);
  writeFileSync(
    join(scratch, 'ai-7.mjs'),
    `import { OpenTelemetry } from '@ai-sdk/otel';
import { trace } from '@opentelemetry/api';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import { BatchSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { generateText } from 'ai';
const provider = new TracerProvider({ spanProcessors: [new BatchSpanProcessor({ exporter: new OTLPTraceExporter() })] });
trace.setGlobalTracerProvider(provider);
const model = { specificationVersion: 'v4', provider: 'mock', modelId: 'small', doGenerate: async () => ({
  content: [{ type: 'text', text: 'Hi' }], finishReason: { unified: 'stop' }, warnings: [],
  usage: { inputTokens: { total: 1000 }, outputTokens: { total: 100 } } }) };
const [prompt, ranking] = ['Hello', ${JSON.stringify(ranking)}];
${only('OpenTelemetry', 'js')}
await provider.shutdown();
`,
  );
  const before = await fleet.status('router-0');
  await shell(`${examples('OpenTelemetry', 'bash env')[0]}\nnode ai-7.mjs`);
  expect((await fleet.status('router-0')).tasks?.given).toBe(Number(before.tasks?.given) + 1);
  const { cost } = await fleet.node('router-0').client.rankUsage();
  expect(cost).toMatchObject({ chosen_usd: expect.closeTo(0.0012, 9), unbilled_usd: expect.closeTo(0, 9) });
});

it('accepts the plain HTTP examples and responds as documented', async () => {
  const answer = await shell(only('Plain HTTP', 'bash'));
  expect(answer.trim()).toBe('{"accepted":1,"skipped":{},"rejected":[]}');
  expect(page).toContain(`\`${answer.trim()}\``);
  expect(JSON.parse(await shell(only('Report quality later', 'bash')))).toMatchObject({ accepted: 1 });
});

it('shows waiting observations and previews aliases with secagg names', async () => {
  writeFileSync(join(scratch, 'aliases.json'), only('Names and aliases', 'json'));
  await fleet.node('router-0').client.postObservations(
    ['gpt-4o-2024-08-06', 'gpt-4o-mini'].map((model) => ({
      model,
      task: 'Copywriting',
      success: true,
      latency_s: 1,
    })),
  );
  const said = await shell(only('Names and aliases', 'bash'));
  expect(said).toMatch(/gpt-4o-mini:Copywriting, the model .*catalogue/);
  expect(said).toContain('gpt-4o-2024-08-06:Copywriting, counts as gpt-4o:writing, in the catalogue');
  expect(said).toContain('gpt-4o-mini:Copywriting, counts as gpt-4o-mini:writing');
});

/** Runs a TypeScript example as a standalone program and returns its output. */
async function runProgram(text: string): Promise<string> {
  const source = join(scratch, 'program.ts');
  const outfile = join(scratch, 'program.mjs');
  writeFileSync(source, here(text));
  await build({
    entryPoints: [source],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    external: listRegistryPackages(workspace),
    nodePaths: [join(workspace, 'node_modules')],
    tsconfig: join(workspace, 'tsconfig.base.json'),
  });
  return (await promisify(execFile)(process.execPath, [outfile], { env: getEnvironment() })).stdout;
}

it('selects the better model in each ranking example', async () => {
  const program = only('Choose a model', 'ts');
  expect(program.trim().split('\n')).toHaveLength(10);
  const rows = (model: string, successes: number) =>
    Array.from({ length: 60 }, (_, i) => ({ model, task: 'writing', success: i < successes, latency_s: 1 }));
  // The better model is listed last, so that choosing by order fails the test.
  await fleet.node('router-0').client.postObservations([...rows('gpt-4o', 0), ...rows('gpt-4o-mini', 60)]);
  await eventually('the priors follow', async () => {
    const found = await fleet.node('router-0').client.priors({ model: 'gpt-4o-mini', task: 'writing' });
    return (found?.pack.priors[0]?.own_requests ?? 0) > 55;
  });
  const answer = JSON.parse(await shell(only('Choose a model', 'bash'))) as RankAnswer;
  expect(answer).toMatchObject({ best: 'gpt-4o-mini' });
  expect(answer.ranking.map(({ model, state }) => [model, state])).toEqual([
    ['gpt-4o-mini', 'usable'],
    ['gpt-4o', 'usable'],
  ]);
  expect(answer).toMatchObject({ task: 'writing', task_origin: 'found' });
  // Raise the example's 50 ms timeout, which a busy test machine may not meet.
  const patient = only('Choose a model', 'python').replace('timeout=0.05', 'timeout=20');
  const request = `[{"role": "user", "content": "Write a poem about the sea."}], ["gpt-4o", "gpt-4o-mini"], "gpt-4o-mini", {}`;
  const inPython = join(scratch, 'best.py');
  writeFileSync(inPython, here(`${patient}\nprint(*best(${request}))\n`));
  expect(await shell(`! command -v python3 >/dev/null || python3 '${inPython}'`)).toMatch(
    /^(gpt-4o-mini [\w-]{40,}\n)?$/,
  );
  expect(await runProgram(program)).toMatch(/^gpt-4o-mini \[[^]*code: 'no_round'[^]*\]\n$/);
});

it('answers the example requests in docs/reference/api.md', async () => {
  const [, calls] =
    /^```sh\n([\s\S]*?)^```$/m.exec(readFileSync(join(workspace, 'docs/reference/api.md'), 'utf8')) ?? [];
  const answers: unknown[] = [];
  for (const call of calls.trim().split('\n')) answers.push(JSON.parse(await shell(`${call} --fail --silent`)));
  expect(answers).toMatchObject([{ accepted: 1 }, { kind: 'private' }, { ranking: [{}, {}] }]);
});
