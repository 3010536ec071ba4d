import { randomBytes } from 'node:crypto';
import { type Fruitless } from '@secagg/protocol/internal/core/coordinator/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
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
const plan = { cluster, durationMs: 2 * MINUTE_MS, keys: [], fields: [], maxParticipants: 2 };

it.each([
  ['interval', 17, []],
  ['interval', 18, ['result_overdue']],
  ['manual', 18, []],
])('judges a two-minute %s round that is %i minutes late', (kind, minutes, reasons) => {
  const planned = { plan, trigger: { kind } } as unknown as TriggeredCluster;
  const found = checkOverdue(
    coordinator.state,
    planned,
    { expectedMs: nowMs, waitsFor: new Set() },
    true,
    nowMs + minutes * MINUTE_MS,
  );
  expect(found.map(({ reason }) => reason)).toEqual(reasons);
});

describe.each([
  ['one round, an hour ago', 1, 60],
  ['two rounds in a row', 2, 3],
])('when the next round is not due after %s', (_, fruitless, minutes) => {
  function listReasons(why: Fruitless, skippedTo = new Map<string, number>()): string[] {
    const past = { announced: fruitless, announcedAtMs: nowMs, ended: fruitless, fruitless, why };
    const numbering = { ...coordinator.state.numbering, skippedTo };
    const state = { ...coordinator.state, numbering, pastRounds: new Map([[cluster, past]]) };
    const planned = { plan, trigger: { kind: 'interval' } } as unknown as TriggeredCluster;
    const next = { expectedMs: nowMs + 360 * MINUTE_MS, waitsFor: new Set<never>() };
    return checkOverdue(state, planned, next, true, nowMs + minutes * MINUTE_MS).map(({ reason }) => reason);
  }

  it('reports no problem if every pair was withheld', () => expect(listReasons('all_withheld')).toEqual([]));

  it('reports no problem if a restore may have lost later results', () =>
    expect(listReasons('no_decision', new Map([[cluster, 5000]]))).toEqual([]));

  it.each(['too_few_routers', 'no_decision'] as const)('reports an overdue result after %s', (why) =>
    expect(listReasons(why)).toEqual(['result_overdue']),
  );
});

describe('when a round is late', () => {
  const planned = { plan, trigger: { kind: 'interval' } } as unknown as TriggeredCluster;

  it.each([
    ['advises starting it', 'interval', true, ['round', 'start', '--cluster', cluster]],
    ['does not advise a start that would come too early', 'interval', false, undefined],
    ['does not advise a start that has just been rejected', 'policy', true, undefined],
  ] as const)('%s', (_, wait, canStart, command) => {
    const next = { expectedMs: nowMs, waitsFor: new Set([wait]) };
    const [{ remedies }] = checkOverdue(coordinator.state, planned, next, canStart, nowMs + 60 * MINUTE_MS);
    expect(remedies.map((remedy) => remedy.command)).toEqual([command]);
  });
});
