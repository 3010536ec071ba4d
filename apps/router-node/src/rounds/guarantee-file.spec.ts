import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { locateGuarantee } from '@secagg/host/accepted-terms';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { formatGuarantee } from '@secagg/protocol/internal/policy/describe-guarantee';
import { CLUSTER, createViews } from '../../test/support/policy-views';
import { useTestFolder } from '../../test/support/test-directory';
import { readJoinedTerms } from '../conditions/joined-terms';
import { updateGuarantee } from './guarantee-file';

const PROMISE = 'a pair is decrypted only if about 3 routers';
const BUDGET = { max_round_rho_units: 1e6, budget_rho_units: 1e8, budget_window_days: 30, privacy_units: [] };

const addBudget = (view: FleetView): FleetView => ({
  ...view,
  policy: { ...view.policy, clusters: view.policy.clusters.map((cluster) => ({ ...cluster, ...BUDGET })) },
});
const [strong, weak] = createViews({}, { routersPerPair: 1 }).map(addBudget);

const directory = useTestFolder();
const getSettings = () =>
  ({
    cluster: CLUSTER,
    authorityKeyFile: join(directory(), 'authority.pub'),
    budgetDelta: 1e-6,
    privacyUnit: 'request',
  }) as const;
const readGuarantee = (): string => readFileSync(locateGuarantee(directory()), 'utf8');
const saveGuarantee = (view: FleetView): void =>
  writeFileSync(
    locateGuarantee(directory()),
    formatGuarantee(view, view.policy.clusters[0], getSettings(), ['a clause']),
  );

it('withdraws a promise, and retains the clauses about signals', () => {
  saveGuarantee(strong);
  expect(readGuarantee()).toContain(PROMISE);
  updateGuarantee(getSettings(), weak);
  expect(readGuarantee()).not.toContain(PROMISE);
  expect(readGuarantee()).toMatch(new RegExp(`version ${weak.policy.version} of.*About signals: a clause\\.\\n$`, 's'));
});

it('retains the terms from which a new database starts', () => {
  saveGuarantee(strong);
  updateGuarantee(getSettings(), weak);
  expect(readJoinedTerms(getSettings()).terms?.values).toMatchObject({ min_routers_per_pair: 3 });
});

it('does not replace the guarantee of a later policy', () => {
  saveGuarantee(weak);
  updateGuarantee(getSettings(), strong);
  expect(readGuarantee()).not.toContain(PROMISE);
});

it('creates no file for a node that did not join', () => {
  updateGuarantee(getSettings(), weak);
  expect(existsSync(locateGuarantee(directory()))).toBe(false);
});
