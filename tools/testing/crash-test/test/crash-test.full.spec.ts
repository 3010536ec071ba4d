/** Runs a short crash test, and checks that it detects a node that was patched to break durability. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { UnsafeDraw } from '@secagg/test-support/random';
import { CrashFleet } from '@secagg/testbed/crashes/crash-fleet';
import { subject } from '@secagg/testbed/crashes/fixture';
import { DEFAULT_KIND } from '@secagg/testbed/crashes/terms';
import { request } from 'undici';
import { createFixture } from '../src/create-fixture';
import { coordinatorOperations } from '../src/points';
import { canTrace } from '@secagg/testbed/power/strace';
import { findProblems, findScripts, runCrashTest } from './run-crash-test';

jest.setTimeout(900_000);

it('loses no acknowledged data after random kills and power losses', async () => {
  // Without strace, the processes are only killed, and power-loss.spec.ts reports its tests as skipped.
  const args = ['--kills', '14', '--seed', 'power', ...(canTrace() ? ['--power-loss'] : [])];
  const { problems, printed, ...report } = await runCrashTest(args);
  expect({ problems, printed }).toMatchObject({ problems: [] });
  expect(report.kills).toBeGreaterThanOrEqual(14);
  expect(report.kills_at_points).toBeGreaterThan(2);
  expect(report.fleets).toBe(1);
  expect(report.outcomes.published).toBeGreaterThan(0);
  expect(report.receipts).toBeGreaterThan(3);
});

it('detects a node that acknowledges observations before they are durable', async () => {
  // The patch computes the responses in a transaction that it rolls back, sends them, and commits only later.
  // Before the worker thread crashes the node, it gives the main thread time to send them.
  const early = `let response;
    const restoreState = this.rows.saveState();
    try {
      this.tables.transaction(() => {
        response = work(this.rows);
        throw new Error('undone');
      });
    } catch {}
    restoreState();
    void this.commits.enqueue(bytes, () => work(this.rows));
    return Promise.resolve(response);`;
  const wait = `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, process.env.SECAGG_UNSAFE_CRASH_AT ? 4000 : 0);`;
  const directory = 'apps/router-node/src/worker/ingest';
  const enqueue = 'return this.commits.enqueue(bytes, () => work(this.rows));';
  const commit = 'private commitGroup(): void {';
  const edits = [
    { file: `${directory}/report-writer.ts`, find: enqueue, replace: early },
    { file: `${directory}/group-commit.ts`, find: commit, replace: commit + wait },
  ];
  const problems = await findProblems(
    'router-node',
    { name: 'early-acknowledgement', edits },
    'router before-durable:observations-accepted',
  );
  expect(problems).toMatch(
    /batch router-\d-\d+ (was acknowledged before round \d+ but is missing|was never published)|router-\d (holds|reports that \d+ observations missed)/,
  );
});

it('lists every write operation of the coordinator in coordinator-points.ts', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'crash-test-operations-'));
  const fixture = await createFixture(
    new CrashFleet(directory, DEFAULT_KIND),
    new UnsafeDraw('operations'),
    findScripts(),
    () => undefined,
  );
  try {
    const coordinator = subject(fixture, 'coordinator');
    await coordinator.start();
    const reply = await request(`${coordinator.url}/openapi.json`, {
      headers: { authorization: `Bearer ${fixture.fleet.token}` },
    });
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
