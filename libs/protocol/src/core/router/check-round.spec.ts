/** Tests how long the charge of a round without an outcome counts against a router's budget. */
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { plan, quietFleet, Scenario } from '../../../test/support/scenario';
import { worstCaseUnits } from '../round/privacy';

const DAY_MS = 86_400_000;
const budget = { units: 2 ** 50, window: { days: 30 } };

describe('when a router never learns the outcome of a round', () => {
  const fleet = quietFleet(1, 1, 3, { limits: { budget } });
  const scenario = new Scenario(fleet, { privacy: { ...plan.privacy, rho: 0.1 } }).contribute();
  const { ledger } = fleet.routers[0].state;
  const epochEndMs = scenario.round.verified.epoch.body.not_after_ms;
  const erasedAtMs = epochEndMs + DAY_MS;

  it('ends the charge when the members erase the keys of its epoch', () => {
    expect(scenario.config.deadline_ms).toBeLessThan(epochEndMs - DAY_MS);
    expect([...ledger.open.values()]).toMatchObject([{ endDay: Math.floor(erasedAtMs / DAY_MS) }]);
  });

  it('counts the charge for a whole window after that erasure', () => {
    const getSpentUnits = (days: number): number =>
      ledgerBalance(ledger, budget, erasedAtMs + days * DAY_MS).spentUnits;
    expect([30, 31].map(getSpentUnits)).toEqual([worstCaseUnits(scenario.config), 0]);
  });
});
