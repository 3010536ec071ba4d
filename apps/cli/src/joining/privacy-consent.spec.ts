import { randomBytes } from 'node:crypto';
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { describeGuarantee } from '@secagg/protocol/internal/policy/describe-guarantee';
import { type ClusterPolicy } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type NodeSettings } from '../node/node-directory';
import { chooseScoreTarget, readGuaranteeSettings, recordConsent } from './privacy-consent';

function record(roundRho: number, budgetRho: number, days: number, settings: NodeSettings = {}) {
  const cluster = {
    max_round_rho_units: rhoToBudgetUnits(roundRho),
    budget_rho_units: rhoToBudgetUnits(budgetRho),
    budget_window_days: days,
  };
  const committee = { size: 1, threshold: 1 };
  const { view } = new LocalFleet({ routers: 1, committee, cluster, random: randomBytes, nowMs: Date.UTC(2026, 0) });
  return recordConsent(view.policy.clusters[0], settings);
}

it.each([0, 30, 365])('records the limits of a policy with a window of %i days', (days) => {
  expect(record(1 / 64, 1 / 4, days)).toMatchObject({ maxRoundRho: 1 / 64, budgetRho: 1 / 4, budgetWindowDays: days });
});

it('does not let a policy relax the defaults', () => {
  expect(record(5, 50, 1)).toMatchObject({ maxRoundRho: 0.1, budgetRho: 1.06, budgetWindowDays: 30 });
});

it("retains the owner's settings", () => {
  const own = { maxRoundRho: 1, budgetRho: 2, budgetWindowDays: 7 };
  expect(record(1 / 64, 1 / 4, 0, own)).toEqual(own);
});

it('states speed in the words that earlier releases search for', () => {
  const committee = { size: 1, threshold: 1 };
  const { view } = new LocalFleet({ routers: 1, committee, random: randomBytes, nowMs: Date.UTC(2026, 0) });
  const pairs = { models: ['m'], maxRequests: 2500 };
  const layout = createSignedLayout({ measures: ['success', 'latency', 'speed'], pairs });
  expect(describeGuarantee(view, { ...view.policy.clusters[0], layout }, readGuaranteeSettings({}))).toContain(
    'The fleet measures speed, so the output tokens per second of your requests enter its sums.',
  );
});

describe('chooseScoreTarget', () => {
  const pairs = { models: ['m'], maxRequests: 2500 };

  it.each<[string, Parameters<typeof createSignedLayout>[0], NodeSettings, NodeSettings]>([
    ['chooses 250 for signed pairs with quality', { pairs }, {}, { scoresPerPair: 250 }],
    ["retains the owner's value", { pairs }, { scoresPerPair: 0 }, {}],
    ['chooses nothing without signed pairs', {}, {}, {}],
    ['chooses nothing without quality', { pairs, measures: ['success'] }, {}, {}],
    ['chooses nothing for signals', { pairs, input: 'signals' }, {}, {}],
  ])('%s', (_, options, settings, expected) => {
    expect(chooseScoreTarget({ layout: createSignedLayout(options) } as ClusterPolicy, settings)).toEqual(expected);
  });
});
