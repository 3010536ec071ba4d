/** The coordinator requests no seat for a setup that it has abandoned, because members would have to reject it. */
import { DAY_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { startEpoch } from '../src/core/coordinator/epochs';
import { resumeFromBackup } from '../src/core/coordinator/numbering';
import { workFor } from '../src/core/coordinator/work';
import { type LocalFleet } from '../src/local/local-fleet';
import { now, quietFleet } from './support/scenario';

let fleet: LocalFleet;
beforeEach(() => {
  fleet = quietFleet(4, 2, 4);
  fleet.coordinator.commit(startEpoch(fleet.coordinator.state, MINUTE_MS, now));
});

function listWork(nowMs = now): string[] {
  const { state, context } = fleet.coordinator;
  const { items } = workFor(state, context, fleet.members[0].identity.id, nowMs, {
    outcomes: true,
  });
  return items.map(({ kind }) => kind);
}

function renew(document: 'policy' | 'roster'): void {
  const { state } = fleet.coordinator;
  state.view = { ...state.view, [document]: { ...state.view[document], version: state.view[document].version + 1 } };
}

function restore(): void {
  fleet.coordinator.commit(resumeFromBackup(fleet.coordinator.state, { madeAtMs: now }, now));
}

it.each<[string, () => void]>([
  ['a new policy', () => renew('policy')],
  ['a new roster', () => renew('roster')],
  ['a restore', restore],
])('withdraws the offer of a seat after %s', (_, abandon) => {
  expect(listWork()).toEqual(['seat']);
  abandon();
  expect(listWork()).toEqual([]);
});

it.each([
  ['has expired', now + DAY_MS],
  ['began under a fast clock', now - 400 * DAY_MS],
])('offers no seat if the setup %s', (_, nowMs) => expect(listWork(nowMs)).toEqual([]));

describe('when the members have been proposed', () => {
  beforeEach(() => {
    for (const member of fleet.members) member.work(fleet.coordinator, now);
  });

  it('still requests signatures under a new roster', () => {
    renew('roster');
    expect(listWork()).toEqual(['sign-epoch']);
  });

  it('requests no signature after a restore', () => {
    restore();
    expect(listWork()).toEqual([]);
  });
});
