import { type FleetAgreement } from '@secagg/priors/internal/fleet-weight';
import { type FleetAdvice } from '@secagg/routing';
import { describeAdvice, listAdviceWarnings } from './advice-status';

const HONEST: FleetAgreement = { verdict: 'agrees', weight: 1, ownScores: 1000, fleetScores: 2000 };

function listCodes(mode: FleetAdvice, changes: Partial<FleetAgreement>, { days = 7, isRouting = true } = {}): string[] {
  const rounds = [days, 0].map((day) => ({ time: new Date(day * 86_400_000).toISOString() }));
  const status = describeAdvice(mode, { ...HONEST, ...changes });
  return listAdviceWarnings(status, rounds, isRouting).map(({ reason }) => reason);
}

it('does not warn about a useful fleet, or before the first round', () => {
  expect(listCodes('verify', {})).toEqual([]);
  expect(listAdviceWarnings(describeAdvice('verify', undefined), [], true)).toEqual([]);
});

it('warns if the fleet contradicts the own scores', () => {
  expect(listCodes('follow', { verdict: 'disagrees' })).toEqual(['fleet_disagrees']);
});

it('warns a routing gateway without scores only with verify', () => {
  const unscored = { verdict: 'unverified', ownScores: 0 } as const;
  expect(listCodes('verify', unscored)).toEqual(['fleet_unverified']);
  expect(listCodes('follow', unscored)).toEqual([]);
  expect(listCodes('verify', unscored, { isRouting: false })).toEqual([]);
});

it('warns about a noisy fleet only after a week of rounds', () => {
  expect(listCodes('verify', { fleetScores: 100 })).toEqual(['fleet_too_noisy']);
  expect(listCodes('verify', { fleetScores: 100 }, { days: 2 })).toEqual([]);
});

it('reports a noisy fleet only to a gateway that routes', () => {
  expect(listCodes('verify', { fleetScores: 100 }, { isRouting: false })).toEqual([]);
});
