/**
 * If the coordinator's response is lost, it may have loaded the new clusters. The command must report this and not roll
 * back.
 */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { listen, getPort } from '@secagg/test-support/ports';
import { unpackEarlierFleet, useShiftedClock } from '../../test/support/earlier-fleet';
import { secagg } from '../../test/support/secagg';

let folder: string;
let server: Server;
let answer: (response: ServerResponse) => void;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
  server = createServer((request, response) => request.resume().on('end', () => answer(response)));
  await listen(server);
  const url = `http://127.0.0.1:${getPort(server)}`;
  await secagg('fleet', 'init', 'demo', '--coordinator', url, '--watch', 'a,z', '--dir', fleet());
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
  (JSON.parse(readFileSync(path(), 'utf8')) as { clusters: { watch: { models: string[] } }[] }).clusters[0].watch
    .models;
const watch = (model: string) => secagg('cluster', 'watch', 'a', model, '--dir', fleet());

it('keeps an unconfirmed change until the coordinator accepts or rejects it', async () => {
  // Some proxies return 404 while the coordinator restarts.
  for (const status of [500, 404]) {
    answer = (response) => response.writeHead(status).end();
    const unknown = await watch('b');
    expect(unknown).toMatchObject({ status: 69, err: expect.stringContaining('cannot determine whether') });
    expect(models()).toEqual(['a', 'b']);
  }

  answer = reject;
  expect(await watch('b')).toMatchObject({ status: 1, err: 'secagg: policy: no' });
  expect(models()).toEqual(['a', 'z']);

  answer = (response) => response.writeHead(204).end();
  expect((await watch('c')).status).toBe(0);
  expect(models()).toEqual(['a', 'c']);
  expect(existsSync(`${path()}.before`)).toBe(false);
});

it('rolls back a rejected change without losing earlier edits', async () => {
  answer = (response) => response.writeHead(500).end();
  expect((await watch('d')).status).toBe(69);
  // The coordinator has restarted with the change, and the operator now edits the file by hand.
  const edited = { ...(JSON.parse(readFileSync(path(), 'utf8')) as object), logLevel: 'debug' };
  writeFileSync(path(), JSON.stringify(edited), { mode: 0o600 });
  answer = reject;
  expect(await watch('e')).toMatchObject({ status: 1 });
  expect(JSON.parse(readFileSync(path(), 'utf8'))).toEqual(edited);
});

it.each([
  ['watch a,b', 'has no plan for the cluster'],
  ['add-model a', 'has no cluster'],
])('rejects %s for an unknown cluster', async (command, problem) => {
  answer = (response) => response.writeHead(204).end();
  const result = await secagg('cluster', ...command.split(' '), '--cluster', 'f'.repeat(16), '--dir', fleet());
  expect(result).toMatchObject({ status: 1, err: expect.stringContaining(problem) });
});

describe('in an earlier cluster', () => {
  useShiftedClock();

  it('asks for a conversion before it changes the models', async () => {
    const directory = join(folder, 'earlier');
    await unpackEarlierFleet(directory, ['--cluster eu']);
    expect((await secagg('cluster', 'add-model', 'a', '--dir', directory)).err).toContain('secagg fleet upgrade');
  });
});

describe('tasks', () => {
  const run = (name: string, line: string) => secagg(...line.split(' '), '--dir', join(folder, name));
  const init = (name: string, options: string) =>
    run(name, `fleet init demo --cluster eu --coordinator http://127.0.0.1:${getPort(server)} ${options}`);

  it.each([
    ['a pair as a task', '--models a --tasks a:chat', 'without the model'],
    ['a long name', `--models a --tasks ${'x'.repeat(1000)}`, 'characters'],
    ['tasks for vectors', '--vector-length 4 --l2-bound 1 --tasks chat', '--tasks requires'],
  ])('rejects %s before it creates the fleet', async (_, options, problem) => {
    expect((await init('rejected', options)).err).toContain(problem);
    expect(existsSync(join(folder, 'rejected'))).toBe(false);
  });
});
