import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type FleetView } from '@secagg/protocol';
import { SPEED_STATEMENT } from '@secagg/schema/internal';
import { useTestFolder } from '../../test/support/test-directory';
import { checkWeakerPolicy, logUnstatedSpeed, logWeakerPolicy } from './weaker-policy';

const DAY_MS = 86_400_000;

/** Builds the views of policies that were accepted on consecutive days. */
const acceptLayouts = (layouts: object[]): FleetView =>
  layouts.reduce<unknown>(
    (previous, layout, day) => ({
      policy: { clusters: [{ cluster: 'c', layout }] },
      takenAtMs: day * DAY_MS,
      previous,
    }),
    undefined,
  ) as FleetView;
const accept = (...policies: string[][]): FleetView => acceptLayouts(policies.map((measures) => ({ measures })));
const acceptMinimums = (minimums: number[]): FleetView =>
  acceptLayouts(minimums.map((routers) => ({ measures: [], pairs: routers > 1 ? { minimum: { routers } } : {} })));

it.each([
  ['a policy that adds speed', accept([], ['speed']), 1, [1, 1]],
  ['a later policy', accept([], ['speed'], ['speed']), 2, [1, 0]],
  ['the time after a month', accept([], ['speed'], ['speed']), 31, [0, 0]],
  ['a fleet that had speed from the start', accept(['speed'], ['speed']), 1, [0, 0]],
  ['a policy that removes it again', accept([], ['speed'], []), 2, [0, 0]],
])('counts the notes and log lines for %s', (_, view, day, expected) => {
  const warn = jest.fn();
  logWeakerPolicy(view, 'c', { warn });
  expect([checkWeakerPolicy(view, 'c', day * DAY_MS).length, warn.mock.calls.length]).toEqual(expected);
});

it.each<[number[], number, string[], number]>([
  [[3, 1], 1, ['no longer requires 3 routers'], 1],
  [[4, 3], 1, ['3 routers per pair instead of 4'], 1],
  [[4, 3, 1, 1], 3, ['no longer requires 4 routers'], 0],
  [[4, 1, 3], 2, ['3 routers per pair instead of 4'], 0],
  [[3, 1, 1], 31, [], 0],
  [[3, 1, 3], 2, [], 0],
  [[1, 3], 1, [], 0],
])('reports the minimums %j on day %i as %j', (minimums, day, details, logLines) => {
  const [view, warn] = [acceptMinimums(minimums), jest.fn()];
  logWeakerPolicy(view, 'c', { warn });
  expect(warn).toHaveBeenCalledTimes(logLines);
  expect(checkWeakerPolicy(view, 'c', day * DAY_MS).map(({ detail }) => detail)).toEqual(
    details.map((text): unknown => expect.stringContaining(text)),
  );
});

describe("with a node's first policy", () => {
  const directory = useTestFolder();

  it.each([
    ['warns if join did not state its speed', accept(['speed']), 'Noise protects each request.', [1, 0]],
    ['is silent if join stated it', accept(['speed']), `Noise protects each request. ${SPEED_STATEMENT}`, [0, 0]],
    ['states it if join left no record', accept(['speed']), undefined, [0, 1]],
    ['is silent without speed', accept([]), 'Noise protects each request.', [0, 0]],
    ['does not repeat the warning', accept(['speed'], ['speed']), 'Noise protects each request.', [0, 0]],
  ])('%s', (_, view, guarantee, expected) => {
    if (guarantee) writeFileSync(join(directory(), 'privacy.txt'), guarantee);
    const log = { warn: jest.fn(), info: jest.fn() };
    logUnstatedSpeed(view, { cluster: 'c', authorityKeyFile: join(directory(), 'authority.pub') }, log);
    expect([log.warn.mock.calls.length, log.info.mock.calls.length]).toEqual(expected);
  });
});
