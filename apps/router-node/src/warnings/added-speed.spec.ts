import { type FleetView } from '@secagg/protocol';
import { checkAddedSpeed, logAddedSpeed } from './added-speed';

const DAY_MS = 86_400_000;

/** Builds the views of policies that were accepted on consecutive days. */
const accept = (...policies: string[][]): FleetView =>
  policies.reduce<unknown>(
    (previous, measures, day) => ({
      policy: { clusters: [{ cluster: 'c', layout: { measures } }] },
      takenAtMs: day * DAY_MS,
      previous,
    }),
    undefined,
  ) as FleetView;

it.each([
  ['a policy that adds speed', accept([], ['speed']), 1, [1, 1]],
  ['a later policy', accept([], ['speed'], ['speed']), 2, [1, 0]],
  ['the time after a month', accept([], ['speed'], ['speed']), 31, [0, 0]],
  ['a fleet that had speed from the start', accept(['speed'], ['speed']), 1, [0, 0]],
  ['a policy that removes it again', accept([], ['speed'], []), 2, [0, 0]],
])('counts the notes and log lines for %s', (_, view, day, expected) => {
  const warn = jest.fn();
  logAddedSpeed(view, 'c', { warn });
  expect([checkAddedSpeed(view, 'c', day * DAY_MS).length, warn.mock.calls.length]).toEqual(expected);
});
