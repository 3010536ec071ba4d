/**
 * Converts between the two descriptions of a Beta distribution. Its mass, alpha + beta, is the number of observations
 * that it is worth:
 *
 *     mean     = alpha / mass
 *     variance = mean (1 - mean) / (mass + 1)
 */
import { clamp } from '@secagg/schema/internal/clamp';
import { type Beta } from './prior';
import { type Moments } from './special';

/** The lower bound for both parameters of a capped distribution. */
const MIN_PARAMETER = 0.01;

export const createBeta = (mean: number, mass: number): Beta => ({ alpha: mean * mass, beta: (1 - mean) * mass });

/** Returns the mass for these moments. It is not positive if the variance is too large for any Beta distribution. */
export const computeBetaMass = (mean: number, variance: number): number => (mean * (1 - mean)) / variance - 1;

/** Returns the Beta distribution with the given mean and variance, or the nearest valid distribution. */
export function fitBeta(moments: Moments): Beta {
  const mean = clamp(moments.mean, 1e-12, 1 - 1e-12);
  const mass = Math.max(computeBetaMass(mean, moments.variance), Number.MIN_VALUE);
  return createBeta(mean, mass);
}

/** Scales a Beta distribution so that its mass is at most `maxMass`. Both parameters are positive for any input. */
export function capMass({ alpha, beta }: Beta, maxMass: number): Beta {
  const mass = alpha + beta;
  if (!(mass > 0 && mass < Infinity)) return { alpha: 1, beta: 1 };
  const scale = Math.min(1, maxMass / mass);
  const maxParameter = maxMass - MIN_PARAMETER;
  return {
    alpha: clamp(alpha * scale, MIN_PARAMETER, maxParameter),
    beta: clamp(beta * scale, MIN_PARAMETER, maxParameter),
  };
}
