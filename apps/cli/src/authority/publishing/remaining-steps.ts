/** Reports what the operator must still do before rounds can run under a policy that a coordinator has accepted. */
import { SecaggError } from '@secagg/schema';
import { withCoordinator } from '../../requests/clients';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { withClusterNames } from '../../fleet-directory/fleet-lookup';

/** The problems that a new policy can cause, and that `secagg fleet policy` does not predict. */
const REASONS = ['plan_conflict', 'not_planned', 'budget_exhausted', 'too_few_candidates'];

/** Returns no steps if the service has no overview, or does not show it, because the publication has succeeded. */
export async function fetchRemainingSteps(directory: FleetDirectory, url: string): Promise<string[]> {
  try {
    const { due } = await withCoordinator(url, { directory }, (client) => client.overview({ attempts: 1 }));
    return due
      .filter(({ reason }) => REASONS.includes(reason))
      .map(({ detail, action }) => withClusterNames(`${detail}; ${action}`, directory));
  } catch (error) {
    if (error instanceof SecaggError) return [];
    throw error;
  }
}
