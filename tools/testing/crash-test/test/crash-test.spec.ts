/** Runs a short crash test, and checks that it detects services that were patched to break durability. */
import { bundled } from '@secagg/testbed/bundles';
import { UnsafeDraw } from '@secagg/test-support/random';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { request } from 'undici';
import { crashTest } from '../src/crash-test';
import { CrashFleet } from '@secagg/testbed/crashes/crash-fleet';
import { parseCommandLine } from '../src/options';
import { coordinatorOperations } from '../src/points';
import { createFixture, type Scripts } from '../src/create-fixture';
import { subject } from '@secagg/testbed/crashes/fixture';

jest.setTimeout(900_000);

let scripts: Scripts;
const altered: string[] = [];

beforeAll(async () => {
  scripts = {
    coordinator: await bundled('coordinator'),
    routerNode: await bundled('router-node'),
    cli: await bundled('cli'),
  };
});
afterAll(() => altered.forEach((file) => rmSync(file, { recursive: true, force: true })));

const run = async (args: string[], services = scripts) => {
  const printed: string[] = [];
  const report = await crashTest(parseCommandLine(args), { scripts: services, print: (text) => printed.push(text) });
  const directory = /databases and logs are in (.*)/.exec(printed.join('\n'))?.[1];
  if (report.failures > 0 && directory !== undefined && services !== scripts)
    rmSync(directory, { recursive: true, force: true });
  return { ...report, printed };
};

/** Creates a patched copy of a service. The copy is placed next to the original so that its packages still resolve. */
function alter(script: string, name: string, replacements: readonly [from: RegExp, to: string][]): string {
  const directory = join(script, `../../${name}-${process.pid}`);
  cpSync(join(script, '..'), directory, { recursive: true });
  altered.push(directory, `${directory}.compiled`);
  const files = readdirSync(directory).filter((file) => file.endsWith('.cjs'));
  for (const [from, to] of replacements) {
    const found = files.filter((file) => from.test(readFileSync(join(directory, file), 'utf8')));
    expect(found).toHaveLength(1);
    const file = join(directory, found[0]);
    writeFileSync(file, readFileSync(file, 'utf8').replace(from, to));
  }
  return join(directory, 'main.js');
}

it('finds no lost or duplicated data after random kills', async () => {
  const { problems, printed, kills, outcomes, receipts, fleets } = await run(['--kills', '12', '--seed', 'ci']);
  expect({ problems, printed }).toMatchObject({ problems: [] });
  expect(kills).toBeGreaterThanOrEqual(12);
  expect(fleets).toBe(1);
  expect(outcomes.published).toBeGreaterThan(0);
  expect(receipts).toBeGreaterThan(3);
});

it('triggers a seed transfer to reach its crash point', async () => {
  const { problems, printed, killed } = await run(['--matrix', '--only', 'in-send:transfer', '--seed', 'ci']);
  expect({ problems, printed }).toMatchObject({ problems: [] });
  expect(killed).toEqual({ 'member in-send:transfer': 1 });
});

it('detects a coordinator that issues receipts before contributions are durable', async () => {
  const coordinator = alter(scripts.coordinator, 'receipts-early', [
    [/await settled\?\.\(\);/, ''],
    [
      /settle\d*\.push\(\(\) => pending\.resolve\(step\.reply\)\);/,
      'pending.resolve(step.reply); await new Promise((sent) => setTimeout(sent, 100));',
    ],
  ]);
  const { problems } = await run(['--matrix', '--only', 'before-durable:contribution-accepted', '--seed', 'ci'], {
    ...scripts,
    coordinator,
  });
  expect(problems.join('\n')).toMatch(
    /the acknowledged contribution of router-\d is missing in round|contributions, and \d were acknowledged/,
  );
});

it('detects a node that acknowledges observations before they are durable', async () => {
  // The patch computes the responses in a transaction that it rolls back, sends them, and commits only later.
  // Before the worker thread crashes the node, it gives the main thread time to send them.
  const early = `    this.told = !this.told;
    if (this.told) {
      const answers = [];
      try {
        this.tables.transaction(() => {
          for (const { add, resolve } of this.pending) answers.push([resolve, add()]);
          throw new Error("undone");
        });
      } catch {}
      this.rows.recount();
      for (const [resolve, answer] of answers) resolve(answer);
      return false;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, process.env.SECAGG_UNSAFE_CRASH_AT ? 4000 : 0);
`;
  const routerNode = alter(scripts.routerNode, 'accepts-early', [
    [/( +flush\(\) \{\n)( +const group\d* = \[\];\n)/, `$1${early}$2`],
  ]);
  const { problems } = await run(
    ['--matrix', '--only', 'router before-durable:observations-accepted', '--seed', 'ci'],
    { ...scripts, routerNode },
  );
  expect(problems.join('\n')).toMatch(
    /batch router-\d-\d+ (was acknowledged before round \d+ but is missing|was never published)|router-\d holds/,
  );
});

it('lists every write operation of the coordinator in coordinator-points.ts', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'crash-test-operations-'));
  const fixture = await createFixture(
    new CrashFleet(directory, 'exact'),
    new UnsafeDraw('operations'),
    scripts,
    () => undefined,
  );
  try {
    const coordinator = subject(fixture, 'coordinator');
    await coordinator.start();
    const reply = await request(`${coordinator.url}/openapi.json`);
    const { paths } = (await reply.body.json()) as { paths: Record<string, Record<string, { operationId: string }>> };
    const served = Object.values(paths).flatMap((methods) =>
      Object.entries(methods).map(([method, { operationId }]) => ({ method, operationId })),
    );
    const writes = served.filter(({ method }) => method !== 'get').map(({ operationId }) => operationId);
    expect(writes.filter((id) => !coordinatorOperations.includes(id))).toEqual([]);
    const ids = served.map(({ operationId }) => operationId);
    expect(coordinatorOperations.filter((id) => !ids.includes(id))).toEqual([]);
    await coordinator.stop();
    expect(fixture.problems).toEqual([]);
  } finally {
    await fixture.end();
    rmSync(directory, { recursive: true, force: true });
  }
});
