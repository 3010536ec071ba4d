import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { listen } from '@secagg/test-support/ports';
import { json, secagg } from '../../test/support/secagg';

/** A node's responses, without aliases and with the aliases from the request. */
const now = {
  catalogue: 'announced',
  listed: 2,
  unlisted: 5,
  keys: [
    {
      key: 'gpt-4o-2024:chat',
      waiting: 4,
      counts_as: 'gpt-4o-2024:chat',
      verdict: 'unknown_model',
      nearest: 'gpt-4o:chat',
    },
    { key: 'gpt-4o:chat', waiting: 2, counts_as: 'gpt-4o:chat', verdict: 'listed' },
    { key: 'x:y:z', waiting: 1, counts_as: 'x:y:z', verdict: 'no_key' },
  ],
  models: ['gpt-4o', 'llama3'],
  tasks: ['chat'],
};
const renamed = {
  ...now,
  listed: 6,
  unlisted: 1,
  keys: [{ ...now.keys[0], counts_as: 'gpt-4o:chat', verdict: 'listed' }, ...now.keys.slice(1)],
};

/** A node status with a note for the operator. */
const status = {
  id: 'router-0',
  fleet: null,
  cluster: 'ab',
  observations: { waiting: 7, taken: 0 },
  participations: [],
  last_refusal: null,
  due: [],
  not_ready: [],
  warnings: [],
  privacy: null,
  committee: null,
  missing_keys: {},
  receipts_not_honoured: [],
  coordinator: { reachable: true, last_contact: null, last_problem: null },
  reports: { accepted: 7, skipped: {}, rejected: {}, notes: ['40% of your requests have no task'] },
};

let folder: string;
let server: Server;
let url: string;
let asked: { line: string; body: string }[];

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'secagg-names-'));
  asked = [];
  server = createServer((request, response) => {
    let body = '';
    request.on('data', (chunk: Buffer) => (body += chunk.toString()));
    request.on('end', () => {
      asked.push({ line: `${request.method} ${request.url} ${request.headers.authorization ?? ''}`.trim(), body });
      const refused = body.includes('"*"');
      const answer = refused
        ? {
            type: 'urn:secagg:problem:invalid',
            title: '',
            status: 422,
            code: 'invalid',
            detail: 'models: a pattern is too wide',
          }
        : request.method === 'POST'
          ? renamed
          : request.url === '/v1/status'
            ? status
            : now;
      response
        .writeHead(refused ? 422 : 200, { 'content-type': refused ? 'application/problem+json' : 'application/json' })
        .end(JSON.stringify(answer));
    });
  });
  url = await listen(server);
});
afterEach(async () => {
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
  rmSync(folder, { recursive: true });
});

const aliases = (content: string) => {
  const path = join(folder, 'aliases.json');
  writeFileSync(path, content);
  return path;
};

describe('secagg names', () => {
  it('lists waiting observations with reasons, suggestions and catalogue names', async () => {
    const { status: code, out, err } = await secagg('names', url);
    expect({ code, err }).toEqual({ code: 0, err: '' });
    expect(out.split('\n')).toEqual([
      'catalogue: from the last round',
      'waiting observations: 2 in the catalogue, 5 not',
      '        4  gpt-4o-2024:chat, the model is not in the catalogue, do you mean gpt-4o:chat?',
      '        2  gpt-4o:chat, in the catalogue',
      '        1  x:y:z, invalid name: a task must not contain ":"',
      'models in the catalogue: gpt-4o, llama3',
      'tasks in the catalogue: chat',
      'note: 40% of your requests have no task',
    ]);
    expect(asked.map(({ line }) => line)).toEqual(['GET /v1/names', 'GET /v1/status']);
  });

  it('previews an aliases file without changing the node', async () => {
    const rules = { models: { 'gpt-4o-*': 'gpt-4o' } };
    const { status: code, out } = await secagg('names', url, '--aliases', aliases(JSON.stringify(rules)));
    expect(code).toBe(0);
    expect(out).toContain('waiting observations: 6 in the catalogue, 1 not');
    expect(out).toContain('4  gpt-4o-2024:chat, counts as gpt-4o:chat, in the catalogue');
    expect(asked.map(({ line }) => line)).toEqual(['POST /v1/names']);
    expect(JSON.parse(asked[0].body)).toEqual(rules);
    expect(await json('names', url, '--json', '--aliases', aliases(JSON.stringify(rules)))).toEqual(renamed);
  });

  it("rejects invalid JSON locally and reports the node's errors", async () => {
    const none = await secagg('names', url, '--aliases', aliases('{'));
    expect(none).toMatchObject({
      status: 1,
      out: '',
      err: expect.stringContaining('cannot be read as JSON') as string,
    });
    expect(asked).toEqual([]);
    const refused = await secagg('names', url, '--aliases', aliases('{"models":{"*":"x"}}'));
    expect(refused).toMatchObject({
      status: 1,
      out: '',
      err: expect.stringContaining('a pattern is too wide') as string,
    });
  });

  it('sends the token from --token-file', async () => {
    const token = join(folder, 'token');
    writeFileSync(token, 'correct-horse-battery', { mode: 0o600 });
    await json('names', url, '--json', '--token-file', token);
    expect(asked.map(({ line }) => line)).toEqual(['GET /v1/names Bearer correct-horse-battery']);
  });
});
