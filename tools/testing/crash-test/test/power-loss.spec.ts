/**
 * Tests durability under power loss by tracing real processes with strace, and comparing what they acknowledged with
 * what they had synced. The tests are skipped with a warning if strace is unavailable.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { headerHash } from '@secagg/protocol/internal/core/round/decision';
import { decodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { contributionMessage, receiptMessage } from '@secagg/schema/internal/messages/round';
import { UnsafeDraw } from '@secagg/test-support/random';
import { CrashFleet } from '@secagg/testbed/crashes/crash-fleet';
import { DEFAULT_KIND } from '@secagg/testbed/crashes/terms';
import { HELD_ROUND_MS, HELD_SLOT, sendContributions } from '@secagg/testbed/held-round';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { readFileTree, waitForLog, losePower, restoreFiles } from '@secagg/testbed/power/power-loss';
import { canTrace, wrapInStrace } from '@secagg/testbed/power/strace';
import { runRound } from '@secagg/testbed/crashes/run-round';
import { createFixture } from '../src/create-fixture';
import { retryUntil, subject, type Fixture } from '@secagg/testbed/crashes/fixture';
import { type Acknowledgement, findAcknowledgements } from './acknowledgements';
import { findScripts } from './run-crash-test';

jest.setTimeout(900_000);

const workspace = resolve(__dirname, '../../../..');
const isTraced = canTrace();
if (!isTraced) console.warn('SKIPPED: the power-loss tests require strace and permission to trace processes');
const withStrace = isTraced ? it : it.skip;

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'secagg-power-loss-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

/** Runs a query against a database restored from the given files. */
function queryRows(files: ReadonlyMap<string, Buffer>, root: string, name: string, sql: string): unknown[][] {
  const found = join(directory, 'found');
  restoreFiles(
    found,
    new Map(
      [...files].filter(([path]) => !path.includes('.lock')).map(([path, bytes]) => [path.replace(root, found), bytes]),
    ),
  );
  const database = new DatabaseSync(join(found, name));
  try {
    return database.prepare(sql, { returnArrays: true }).all() as unknown as unknown[][];
  } finally {
    database.close();
  }
}
const toBytes = (value: unknown): Uint8Array => new Uint8Array(value as Uint8Array);

withStrace('discards unsynced SQLite writes and keeps synced ones', async () => {
  const program = join(workspace, 'tools/testing/crash-test/test/write-and-die.cjs');
  const rowsWith = async (synchronous: string): Promise<unknown[][]> => {
    const root = join(directory, synchronous);
    restoreFiles(root, new Map());
    const log = join(directory, `${synchronous}.strace`);
    const [command, ...args] = wrapInStrace(log, [process.execPath, program, join(root, 'a.db'), synchronous]);
    const { pid, signal } = spawnSync(command, args);
    expect(signal).toBe('SIGKILL');
    await losePower(root, new Map(), log, pid);
    return queryRows(readFileTree(root), root, 'a.db', "SELECT count(*) FROM sqlite_master WHERE name = 't'").concat(
      synchronous === 'FULL' ? queryRows(readFileTree(root), root, 'a.db', 'SELECT x FROM t') : [],
    );
  };
  expect(await rowsWith('FULL')).toEqual([[1], [7]]);
  expect(await rowsWith('OFF')).toEqual([[0]]);
});

/** The fields of a member's snapshot that the test checks. */
interface MemberSnapshot {
  seats: [number, { signedBody?: Uint8Array }][];
  rounds: [string, { report?: unknown; vote?: unknown; answered?: Uint8Array }][];
}

/** With the saboteur on the roster, a period needs all six nodes, so the round starts only when all can join it. */
const NODES = 6;

async function traceRound(): Promise<{ fixture: Fixture; logs: Record<string, { log: string; root: string }> }> {
  const clock = new ShiftedClock(directory);
  const fixture = await createFixture(
    new CrashFleet(join(directory, 'fleet'), DEFAULT_KIND, NODES),
    new UnsafeDraw('power'),
    findScripts(),
    (text) => console.error(text),
    {
      // The test counts the members' messages, so the coordinator must not continue without a slow member.
      coordinator: { epochSetupTimeoutMs: 120_000, timings: { reportGraceMs: 20_000, answerGraceMs: 20_000 } },
      nodeEnvironment: { ...HELD_SLOT, ...clock.environment },
    },
  );
  const logs: Record<string, { log: string; root: string }> = {};
  try {
    for (const [name, child] of fixture.subjects)
      await child.start(
        undefined,
        name === 'coordinator' || name === 'router-0' ? { powerLoss: true, sockets: true } : {},
      );
    await retryUntil('an epoch', 60_000, () => fixture.coordinator.currentEpoch());
    const nodes = fixture.fleet.routers.map((id) => subject(fixture, id).url as string);
    await runRound(fixture, 'ordinary', ({ round }) => sendContributions(clock, nodes, round), {
      duration_ms: HELD_ROUND_MS,
    });
    for (const name of ['coordinator', 'router-0']) {
      const child = subject(fixture, name);
      const { pid } = child;
      await child.kill();
      logs[name] = { log: await waitForLog(child.straceFile, pid as number), root: fixture.fleet.dataDir(name) };
    }
  } finally {
    await fixture.end();
  }
  return { fixture, logs };
}

