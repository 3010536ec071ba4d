/**
 * Defers admissions that would discard the current period. A new router lacks that period's data, so a minimum above
 * the number of running routers moves the start of the next round's period, and their earlier requests expire.
 */
import { existsSync } from 'node:fs';
import { type CoordinatorClient } from '@secagg/client';
import { hex } from '@secagg/protocol';
import { type ClusterPolicy, type FederatedRewardSignal, type Invitation, SecaggError } from '@secagg/schema';
import { z } from 'zod';
import { HOUR_MS } from '../signing/documents';
import { jsonText, readJson, replaceFile } from '../../files';
import { type FleetDirectory } from '../directory/fleet-directory';
import { computeMinimum, countClusterRouters, listCountedRouters } from '../signing/period-minimum';

const FILE = 'deferred-admissions.json';

/** For each invitation's key: when its deferral began, and the latest published round at that time. */
const deferralsSchema = z.record(z.string(), z.strictObject({ since_ms: z.int(), round: z.int() }));
type Deferrals = z.infer<typeof deferralsSchema>;

/** The latest result of each cluster. It is unverified, and can only delay an admission by one period. */
export type LatestResults = ReadonlyMap<string, Pick<FederatedRewardSignal, 'aggregation_round' | 'participant_count'>>;

export async function fetchLatestResults(directory: FleetDirectory, client: CoordinatorClient): Promise<LatestResults> {
  const results = new Map<string, FederatedRewardSignal>();
  for (const { cluster } of directory.policy().clusters.filter(({ periods }) => periods)) {
    const published = await client.signal(cluster, { attempts: 1 }).catch((error: unknown) => {
      // A missing result must not block admissions or renewals.
      if (!(error instanceof SecaggError)) throw error;
    });
    if (published) results.set(cluster, published.signal);
  }
  return results;
}

/** Returns a warning for each name whose admission must wait. The caller must hold the directory's lock. */
export function deferAdmissions(
  directory: FleetDirectory,
  invitations: readonly Invitation[],
  results: LatestResults,
): Map<string, string> {
  const warnings = new Map<string, string>();
  if (invitations.length === 0) return warnings;
  const { clusters, committee } = directory.policy();
  const counted = listCountedRouters(directory);
  const deferrals = readDeferrals(directory);
  const nowMs = directory.now();
  let hasChanged = false;
  for (const policy of clusters) {
    if (!policy.periods) continue;
    const joining = invitations.filter(
      ({ id, cluster, roles }) => cluster === policy.cluster && roles.includes('router') && !counted.includes(id),
    );
    const result = results.get(policy.cluster);
    const mustWait = result && exceedsRunning(directory, policy, joining, result.participant_count);
    for (const { id, public_key: publicKey, not_after_ms: expiryMs } of joining) {
      const key = hex(publicKey);
      if (mustWait && !(key in deferrals)) {
        deferrals[key] = { since_ms: nowMs, round: result.aggregation_round };
        hasChanged = true;
      }
      // The next round may need a candidate's seat.
      if (!(key in deferrals) || committee.candidates.includes(id)) continue;
      const { since_ms: sinceMs, round } = deferrals[key];
      const untilMs = Math.min(sinceMs + policy.periods.min_ms, expiryMs - HOUR_MS);
      if (nowMs < sinceMs || nowMs >= untilMs || (result && result.aggregation_round > round)) continue;
      warnings.set(
        id,
        `deferred the admission of ${id} until the next result, or ${new Date(untilMs).toISOString()} at the latest, ` +
          `because a higher minimum would discard the current period; to admit it now, run secagg routers approve ${id}`,
      );
    }
  }
  if (hasChanged) replaceFile(directory.at(FILE), jsonText(deferrals));
  return warnings;
}

/** Routers that were admitted since the latest result do not count as running, because they may lack the period too. */
function exceedsRunning(
  directory: FleetDirectory,
  policy: ClusterPolicy,
  joining: readonly Invitation[],
  participants: number,
): boolean {
  const ids = joining.map(({ id }) => id);
  const grown = policy.members.length === 0 ? policy : { ...policy, members: [...policy.members, ...ids].sort() };
  const minimum = computeMinimum(grown, [...listCountedRouters(directory), ...ids], directory.record().chosen_minimums);
  const running = Math.min(participants, countClusterRouters(directory, policy));
  return minimum > Math.max(running, policy.min_participants_per_group);
}

/** Omits the invitations that have been used. */
function readDeferrals(directory: FleetDirectory): Deferrals {
  if (!existsSync(directory.at(FILE))) return {};
  const used = directory.record().used_invitations ?? {};
  const stored = deferralsSchema.parse(readJson(directory.at(FILE)));
  return Object.fromEntries(Object.entries(stored).filter(([key]) => !(key in used)));
}
