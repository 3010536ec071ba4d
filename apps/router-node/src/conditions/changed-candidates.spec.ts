import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createTermsRecord, locateTermsRecord } from '@secagg/host/accepted-terms';
import { CLUSTER, createViews } from '../../test/support/policy-views';
import { useTestFolder } from '../../test/support/test-directory';
import { checkCandidates, logChangedCandidates } from './changed-candidates';

const DAY_MS = 86_400_000;
const SETTINGS = { cluster: CLUSTER };
const onDay = (day: number) => ({ nowMs: day * DAY_MS, createdAtMs: 0 });
const directory = useTestFolder();

it.each([
  ['other candidates', [{}, { candidates: ['b'] }], 2, [1, 1]],
  ['a later policy', [{}, { candidates: ['b'] }, { candidates: ['b'] }], 3, [1, 0]],
  ['the time after a month', [{}, { candidates: ['b'] }, { candidates: ['b'] }], 32, [0, 0]],
  ['another weaker term', [{}, { threshold: 2 }], 2, [0, 0]],
])('counts the notes and log lines for %s', (_, policies, day, expected) => {
  const [view, info] = [createViews(...policies)[policies.length - 1], jest.fn()];
  logChangedCandidates(view, SETTINGS, { info });
  expect([checkCandidates(view, SETTINGS, onDay(day)).length, info.mock.calls.length]).toEqual(expected);
});

it.each([
  [39, ['candidates_changed']],
  [40, []],
])('compares with the record of join for a month (day %i)', (day, reasons) => {
  const terms = { measures_speed: false, min_routers_per_pair: 3, has_quotas: false, candidates: ['b'] };
  writeFileSync(locateTermsRecord(directory()), JSON.stringify(createTermsRecord(terms, 1, 10 * DAY_MS)));
  const settings = { cluster: CLUSTER, authorityKeyFile: join(directory(), 'authority.pub') };
  expect(checkCandidates(createViews({})[0], settings, onDay(day)).map(({ reason }) => reason)).toEqual(reasons);
});
