/** Tests backups of running services, and how a restored router, committee member and coordinator behave. */
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { cpSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import Libsql from 'libsql';
import { LATE_SLOT } from '../support/send-slot';
import { kill, type Running, TrialFleet } from '../support/trial-fleet';

const ids = ['router-0', 'router-1', 'router-2', 'router-3'];
const unrestored = ids.slice(0, 3);
/** No round reaches its maximum size, so each one stays open until the test advances the clock. */
const plan = { minParticipantsPerGroup: 2, maxParticipants: 5, privacy: { epsilon: 0.5 } };
/** The grace period lets a slow member report, because the tests read router-3's log. */
const timings = { reportGraceMs: 4000, answerGraceMs: 1000 };
/** This also exceeds the policy's clock tolerance, during which a restored node joins no round. */
const ROUND_MS = 120_000;
const fleet = new TrialFleet(ids);
const { secagg, at, status, observe, outcome, settled, startRound, node } = bound(fleet);
const clock = new ShiftedClock(fleet.folder);
const nodeEnvironment = { ...LATE_SLOT, ...clock.environment };
let shiftMs = 0;
let port: number;

beforeAll(() => {
  // The CLI runs in this process, and must share the services' clock.
  const readRealClock = Date.now.bind(Date);
  jest.spyOn(Date, 'now').mockImplementation(() => readRealClock() + shiftMs);
});
afterAll(() => fleet.remove().finally(() => jest.restoreAllMocks()));

function bound(trial: TrialFleet) {
  return {
    secagg: trial.secagg.bind(trial),
    at: trial.at.bind(trial),
    status: trial.status.bind(trial),
    observe: trial.observe.bind(trial),
    outcome: trial.outcome.bind(trial),
    settled: trial.settled.bind(trial),
    startRound: trial.startRound.bind(trial),
    node: trial.node.bind(trial),
  };
}

const rounds = async (id: string): Promise<number[]> => (await status(id)).participations.map(({ round }) => round);

/** Deletes router-3's data directory and restores its backup into `dataDir`. */
async function restoreNode(dataDir: string, ...options: string[]): Promise<void> {
  await kill(node('router-3'));
  rmSync(at(dataDir), { recursive: true, force: true });
  await secagg('restore', 'router-3.backup', dataDir, ...options);
  expect(statSync(at(dataDir, 'router.db')).mode & 0o777).toBe(0o600);
  expect(existsSync(at(dataDir, 'committee.db'))).toBe(false);
  await fleet.startNode('router-3', { ...nodeEnvironment, SECAGG_DATA_DIR: dataDir });
}

const startCoordinator = (dataDir: string): Promise<Running> =>
  fleet.startCoordinator(plan, { port, timings, dataDir }, clock.environment);

function advanceClock(ms: number): void {
  shiftMs += ms;
  clock.advance(ms);
}

const waitForReceipts = (round: number, senders: readonly string[]): Promise<void> =>
  eventually(`the receipts of round ${round}`, async () =>
    (await Promise.all(senders.map(status))).every(({ participations }) =>
      participations.some((entry) => entry.round === round && entry.state === 'sent'),
    ),
  );

/** Closes a round after the senders have contributed and the other nodes have rejected it. */
async function expectPublished(round: number, senders: readonly string[] = ids): Promise<void> {
  await waitForReceipts(round, senders);
  for (const id of ids.filter((other) => !senders.includes(other)))
    await eventually(`the rejection by ${id}`, async () => (await status(id)).last_refusal?.round === round);
  advanceClock(ROUND_MS);
  expect(await outcome(round)).toMatchObject({ phase: 'published', contributions: senders.length });
}

it('backs up a node and the coordinator during a round', async () => {
  await fleet.create(['--committee', '4', '--threshold', '2', '--min-participants', '2', '--assumed-colluders', '0']);
  port = await freePort();
  await startCoordinator('data-coordinator');
  await Promise.all(ids.map((id) => fleet.startNode(id, nodeEnvironment)));
  await fleet.startEpoch();
  await observe('router-3', 7);
  const round = await startRound(ROUND_MS);
  await waitForReceipts(round, ids);
  expect((await status('router-3')).observations.taken).toBe(7);
  await observe('router-3', 5);

  expect(await secagg('backup', 'data-router-3', 'router-3.backup')).toMatchObject({ service: 'router-node' });
  expect(await secagg('backup', 'data-coordinator', 'coordinator.backup')).toMatchObject({ service: 'coordinator' });
  await expect(secagg('backup', 'data-router-3', 'router-3.backup')).rejects.toThrow('already exists');
  for (const name of ['router-3.backup', 'coordinator.backup']) expect(statSync(at(name)).mode & 0o777).toBe(0o600);
  expect(listTables('router-3.backup')).not.toContain('epoch_secret');
  expect(readFileSync(at('router-3.backup')).includes('"latency_s"')).toBe(false);
  await expectPublished(round);
  await settled('router-3', round);
});

it('restores a node without budget, pending observations or committee seat', async () => {
  const second = await startRound(ROUND_MS);
  await expectPublished(second);
  await settled('router-3', second);
  const spent = (await status('router-3')).privacy?.spent_rho as number;

  await restoreNode('data-router-3');
  const restored = await status('router-3');
  expect(restored.privacy?.remaining_rho).toBe(0);
  expect(restored.due?.find(({ reason }) => reason === 'budget_exhausted')?.action).toContain('restored from a backup');
  await expect(secagg('status', node('router-3').url)).rejects.toThrow(/degraded.*budget_exhausted/s);
  expect(restored.privacy?.spent_rho).toBeGreaterThanOrEqual(spent);
  expect(restored.observations).toEqual({ waiting: 0, taken: 0 });
  // The contribution recorded in the backup is settled as before.
  await settled('router-3', 1);

  advanceClock(ROUND_MS);
  await observe('router-3', 3);
  const third = await startRound(ROUND_MS);
  await expectPublished(third, unrestored);
  expect((await status('router-3')).last_refusal).toMatchObject({ round: third, code: 'budget_exhausted' });
  await eventually('its rejection of the work', () => /"code":"no_seat".*work rejected/.test(node('router-3').log()));

  await fleet.startEpoch();
  const before = node('router-3').log().length;
  await expectPublished(await startRound(ROUND_MS), unrestored);
  await eventually('its answer in the new epoch', () =>
    /decision answered|contributions checked/.test(node('router-3').log().slice(before)),
  );
});

it('lets a node restored with --assume-spent-rho join only later rounds', async () => {
  const open = await startRound(ROUND_MS);
  await eventually(
    'its contribution or rejection',
    async () => (await status('router-3')).last_refusal?.round === open,
  );
  await restoreNode('data-router-3-again', '--assume-spent-rho', '0.1');
  await eventually('its rejection', async () => (await status('router-3')).last_refusal?.code === 'stale_round');
  expect((await status('router-3')).last_refusal?.round).toBe(open);
  const { privacy } = await status('router-3');
  expect(privacy?.spent_rho).toBeGreaterThan(0.1);
  expect(privacy?.remaining_rho).toBeGreaterThan(0);
  await expectPublished(open, unrestored);

  await observe('router-3', 2);
  const next = await startRound(ROUND_MS);
  await expectPublished(next);
  await settled('router-3', next);
  expect((await status('router-3')).observations).toEqual({ waiting: 0, taken: 0 });
});

it('resumes a restored coordinator above any number it may have used', async () => {
  if (fleet.coordinator) await kill(fleet.coordinator);
  const known = await rounds('router-0');
  await secagg('restore', 'coordinator.backup', 'data-coordinator-again');
  await startCoordinator('data-coordinator-again');
  expect(fleet.coordinator?.log()).toMatch(/restored from a backup/);
  await fleet.startEpoch();
  const round = await startRound(ROUND_MS);
  expect(round).toBeGreaterThan(Math.max(...known, 4096));
  await expectPublished(round);
});

it('honours --assume-rounds and rejects a clock that is behind the backup', async () => {
  if (fleet.coordinator) await kill(fleet.coordinator);
  await expect(secagg('restore', 'coordinator.backup', 'data-x', '--assume-spent-rho', '1')).rejects.toThrow(
    'only to a router-node',
  );
  await expect(secagg('restore', 'router-3.backup', 'data-x', '--assume-rounds', '1')).rejects.toThrow(
    'only to a coordinator',
  );
  await secagg('restore', 'coordinator.backup', 'data-coordinator-future');
  const mark = new Libsql(at('data-coordinator-future', 'coordinator.db'));
  mark.prepare('UPDATE backup_mark SET made_at_ms = ?').run([Date.now() + 3_600_000]);
  mark.close();
  await expect(startCoordinator('data-coordinator-future')).rejects.toThrow(/behind the backup.*--assume-rounds/);
  await secagg('restore', 'coordinator.backup', 'data-coordinator-stated', '--assume-rounds', '500000');
  await startCoordinator('data-coordinator-stated');
  await fleet.startEpoch();
  const round = await startRound(ROUND_MS);
  expect(round).toBeGreaterThan(500_000);
  // An open round would prevent the next test from starting one.
  await expectPublished(round);
});

it('detects a coordinator rollback and resumes above the answered rounds', async () => {
  const [before] = await rounds('router-0');
  await kill(fleet.coordinator as Running);
  // Make an unmarked copy, like a disk image, and then run a round that the copy lacks.
  cpSync(at('data-coordinator-stated'), at('data-image'), { recursive: true });
  await startCoordinator('data-coordinator-stated');
  const lost = await startRound(ROUND_MS);
  await expectPublished(lost);
  await settled('router-0', lost);
  expect(lost).toBeGreaterThan(before);

  await kill(fleet.coordinator as Running);
  await startCoordinator('data-image');
  await eventually('a node to report the rollback', () =>
    /database rollback detected/.test(fleet.coordinator?.log() ?? ''),
  );
  // Earlier restores cause this warning for other rounds. Any node may be first, and it logs only after the response.
  const warning = new RegExp(`"round":${lost},.*seems to have forgotten a round`);
  await eventually('a node to log the lost round', () => ids.some((id) => warning.test(node(id).log())));
  await fleet.startEpoch();
  const next = await startRound(ROUND_MS);
  expect(next).toBeGreaterThan(lost);
  await expectPublished(next);
  expect(await secagg('evidence', 'list', fleet.origin, '--authority', 'fleet/authority.pub', '--json')).toMatchObject({
    evidence: [],
  });
});

it('rejects invalid backups and restores that would bring back votes', async () => {
  await expect(secagg('restore', 'router-3.backup', 'data-router-0')).rejects.toThrow('router.db already exists');
  writeFileSync(at('noise'), Buffer.alloc(10_000, 7));
  await expect(secagg('restore', 'noise', 'data-new')).rejects.toThrow();
  await kill(node('router-0'));
  for (const name of ['router.db', 'committee.db'])
    await expect(secagg('restore', `data-router-0/${name}`, 'data-new')).rejects.toThrow(/not made by|not a backup/);
  expect(existsSync(at('data-new', 'router.db'))).toBe(false);
  await expect(secagg('backup', '.', 'nothing')).rejects.toThrow('neither');
});

function listTables(file: string): string[] {
  const database = new Libsql(at(file));
  const tables = (
    database.prepare("SELECT name FROM sqlite_master WHERE type = 'table'").all([]) as { name: string }[]
  ).map(({ name }) => name);
  database.close();
  return tables;
}
