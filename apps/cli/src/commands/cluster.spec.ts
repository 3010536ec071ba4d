/**
 * If the coordinator's response is lost, it may have loaded the new clusters. The command must report this and not roll
 * back.
 */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { listen, getPort } from '@secagg/test-support/ports';
import { DEFAULT_TASKS } from '@secagg/schema/internal';
import { initEarlierFleet } from '../../test/support/earlier-fleet';
import { secagg } from '../../test/support/secagg';

let folder: string;
let server: Server;
let answer: (response: ServerResponse) => void;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
  server = createServer((request, response) => request.resume().on('end', () => answer(response)));
  await listen(server);
  const url = `http://127.0.0.1:${getPort(server)}`;
  await initEarlierFleet('demo', '--cluster', 'eu', '--coordinator', url, '--models', 'a', '--dir', fleet());
});
afterAll(async () => {
  await new Promise((closed) => server.close(closed));
  rmSync(folder, { recursive: true });
});

const reject = (response: ServerResponse) =>
  response
    .writeHead(403, { 'content-type': 'application/problem+json' })
    .end(JSON.stringify({ type: 'urn:secagg:problem:policy', code: 'policy', detail: 'no' }));
const fleet = (): string => join(folder, 'fleet');
const path = (): string => join(fleet(), 'parties/coordinator/coordinator.json');
const models = (): unknown =>
  (JSON.parse(readFileSync(path(), 'utf8')) as { clusters: { models: string[] }[] }).clusters[0].models;
const add = (model: string) => secagg('cluster', 'add-model', model, '--dir', fleet());

it('keeps an unconfirmed change until the coordinator accepts or rejects it', async () => {
  // Some proxies return 404 while the coordinator restarts.
  for (const status of [500, 404]) {
    answer = (response) => response.writeHead(status).end();
    const unknown = await add('b');
    expect(unknown).toMatchObject({ status: 69, err: expect.stringContaining('cannot determine whether') });
    expect(models()).toEqual(['a', 'b']);
  }

  answer = reject;
  expect(await add('b')).toMatchObject({ status: 1, err: 'secagg: policy: no' });
  expect(models()).toEqual(['a']);

  answer = (response) => response.writeHead(204).end();
  expect((await add('c')).status).toBe(0);
  expect(models()).toEqual(['a', 'c']);
  expect(existsSync(`${path()}.before`)).toBe(false);
});

it('rolls back a rejected change without losing earlier edits', async () => {
  answer = (response) => response.writeHead(500).end();
  expect((await add('d')).status).toBe(69);
  // The coordinator has restarted with the change, and the operator now edits the file by hand.
  const edited = { ...(JSON.parse(readFileSync(path(), 'utf8')) as object), logLevel: 'debug' };
  writeFileSync(path(), JSON.stringify(edited), { mode: 0o600 });
  answer = reject;
  expect(await add('e')).toMatchObject({ status: 1 });
  expect(JSON.parse(readFileSync(path(), 'utf8'))).toEqual(edited);
});

it('reports unknown model names and rejects look-alike ones', async () => {
  answer = (response) => response.writeHead(204).end();
  const cluster = (...args: string[]) => secagg('cluster', ...args, '--dir', fleet());
  await cluster('add-model', 'gpt-5,gpt-5-mini', 'gpt-4o');
  expect(models()).toEqual(expect.arrayContaining(['gpt-5', 'gpt-5-mini', 'gpt-4o']));
  const before = models();
  expect(await cluster('remove-model', 'GPT-4o')).toMatchObject({
    status: 1,
    err: expect.stringContaining('unknown model GPT-4o (do you mean gpt-4o?)') as string,
  });
  expect(await cluster('add-model', 'GPT-4o')).toMatchObject({ status: 1, err: expect.stringContaining('--new') });
  expect(models()).toEqual(before);
  expect((await cluster('add-model', 'GPT-4o', '--new')).status).toBe(0);
  expect((await cluster('remove-model', 'GPT-4o,gpt-5')).status).toBe(0);
  expect(models()).toEqual((before as string[]).filter((model) => model !== 'gpt-5'));
});

it('upgrades an earlier plan to the fields of a new fleet', async () => {
  answer = (response) => response.writeHead(204).end();
  const read = () => JSON.parse(readFileSync(path(), 'utf8')) as { clusters: { fields: object }[] };
  const { clusters, ...rest } = read();
  expect(clusters[0].fields).toMatchObject({ quality: true });
  const earlier = {
    ...rest,
    clusters: [{ ...clusters[0], adaptiveMinimum: undefined, fields: { latencyBoundSeconds: 30 } }],
  };
  writeFileSync(path(), JSON.stringify(earlier), { mode: 0o600 });
  expect((await secagg('cluster', 'add-quality', '--dir', fleet())).status).toBe(0);
  // The command must not add the count of latencies, because the fleet may have nodes that cannot read it.
  const expected = { ...clusters[0].fields, latencyBoundSeconds: 30, latencySamples: undefined };
  expect(read().clusters[0].fields).toEqual(expected);
  expect([clusters[0], read().clusters[0]]).toMatchObject([{ adaptiveMinimum: true }, { adaptiveMinimum: true }]);
});

it.each(['add-model', 'remove-model'])('rejects %s for a cluster that has no plan', async (command) => {
  answer = (response) => response.writeHead(204).end();
  const result = await secagg('cluster', command, 'a', '--cluster', 'f'.repeat(16), '--dir', fleet());
  expect(result).toMatchObject({ status: 1, err: expect.stringContaining('has no plan for the cluster') });
});

describe('tasks', () => {
  const run = (name: string, line: string) => secagg(...line.split(' '), '--dir', join(folder, name));
  const init = (name: string, options: string) =>
    run(name, `fleet init demo --cluster eu --coordinator http://127.0.0.1:${getPort(server)} ${options}`);
  const read = (name: string): unknown =>
    JSON.parse(readFileSync(join(folder, name, 'parties/coordinator/coordinator.json'), 'utf8'));
  beforeEach(() => {
    answer = (response) => response.writeHead(204).end();
  });

  it('retains the tasks of fleet init when the catalogue changes', async () => {
    await init('custom', '--unit both --models a --tasks chat,code,chat');
    for (const line of ['add-model b', 'add-task search', 'remove-task code']) await run('custom', `cluster ${line}`);
    expect(read('custom')).toMatchObject({ clusters: [{ models: ['a', 'b'], tasks: ['chat', 'search'] }] });
  });

  it('adds a task to the default tasks', async () => {
    await run('fleet', 'cluster add-task chat');
    expect(read('fleet')).toMatchObject({ clusters: [{ tasks: [...DEFAULT_TASKS, 'chat'] }] });
  });

  it.each([
    ['a pair as a task', '--models a --tasks a:chat', 'without the model'],
    ['a long name', `--models a --tasks ${'x'.repeat(1000)}`, 'characters'],
    ['tasks for vectors', '--vector-length 4 --l2-bound 1 --tasks chat', '--tasks requires'],
  ])('rejects %s before it creates the fleet', async (_, options, problem) => {
    expect((await init('rejected', options)).err).toContain(problem);
    expect(existsSync(join(folder, 'rejected'))).toBe(false);
  });
});

it('accepts the removal of an existing name with a semicolon', async () => {
  const config = JSON.parse(readFileSync(path(), 'utf8'));
  config.clusters[0].models = ['a', 'b;c'];
  writeFileSync(path(), JSON.stringify(config));
  answer = (response) => response.writeHead(500).end();
  await secagg('cluster', 'remove-model', 'b;c', '--dir', fleet());
  expect(models()).toEqual(['a']);
});
