/** Tests backups of running services, and how a restored router, committee member and coordinator behave. */
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { cpSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import Libsql from 'libsql';
import { kill, type Running, TrialFleet } from '../support/trial-fleet';

const ids = ['router-0', 'router-1', 'router-2', 'router-3'];
const plan = { minParticipantsPerGroup: 2, maxParticipants: 4, privacy: { epsilon: 0.5 } };
const timings = { reportGraceMs: 1000, answerGraceMs: 1000, proposalTimeoutMs: 2000, undecidedTimeoutMs: 4000 };
const fleet = new TrialFleet(ids);
const { secagg, at, status, observe, outcome, settled, startRound, node } = bound(fleet);
let port: number;

afterAll(() => fleet.remove());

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
  await fleet.startNode('router-3', { SECAGG_DATA_DIR: dataDir });
}

/**
 * A restored coordinator rejects new rounds for one second. Wait for that, because the client's retry could come after
 * the request has exceeded this fleet's short clock tolerance.
 */
async function startRoundAfterRestore(durationMs: number): Promise<number> {
  await pause(1100);
  return startRound(durationMs);
}

it('backs up a node and the coordinator during a round', async () => {
  await fleet.create([
    '--committee',
    '4',
    '--threshold',
    '2',
    '--min-participants',
    '2',
    '--assumed-colluders',
    '0',
    '--clock-tolerance-s',
    '2',
  ]);
  port = await freePort();
  await fleet.startCoordinator(plan, { port, timings });
  await Promise.all(ids.map((id) => fleet.startNode(id)));
  await fleet.startEpoch();
  await observe('router-3', 7);
  // The round is given enough time to stay open while the backups are made.
  const round = await startRound(8000);
  await eventually('its contribution', async () => (await status('router-3')).observations.taken === 7);
  await observe('router-3', 5);

  expect(await secagg('backup', 'data-router-3', 'router-3.backup')).toMatchObject({ service: 'router-node' });
  expect(await secagg('backup', 'data-coordinator', 'coordinator.backup')).toMatchObject({ service: 'coordinator' });
  await expect(secagg('backup', 'data-router-3', 'router-3.backup')).rejects.toThrow('already exists');
  for (const name of ['router-3.backup', 'coordinator.backup']) expect(statSync(at(name)).mode & 0o777).toBe(0o600);
  expect(listTables('router-3.backup')).not.toContain('epoch_secret');
  expect(readFileSync(at('router-3.backup')).includes('"latency_s"')).toBe(false);
  expect(await outcome(round)).toMatchObject({ phase: 'published', contributions: 4 });
  await settled('router-3', round);
});

it('restores a node without budget, pending observations or committee seat', async () => {
  const second = await startRound(30_000);
  expect(await outcome(second)).toMatchObject({ phase: 'published', contributions: 4 });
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

  await pause(2100);
  await observe('router-3', 3);
  const third = await startRound(5000);
  expect(await outcome(third)).toMatchObject({ phase: 'published', contributions: 3 });
  expect((await status('router-3')).last_refusal).toMatchObject({ round: third, code: 'budget_exhausted' });
  expect(node('router-3').log()).toMatch(/"code":"no_seat".*work rejected/);

  await fleet.startEpoch();
  const before = node('router-3').log().length;
  expect(await outcome(await startRound(5000))).toMatchObject({ phase: 'published', contributions: 3 });
  await eventually('its answer in the new epoch', () =>
    /decision answered|contributions checked/.test(node('router-3').log().slice(before)),
  );
});

it('lets a node restored with --assume-spent-rho join only later rounds', async () => {
  const open = await startRound(40_000);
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
  expect(await outcome(open)).toMatchObject({ phase: 'published', contributions: 3 });

  await observe('router-3', 2);
  const next = await startRound(20_000);
  expect(await outcome(next)).toMatchObject({ phase: 'published', contributions: 4 });
  await settled('router-3', next);
  expect((await status('router-3')).observations).toEqual({ waiting: 0, taken: 0 });
});

it('resumes a restored coordinator above any number it may have used', async () => {
  if (fleet.coordinator) await kill(fleet.coordinator);
  const known = await rounds('router-0');
  await secagg('restore', 'coordinator.backup', 'data-coordinator-again');
  await fleet.startCoordinator(plan, { port, timings, dataDir: 'data-coordinator-again' });
  expect(fleet.coordinator?.log()).toMatch(/restored from a backup/);
  await fleet.startEpoch();
  const round = await startRoundAfterRestore(8000);
  expect(round).toBeGreaterThan(Math.max(...known, 4096));
  expect(await outcome(round)).toMatchObject({ phase: 'published' });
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
  await expect(fleet.startCoordinator(plan, { port, timings, dataDir: 'data-coordinator-future' })).rejects.toThrow(
    /behind the backup.*--assume-rounds/,
  );
  await secagg('restore', 'coordinator.backup', 'data-coordinator-stated', '--assume-rounds', '500000');
  await fleet.startCoordinator(plan, { port, timings, dataDir: 'data-coordinator-stated' });
  await fleet.startEpoch();
  const round = await startRoundAfterRestore(3000);
  expect(round).toBeGreaterThan(500_000);
  // An open round would prevent the next test from starting one.
  await outcome(round);
});

it('detects a coordinator rollback and resumes above the answered rounds', async () => {
  const [before] = await rounds('router-0');
  await kill(fleet.coordinator as Running);
  // Make an unmarked copy, like a disk image, and then run a round that the copy lacks.
  cpSync(at('data-coordinator-stated'), at('data-image'), { recursive: true });
  await fleet.startCoordinator(plan, { port, timings, dataDir: 'data-coordinator-stated' });
  const lost = await startRound(8000);
  expect(await outcome(lost)).toMatchObject({ phase: 'published' });
  await settled('router-0', lost);
  expect(lost).toBeGreaterThan(before);

  await kill(fleet.coordinator as Running);
  await fleet.startCoordinator(plan, { port, timings, dataDir: 'data-image' });
  await eventually('a node to report the rollback', () =>
    /database rollback detected/.test(fleet.coordinator?.log() ?? ''),
  );
  // Earlier restores cause this warning for other rounds. Any node may be first, and it logs only after the response.
  const warning = new RegExp(`"round":${lost},.*seems to have forgotten a round`);
  await eventually('a node to log the lost round', () => ids.some((id) => warning.test(node(id).log())));
  await fleet.startEpoch();
  const next = await startRoundAfterRestore(8000);
  expect(next).toBeGreaterThan(lost);
  expect(await outcome(next)).toMatchObject({ phase: 'published' });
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