const named = (all: readonly Acknowledgement[], kind: Acknowledgement['kind'], what: RegExp): Acknowledgement[] =>
  all.filter((entry) => entry.kind === kind && what.test(entry.request));
const getBody = (bytes: Buffer): Buffer => bytes.subarray(bytes.indexOf('\r\n\r\n') + 4);

withStrace('syncs all data before a service acknowledges or sends it', async () => {
  const { fixture, logs } = await traceRound();
  expect(fixture.problems).toEqual([]);
  expect([...fixture.rounds.values()]).toMatchObject([{ outcome: 'published', sizes: [NODES] }]);

  const { root } = logs.coordinator;
  const acknowledged = [...findAcknowledgements(logs.coordinator.log, root, new Map())];
  for (const { request, unsynced } of acknowledged) expect({ request, unsynced }).toEqual({ request, unsynced: [] });
  const count = (what: RegExp) => named(acknowledged, 'answered', what).length;
  expect(count(/\/rounds /)).toBe(fixture.rounds.size);
  // A slow machine may need a second attempt at the epoch, in which all members take seats and sign again.
  for (const what of [/seats/, /epoch-signatures/]) expect(count(what)).toBeGreaterThanOrEqual(4);
  for (const what of [/reports/, /votes/, /answers/]) expect(count(what)).toBeGreaterThanOrEqual(3);

  // At the moment of each receipt, the matching contribution must already be durable.
  const receipts = named(acknowledged, 'answered', /contributions/);
  expect(receipts.length).toBeGreaterThanOrEqual(NODES);
  for (const { bytes, files } of receipts) {
    const { router, header_hash } = receiptMessage.decode(signedMessage.decode(getBody(bytes)).body);
    const rows = queryRows(files, root, 'coordinator.db', `SELECT bytes FROM contributions WHERE router = '${router}'`);
    const hashes = rows.map(([stored]) => headerHash(contributionMessage.decode(toBytes(stored)).header));
    expect(hashes).toEqual([header_hash]);
  }

  const member = logs['router-0'];
  const promised = [...findAcknowledgements(member.log, member.root, new Map())];
  for (const { request, unsynced } of promised) {
    // The worker thread can be writing observations while the main thread sends an unrelated committee message.
    const needsObservations = /observations|contributions/.test(request);
    const relevant = unsynced.filter((path) => needsObservations || !path.includes('observations.db'));
    expect({ request, unsynced: relevant }).toEqual({ request, unsynced: [] });
  }
  expect(named(promised, 'answered', /observations/).length).toBeGreaterThanOrEqual(1);
  const eventsAt = ({ files }: Acknowledgement, name: string, type: string): unknown[] =>
    queryRows(files, member.root, name, `SELECT body FROM event WHERE type = '${type}'`).map(([body]) =>
      decodeCanonical(toBytes(body)),
    );
  // The contribution is durable before it is sent, so a retry after a crash sends the same bytes.
  const [contribution] = named(promised, 'sent', /contributions/);
  expect(eventsAt(contribution, 'router.db', 'contribution-prepared')).toMatchObject([
    { bytes: new Uint8Array(getBody(contribution.bytes)) },
  ]);
  // A second attempt at the epoch produces more events, so a snapshot may have replaced them.
  const snapshotAt = ({ files }: Acknowledgement): MemberSnapshot => {
    const [row] = queryRows(files, member.root, 'committee.db', 'SELECT body FROM snapshot');
    return row ? (decodeCanonical(toBytes(row[0])) as MemberSnapshot) : { seats: [], rounds: [] };
  };
  for (const [what, type, inSnapshot] of [
    [/seats/, 'seat-made', ({ seats }) => seats.length],
    [/epoch-signatures/, 'epoch-body-signed', ({ seats }) => seats.filter(([, { signedBody }]) => signedBody).length],
    [/reports/, 'reported', ({ rounds }) => rounds.filter(([, { report }]) => report).length],
    [/votes/, 'voted', ({ rounds }) => rounds.filter(([, { vote }]) => vote).length],
    [/answers/, 'answered', ({ rounds }) => rounds.filter(([, { answered }]) => answered).length],
  ] satisfies [RegExp, string, (snapshot: MemberSnapshot) => number][]) {
    const [first] = named(promised, 'sent', what);
    // A round needs only three of the four members, and the traced member is the slowest.
    if (!first && ['reported', 'voted', 'answered'].includes(type)) continue;
    const kept = eventsAt(first, 'committee.db', type).length + inSnapshot(snapshotAt(first));
    expect({ type, kept }).toEqual({ type, kept: 1 });
  }
});
