/** Compares the cost of a published round with rho = C² / (2·h·σ²), where only h routers are assumed to add noise. */
import { plan, quietFleet, Scenario } from './support/scenario';

it.each([
  [4, 1],
  [6, 1],
  [6, 2],
])('counts the noise of %d routers without that of %d colluders', (routers, assumedColluders) => {
  const privacy = { ...plan.privacy, rho: 0.5, assumedColluders };
  const scenario = new Scenario(quietFleet(3, 2, routers), { privacy, minParticipantsPerGroup: 4 });
  const { cost } = scenario.contribute().finish().audit();
  const { clip_norm, noise_variance_numerator, noise_variance_denominator } = scenario.config.privacy;
  const variance = ((routers - assumedColluders) * noise_variance_numerator) / noise_variance_denominator;
  expect(cost.rho).toBeCloseTo(clip_norm ** 2 / (2 * variance), 6);
});
