/**
 * Compares a cluster with the recommended fleet, for `secagg fleet upgrade` and `secagg status`
 * (docs/design/adr/0315-one-command-converts-a-fleet.md).
 */
import { type Owners } from '@secagg/protocol/internal';
import { type ClusterPolicy, type FleetPolicy } from '@secagg/schema';
import { REQUESTS_PER_PAIR } from '@secagg/schema/internal';
import { readChoices } from '../../../fleet-directory/cluster-choices';
import { type FleetDirectory } from '../../../fleet-directory/fleet-directory';
import { hasOneOwnerLimit } from './quotas';
import { needsScoreLimit } from './score-limit';

/** Maps each protection to its name in a sentence, and to the option that declines it. */
export const PROTECTIONS = {
  readers: { name: 'private results', declinedBy: '--readers anyone' },
  periods: { name: 'periods', declinedBy: '--dev' },
  proofs: { name: 'proofs', declinedBy: '--verified-inputs off' },
  quotas: { name: 'quotas', declinedBy: '--quotas off' },
  minimum: { name: 'a minimum of routers per pair', declinedBy: '--min-routers-per-pair 1' },
  scores: { name: 'a limit on scores', declinedBy: '--max-scores-per-pair off' },
} as const;
export type Protection = keyof typeof PROTECTIONS;

const ALL_PROTECTIONS = Object.keys(PROTECTIONS) as Protection[];

/** A command's options, as far as they can decline a protection. */
interface DecliningOptions {
  readonly readers?: unknown;
  readonly dev?: unknown;
  readonly verifiedInputs?: unknown;
  readonly quotas?: unknown;
  readonly minRoutersPerPair?: unknown;
  readonly maxScoresPerPair?: unknown;
}

/** Lists the protections that these options decline. */
export function listDeclined(options: DecliningOptions): Protection[] {
  const isDeclined: Record<Protection, boolean> = {
    readers: options.readers === 'anyone',
    periods: Boolean(options.dev),
    proofs: options.verifiedInputs === 'off',
    quotas: options.quotas === 'off',
    minimum: Number(options.minRoutersPerPair) === 1,
    scores: options.maxScoresPerPair === 'off',
  };
  return ALL_PROTECTIONS.filter((protection) => isDeclined[protection]);
}

/**
 * Lists the protections that the operator has declined for a cluster. A directory from before 0.19.0 has no record of
 * them, but shows the options that created its first cluster.
 */
function readDeclined(directory: FleetDirectory, { cluster: hash, layout }: ClusterPolicy): Protection[] {
  const { clusters, init_options: created = {} } = directory.record();
  const isFirst = Object.entries(clusters).some(([id, known]) => id === created['--cluster'] && known.hash === hash);
  const first = isFirst ? created : {};
  const revealed = listDeclined({
    readers: created['--readers'],
    dev: created['--dev'] ?? created['--local'],
    // Every release has signed pairs without proofs only on request.
    verifiedInputs: layout?.pairs?.proofs === false ? 'off' : undefined,
    quotas: first['--quotas'],
    minRoutersPerPair: first['--min-routers-per-pair'],
    maxScoresPerPair: first['--max-scores-per-pair'],
  });
  const { declined } = readChoices(directory, hash);
  return ALL_PROTECTIONS.filter((name) => revealed.includes(name) || declined.includes(PROTECTIONS[name].declinedBy));
}

/** Returns undefined if the cluster has no signed pairs, or if the directory does not show who owns its routers. */
export function findOwners(directory: FleetDirectory, { cluster: hash, layout }: ClusterPolicy): Owners | undefined {
  if (!layout?.pairs) return undefined;
  const chosen = readChoices(directory, hash).owners;
  if (chosen) return chosen;
  const { owners: latest, clusters } = directory.record();
  if (latest && Object.keys(clusters).length === 1) return latest;
  // The latest `--owners` may have been for another cluster, so a default limit per pair is better evidence.
  if (layout.pairs.max_requests === REQUESTS_PER_PAIR.several) return 'several';
  return hasOneOwnerLimit(layout.pairs) ? 'one' : latest;
}

/** Lists the protections that are recommended for these owners, and that the cluster neither has nor has declined. */
export function listMissingProtections(
  directory: FleetDirectory,
  { readers }: Pick<FleetPolicy, 'readers'>,
  cluster: ClusterPolicy,
  owners: Owners,
): Protection[] {
  const { layout, periods } = cluster;
  const pairs = layout?.pairs;
  const isMissing: Record<Protection, boolean> = {
    readers: readers !== 'members',
    periods: !periods,
    proofs: !pairs?.proofs,
    quotas: !pairs?.quota,
    minimum: owners === 'several' && !pairs?.minimum,
    scores: owners === 'several' && !pairs?.max_scores && (!pairs || needsScoreLimit(layout)),
  };
  const declined = readDeclined(directory, cluster);
  return ALL_PROTECTIONS.filter((protection) => isMissing[protection] && !declined.includes(protection));
}
