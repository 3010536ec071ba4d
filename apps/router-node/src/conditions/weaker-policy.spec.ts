import { utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createTermsRecord, locateTermsRecord } from '@secagg/host';
import { type FleetView } from '@secagg/protocol/internal';
import { DEFAULT_MEASURES, describePairMinimum } from '@secagg/schema/internal';
import { useTestFolder } from '../../test/support/test-directory';
import { checkWeakerPolicy, logUnreadableTerms, logWeakerPolicy } from './weaker-policy';

const DAY_MS = 86_400_000;
const SETTINGS = { cluster: 'c' };
const onDay = (day: number) => ({ nowMs: day * DAY_MS, createdAtMs: 0 });

/** Builds the views of policies that were accepted on consecutive days. */
const acceptLayouts = (layouts: (object | undefined)[], committees: object[] = []): FleetView =>
  layouts.reduce<unknown>(
    (previous, layout, day) => ({
      policy: {
        clusters: [
          {
            cluster: 'c',
            layout: layout && {
              ...layout,
              measures: [...DEFAULT_MEASURES, ...(layout as { measures: string[] }).measures],
            },
          },
        ],
        committee: { threshold: 3, candidates: ['a'], ...committees[day] },
        sealing_suites: [],
      },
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
  logWeakerPolicy(view, SETTINGS, { warn, info: jest.fn() });
  expect([checkWeakerPolicy(view, SETTINGS, onDay(day)).length, warn.mock.calls.length]).toEqual(expected);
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
  logWeakerPolicy(view, SETTINGS, { warn, info: jest.fn() });
  expect(warn).toHaveBeenCalledTimes(logLines);
  expect(checkWeakerPolicy(view, SETTINGS, onDay(day)).map(({ detail }) => detail)).toEqual(
    details.map((text): unknown => expect.stringContaining(text)),
  );
});

const [ON, OFF] = [{ quota: 800 }, {}].map((pairs) => ({ measures: [], pairs }));

it.each<[string, (object | undefined)[], string[]]>([
  ['drops quotas', [ON, OFF], ['quotas_removed']],
  ['drops quotas that it added after the node joined', [OFF, ON, OFF], ['quotas_removed']],
  ['drops the whole layout', [ON, undefined], ['quotas_removed']],
  ['adds quotas', [OFF, ON], []],
  ['restores quotas', [ON, OFF, ON], []],
])('compares a policy that %s', (_, layouts, reasons) => {
  expect(checkWeakerPolicy(acceptLayouts(layouts), SETTINGS, onDay(3)).map(({ reason }) => reason)).toEqual(reasons);
});

it.each<[object, string, 'warn' | 'info']>([
  [{ threshold: 2 }, 'terms_weakened', 'warn'],
  [{ candidates: ['b'] }, 'candidates_changed', 'info'],
])('reports the committee %j as %s', (committee, reason, level) => {
  const [view, log] = [acceptLayouts([ON, ON], [{}, committee]), { warn: jest.fn(), info: jest.fn() }];
  logWeakerPolicy(view, SETTINGS, log);
  expect([...log.warn.mock.calls, ...log.info.mock.calls]).toEqual(log[level].mock.calls);
  expect(log[level].mock.calls).toEqual([[{ code: reason }, expect.any(String)]]);
  expect(checkWeakerPolicy(view, SETTINGS, onDay(2))).toMatchObject([{ reason, severity: 'note' }]);
});

describe("with a node's first policy and only privacy.txt", () => {
  const directory = useTestFolder();
  const MINIMUM_OF_3 = describePairMinimum({ routers: 3, requests: 400 });
  const SPEED_STATEMENT = 'The fleet measures speed, so the output tokens per second of your requests enter its sums.';

  it.each([
    ['warns if join did not state its speed', accept(['speed']), 'Noise protects each request.', [1, 0]],
    ['is silent if join stated it', accept(['speed']), `Noise protects each request. ${SPEED_STATEMENT}`, [0, 0]],
    ['states it if join left no record', accept(['speed']), undefined, [0, 1]],
    ['is silent without speed', accept([]), 'Noise protects each request.', [0, 0]],
    ['warns if join stated a higher minimum', acceptMinimums([1]), MINIMUM_OF_3, [1, 0]],
    ['does not repeat the warning', accept(['speed'], ['speed']), 'Noise protects each request.', [0, 0]],
  ])('%s', (_, view, guarantee, expected) => {
    if (guarantee) writeFileSync(join(directory(), 'privacy.txt'), guarantee);
    const log = { warn: jest.fn(), info: jest.fn() };
    logWeakerPolicy(view, { cluster: 'c', authorityKeyFile: join(directory(), 'authority.pub') }, log);
    expect([log.warn.mock.calls.length, log.info.mock.calls.length]).toEqual(expected);
  });

  it.each([
    ['a removed minimum', acceptMinimums([1]), 1, ['minimum_lowered']],
    ['a lower minimum under a later policy', acceptMinimums([2, 2]), 29, ['minimum_lowered']],
    ['the same minimum', acceptMinimums([3]), 1, []],
    ['added speed', acceptLayouts([{ measures: ['speed'], pairs: { minimum: { routers: 3 } } }]), 1, ['speed_added']],
    ['a removed minimum after a month', acceptMinimums([1]), 31, []],
  ])('compares the guarantee with %s', (_, view, day, reasons) => {
    const file = join(directory(), 'privacy.txt');
    writeFileSync(file, MINIMUM_OF_3);
    utimesSync(file, 1, 1);
    const settings = { cluster: 'c', authorityKeyFile: join(directory(), 'authority.pub') };
    expect(checkWeakerPolicy(view, settings, onDay(day)).map(({ reason }) => reason)).toEqual(reasons);
  });
});

describe('with a record of the accepted terms', () => {
  const directory = useTestFolder();
  const RECORD = JSON.stringify(
    createTermsRecord({ measures_speed: false, min_routers_per_pair: 3, has_quotas: true }, 1, 10 * DAY_MS),
  );

  function saveRecord(text: string): { cluster: string; authorityKeyFile: string } {
    writeFileSync(locateTermsRecord(directory()), text);
    return { cluster: 'c', authorityKeyFile: join(directory(), 'authority.pub') };
  }

  it.each([
    [39, ['speed_added', 'quotas_removed', 'minimum_lowered']],
    [40, []],
  ])('shows the notes for a month after the recorded time (day %i)', (day, reasons) => {
    const notes = checkWeakerPolicy(accept(['speed']), saveRecord(RECORD), onDay(day));
    expect(notes.map(({ reason }) => reason)).toEqual(reasons);
  });

  it.each([
    [{ threshold: 4 }, ['terms_weakened']],
    [undefined, []],
  ])("compares a node's first policy with the recorded terms %j", (relied, reasons) => {
    const record = createTermsRecord(
      { measures_speed: false, min_routers_per_pair: 1, has_quotas: false, ...relied },
      1,
      0,
    );
    const notes = checkWeakerPolicy(accept([]), saveRecord(JSON.stringify(record)), onDay(1));
    expect(notes.map(({ reason }) => reason)).toEqual(reasons);
  });

  it('logs a warning only if the record is damaged', () => {
    const warn = jest.fn();
    for (const text of [RECORD, '{']) logUnreadableTerms(saveRecord(text), { warn });
    expect(warn.mock.calls).toEqual([[expect.stringMatching(/accepted-terms.json cannot be read.*cannot compare/)]]);
  });
});
