import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { createTasks } from '@secagg/fixtures/tasks';
import { createMetrics } from '@secagg/metrics';
import { evidenceOfTwo } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type PartyId, SecaggError } from '@secagg/schema';
import { receiptMessage } from '@secagg/schema/internal/messages/round';
import { pino } from 'pino';
import { useTestFolder } from '../../test/support/test-directory';
import { Database } from '@secagg/journal/sqlite';
import { MisbehaviourTable } from '../store/router/evidence';
import { routerMigrations } from '../store/router/router-migrations';
import { MisbehaviourTracker } from './misbehaviour-tracker';

const random = (length: number) => new Uint8Array(randomBytes(length));
const nowMs = 1_800_000_000_000;
const directory = useTestFolder();

it('persists valid evidence once and excludes parties according to the policy', async () => {
  const fleet = new LocalFleet({ routers: 1, committee: { size: 1, threshold: 1 }, random, nowMs });
  const { view } = fleet;
  const { id, secretKey } = fleet.coordinator.context.identity;
  const body = {
    v: 1 as const,
    fleet: view.fleet,
    cluster: fleet.cluster,
    round: 1 as never,
    config_hash: random(32),
    router: 'router-0' as PartyId,
    coordinator: id,
  };
  const receipt = () => signDocument(receiptMessage, view.fleet, { ...body, header_hash: random(32) }, secretKey);
  const evidence = evidenceOfTwo(view, {
    kind: 'two-receipts',
    party: id,
    statements: [receipt(), receipt()],
  }) as Uint8Array;
  const metrics = createMetrics({ app: 'router-node', processMetrics: false });
  const open = () => {
    const database = Database.open(join(directory(), 'router.db'), routerMigrations);
    const table = new MisbehaviourTable(database);
    return {
      database,
      table,
      misbehaviour: new MisbehaviourTracker(table, metrics, pino({ level: 'silent' }), createTasks(), () => nowMs),
    };
  };
  // Evidence is stored after a temporary lock is released.
  jest.useFakeTimers();
  let isLocked = true;
  const put = jest.fn(() => {
    if (isLocked) throw new SecaggError('unavailable', 'another process has locked the database');
    return true;
  });
  const tasks = createTasks();
  const later = new MisbehaviourTracker({ put } as never, metrics, pino({ level: 'silent' }), tasks, () => nowMs);
  later.record(view.authorityKey, evidence);
  await jest.advanceTimersByTimeAsync(120_000);
  expect(tasks.listConditions('node_owner')).toMatchObject([{ detail: expect.stringMatching(/evidence.*locked/) }]);
  isLocked = false;
  await jest.runOnlyPendingTimersAsync();
  expect(put).toHaveLastReturnedWith(true);
  expect(tasks.listConditions('node_owner')).toEqual([]);
  jest.useRealTimers();

  const before = open();
  before.misbehaviour.record(view.authorityKey, evidence.slice(1));
  before.misbehaviour.record(random(32), evidence);
  expect(before.table.list()).toEqual([]);
  before.misbehaviour.record(view.authorityKey, evidence);
  before.misbehaviour.record(view.authorityKey, evidence);
  before.database.close();
  const { database, table, misbehaviour } = open();
  expect(table.list()).toMatchObject([{ kind: 'two-receipts', party: id, round: 1, atMs: nowMs }]);
  expect(table.message('two-receipts', id, table.list()[0].serial)).toEqual(evidence);
  expect(await metrics.exposition()).toContain('secure_agg_misbehaviour_proven_total{kind="two-receipts"} 2');

  const excluding = { ...view, policy: { ...view.policy, misbehaviour: 'exclude' as const } };
  const renewed = {
    ...excluding,
    certificates: new Map(
      [...view.certificates].map(([party, certificate]) => [party, { ...certificate, public_key: random(32) }]),
    ),
  };
  expect(() => misbehaviour.check(view, id)).not.toThrow();
  expect(() => misbehaviour.check(renewed, id)).not.toThrow();
  expect(() => misbehaviour.check(excluding, 'router-0')).not.toThrow();
  expect(() => misbehaviour.check(excluding, id)).toThrow('excluded for proven misbehaviour');
  database.close();
});
