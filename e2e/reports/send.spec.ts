/** Sends exports to the nodes of a fleet with periods, whose rounds publish exact sums. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { listen } from '@secagg/test-support/ports';
import { type SendReport } from '../../apps/cli/src/send/report';
import { Fleet } from '../support/fleet';

jest.setTimeout(600_000);

const PROMPT = 'Translate the secret recipe';
const fleet = new Fleet(['a', 'b', 'c']);

function save(name: string, lines: readonly string[]): string {
  writeFileSync(fleet.at(name), lines.join('\n'));
  return fleet.at(name);
}
const saveTable = (name: string, rows: readonly string[]): string =>
  save(name, ['timestamp,model,success,latency_s', ...rows]);
const createRows = (count: number, ageMs: number): string[] =>
  Array<string>(count).fill(`${new Date(Date.now() - ageMs).toISOString()},m,true,1`);

async function send(id: string, paths: readonly string[], url?: string) {
  const [own, ...token] = fleet.selectNode(id);
  const args = [findShippedProgram('cli'), 'send', ...paths, '--node', url ?? own, ...token, '--json'];
  const child = spawn(process.execPath, args, { cwd: fleet.root });
  const [out, err, [status]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')]);
  return { status, err, ...(out ? (JSON.parse(out) as SendReport).nodes[0] : {}) };
}

async function countRound(): Promise<number | undefined> {
  const { signal } = await fleet.readResult(await fleet.runRound());
  return signal.reward_signals['m:general']?.total_samples;
}

beforeAll(() => fleet.start({ options: '--models m --every-s 21600', isExact: true, minRouters: 3 }));
afterAll(() => fleet.close());

it('counts each call of overlapping exports in one round', async () => {
  await fleet.skipTo(Date.now() + 5 * HOUR_MS);
  const [old, first, second, third] = [createRows(9, 7 * HOUR_MS), ...[3, 2, 1].map((age) => createRows(100, age))];
  mkdirSync(fleet.at('exports'));
  saveTable('exports/1.csv', [...old, ...first, ...second, ',m,true,1']);
  saveTable('exports/2.csv', second);
  const skipped = { too_old: 9, no_time: 1 };
  expect(await send('a', [fleet.at('exports')])).toMatchObject({ status: 0, accepted: 200, duplicate: 100, skipped });
  expect(await countRound()).toBe(200);
  expect(await send('a', [saveTable('3.csv', [...second, ...third])])).toMatchObject({ accepted: 100, duplicate: 100 });
  expect(await countRound()).toBe(100);
});

describe("with LiteLLM's log", () => {
  const createAttempt = (call: string, attempt: number, startS: number): string =>
    JSON.stringify({
      ...{ id: `${call}-${attempt}`, litellm_call_id: call, call_type: 'acompletion', model: 'm', model_group: 'm' },
      ...{ status: attempt === 1 ? 'failure' : 'success', startTime: startS + attempt, endTime: startS + attempt + 1 },
      messages: [{ role: 'user', content: PROMPT }],
    });
  const saveAttempts = (call: string): string[] => {
    const startS = Math.floor(Date.now() / 1000) - 60;
    return [1, 2].map((attempt) => save(`${call}-${attempt}.jsonl`, [createAttempt(call, attempt, startS)]));
  };

  it('counts a call once if its retry is in the next export', async () =>
    expect(await send('b', saveAttempts('retried'))).toMatchObject({ accepted: 1, duplicate: 1 }));

  it('sends no prompt, and can repeat a batch whose response was lost', async () => {
    const bodies: string[] = [];
    const proxy = createServer((request, response) => {
      void text(request).then(async (body) => {
        const init = {
          method: request.method,
          headers: { 'content-type': 'application/x-ndjson' },
          body: body || null,
        };
        const reply = await fleet.fetch(fleet.node('b').url + request.url, init);
        const replyBody = await reply.text();
        if (body === '') return void response.writeHead(reply.status).end(replyBody);
        bodies.push(body);
        response.destroy();
      });
    });
    const paths = saveAttempts('interrupted').slice(0, 1);
    const interrupted = await send('b', paths, await listen(proxy)).finally(() => proxy.close());
    expect(interrupted).toMatchObject({ status: 1, unsent: 1, err: expect.stringContaining('repeat this command') });
    expect(bodies[0]).toContain('"model":"m"');
    expect(bodies.join()).not.toMatch(/secret|recipe/);
    expect(await send('b', paths)).toMatchObject({ status: 0, accepted: 0, duplicate: 1 });
  });
});

it('sends nothing if the success rate of one file is unknown', async () => {
  const valid = saveTable('valid.csv', createRows(5, 0));
  const failures = createRows(50, 0).map((row) => row.replace('true,1', 'false,-1'));
  const biased = saveTable('biased.csv', [...createRows(50, 0), ...failures]);
  expect(await send('c', [valid, biased])).toEqual({ status: 1, err: expect.stringContaining('is unknown, because') });
  expect((await fleet.status('c')).reports?.accepted).toBe(0);
});

it('fails if every call is too old', async () =>
  expect(await send('c', [saveTable('old.csv', createRows(5, 7 * HOUR_MS))])).toMatchObject({
    status: 1,
    accepted: 0,
  }));

it('stops if a gateway reports to the node', async () => {
  await fleet.node('c').client.postObservations([{ model: 'm', task: 'general', success: true }]);
  const path = saveTable('late.csv', createRows(5, 0));
  expect(await send('c', [path])).toEqual({ status: 1, err: expect.stringContaining('reports from a gateway') });
});
