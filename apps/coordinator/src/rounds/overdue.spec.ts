import { randomBytes } from 'node:crypto';
import { LocalFleet } from '@secagg/protocol';
import { type TriggeredCluster } from '../cluster-config';
import { checkOverdue } from './overdue';

const MINUTE_MS = 60_000;
const nowMs = Date.UTC(2026, 0, 1);
const { cluster, coordinator } = new LocalFleet({
  routers: 2,
  committee: { size: 1, threshold: 1 },
  random: randomBytes,
  nowMs,
});

it.each([
  ['interval', 17, []],
  ['interval', 18, ['result_overdue']],
  ['manual', 18, []],
])('judges a two-minute %s round that is %i minutes late', (kind, minutes, reasons) => {
  const plan = { cluster, durationMs: 2 * MINUTE_MS, keys: [], fields: [], maxParticipants: 2 };
  const planned = { plan, trigger: { kind } } as unknown as TriggeredCluster;
  const found = checkOverdue(
    coordinator.state,
    planned,
    { expectedMs: nowMs, waitsFor: new Set() },
    nowMs + minutes * MINUTE_MS,
  );
  expect(found.map(({ reason }) => reason)).toEqual(reasons);
});
