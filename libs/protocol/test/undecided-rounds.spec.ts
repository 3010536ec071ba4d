/** Tests how a router handles rounds whose outcome it never receives. */
import { chargeEndMs, worstCaseUnits } from '../src/core/round/privacy';
import { decisionProofOf } from '../src/accountability/proofs/decision-proof';
import { routerRole } from '../src/core/router/role';
import { settleByProof, settleUndecided } from '../src/core/router/settle';
import { now, plan, quietFleet, Scenario } from './support/scenario';

const DAY_MS = 86_400_000;

it('gives up a day after the epoch but accepts a late outcome', () => {
  const fleet = quietFleet(1, 1, 3);
  const scenario = new Scenario(fleet).contribute();
  const [router] = fleet.routers;
  const { key } = scenario;
  const end = scenario.round.verified.epoch.body.not_after_ms;
  const events = (atMs: number) => settleUndecided(router.state, key, atMs).events;
  expect([events(now), events(end + DAY_MS)]).toEqual([[], []]);
  expect(router.commit(settleUndecided(router.state, key, end + DAY_MS + 1))).toBe(0);
  expect(router.state.participations.get(key)).toMatchObject({ outcome: 'undecided' });
  expect(router.state.participations.get(key)).not.toHaveProperty('bytes');
  expect(events(end + 2 * DAY_MS)).toEqual([]);

  scenario.finish();
  expect(router.settle(fleet.coordinator, key, now)?.outcome).toBe('included');
  expect(router.state.participations.get(key)?.outcome).toBe('included');
});

it('waits for the transcript retention period after a ready decision', () => {
  const scenario = new Scenario(quietFleet(1, 1, 3)).contribute().finish();
  const [router] = scenario.fleet.routers;
  const proof = decisionProofOf(scenario.transcript);
  router.commit(settleByProof(router.state, proof, now));
  expect(settleByProof(router.state, proof, now).events).toEqual([]);
  const role = routerRole(scenario.fleet.authority.publicKey);
  const restarted = role.restore(role.snapshot(router.state));
  const end = chargeEndMs(scenario.round.verified.epoch.body);
  const events = (atMs: number) => settleUndecided(restarted, scenario.key, atMs).events.length;
  expect([end + 1, end + 30 * DAY_MS, end + 30 * DAY_MS + 1].map(events)).toEqual([0, 0, 1]);
});

it('reports the charge that remains for an undecided round', () => {
  const fleet = quietFleet(1, 1, 3, { limits: { budget: { units: 2 ** 50, window: { days: 30 } } } });
  const scenario = new Scenario(fleet, { privacy: { ...plan.privacy, rho: 0.1 } }).contribute();
  const [router] = fleet.routers;
  const over = chargeEndMs(scenario.round.verified.epoch.body) + 1;
  const { reply, events } = settleUndecided(router.state, scenario.key, over);
  expect(events).toHaveLength(1);
  expect(reply).toBe(worstCaseUnits(scenario.config));
  expect([...router.state.ledger.open.values()]).toMatchObject([{ units: reply }]);
});
