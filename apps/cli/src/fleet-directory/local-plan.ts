/** Reads the fleet directory's copy of the coordinator's plans. */
import { existsSync } from 'node:fs';
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { DEFAULT_DELTA_INVERSE } from '@secagg/dp-noise/internal/accountant/default-delta';
import { readJson } from '../base/files';
import { type FleetDirectory } from './fleet-directory';

export interface PlannedPrivacy {
  readonly unit?: string;
  readonly epsilon?: number;
  readonly deltaInverse?: number;
  readonly rho?: number | 'unsafe-none';
  readonly allocation?: { readonly kind?: string };
}

export interface LocalPlan {
  readonly cluster: string;
  readonly privacy?: PlannedPrivacy;
}

/** Returns the cluster's plan, if the fleet directory has a copy of the coordinator's configuration. */
export function readLocalPlan(directory: FleetDirectory, hash: string | undefined): LocalPlan | undefined {
  const path = directory.at('parties', 'coordinator', 'coordinator.json');
  const config = existsSync(path) ? (readJson(path) as { clusters?: LocalPlan[] }) : {};
  return config.clusters?.find(({ cluster }) => cluster === hash);
}

/** Returns the cost of a round, or Infinity if the plan has no fixed cost. */
export function getPlannedUnits({ epsilon, rho, deltaInverse = DEFAULT_DELTA_INVERSE }: PlannedPrivacy = {}): number {
  if (typeof epsilon === 'number') return rhoToBudgetUnits(epsilonToRho(epsilon, 1 / deltaInverse));
  return typeof rho === 'number' ? rhoToBudgetUnits(rho) : Infinity;
}
