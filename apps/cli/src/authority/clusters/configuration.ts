/** Changes the clusters in the coordinator's configuration. */
import { existsSync, rmSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { replaceKeyFile } from '@secagg/host/identity-file';
import { readLimitedFile } from '@secagg/host/limited-read';
import { type OptionsOf } from '@secagg/host/typed-command';
import { warnAboutClosedPairs } from '@secagg/protocol/internal/policy/terms/pair-minimum';
import { formatRoundEpsilon } from '@secagg/protocol/internal/policy/wording';
import { type ClusterPolicy, SecaggError } from '@secagg/schema';
import { describeFailure, isOutcomeUnknown } from '../../base/failure';
import { parseOutputFile, withRole } from '../../base/parameter-roles';
import { jsonText, readJson, withFileLock } from '../../base/files';
import { coordinatorUrl, findOperatorDirectory } from '../../fleet-directory/fleet-lookup';
import { coordinatorOption, fleetDir, operatorOption } from '../../fleet-directory/fleet-options';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { getPlannedUnits } from '../../fleet-directory/local-plan';
import { CommandError, type Output, type Command } from '../../base/output';
import { withCoordinator } from '../../requests/clients';
import { predictRound, warnAboutLowCap } from '../signing/pair-minimum';
import { checkPlanChanges, findSignedCluster, type ConfiguredPlan } from '../policy/configured-terms';
import { signRequest } from '../signing/operator';
import { listCountedRouters } from '../signing/period-minimum';
import { checkServed, warnAboutUnconfirmed } from './served-catalogue';
import { type VectorSettings } from '../policy/vector-options';
import { type ClusterChanges } from '../../base/configuration-types';

/** A cluster in the configuration file. The coordinator validates the remaining fields. */
export interface ConfiguredCluster extends Omit<ClusterChanges, 'trigger'>, Pick<VectorSettings, 'trigger'> {
  readonly cluster: string;
  /** Retired settings, which a stored file can still have. */
  readonly fields?: object;
  readonly maxRequestsPerRouter?: number;
}

type Change = (before: readonly ConfiguredCluster[]) => readonly ConfiguredCluster[];

/** The suffix of the file that retains the configuration until the coordinator has confirmed a change. */
const BEFORE = '.before';

export const addConfigOptions = <Result, Arguments extends unknown[], Options, Target>(
  command: Command<Result, Arguments, Options, Target>,
) =>
  command
    .option(
      '--config <file>',
      "the coordinator's configuration file (default: the one in the fleet directory)",
      withRole(() => ({ kind: 'edit', companion: BEFORE }), parseOutputFile),
    )
    .option(...coordinatorOption)
    .option(...operatorOption)
    .addOption(fleetDir());
export type ClusterOptions = OptionsOf<typeof addConfigOptions>;

export function readClusters(path: string): { clusters: ConfiguredCluster[] } {
  const value = readJson(path) as { clusters?: unknown } | null;
  if (!Array.isArray(value?.clusters)) throw new CommandError(`${path} has no list of clusters`);
  return value as { clusters: ConfiguredCluster[] };
}

/** Changes the configuration under a lock, so that concurrent commands cannot overwrite each other. */
export async function apply(
  directory: FleetDirectory,
  { config, coordinator, operator }: ClusterOptions,
  output: Output,
  change: Change,
): Promise<readonly ConfiguredCluster[]> {
  const path = config ?? directory.at('parties', 'coordinator', 'coordinator.json');
  if (!existsSync(path))
    throw new CommandError(`${path} does not exist; pass the coordinator's configuration with --config <file>`);
  const checkedChange: Change = (before) => {
    const after = change(before);
    checkPlanChanges(directory, before, after);
    return after;
  };
  return withCoordinator(coordinatorUrl(coordinator, directory), { directory, operator }, (client) =>
    withFileLock(path, async () => {
      const request = await signRequest(findOperatorDirectory(operator, directory), { action: 'reload' });
      const before = readClusters(path).clusters;
      const clusters = await changeAndReload(path, checkedChange, output, () => client.reload(request));
      await checkServed(client, directory, path, clusters);
      const warnings = [
        ...warnAboutUnconfirmed(path, before, clusters),
        ...warnAboutNoise(directory, before, clusters),
      ];
      for (const warning of warnings) output.err(`warning: ${warning}`);
      return clusters;
    }),
  );
}

/** Warns if the policy lowers a plan's new privacy cost, or if that cost closes pairs that should open. */
function warnAboutNoise(
  directory: FleetDirectory,
  before: readonly ConfiguredPlan[],
  after: readonly ConfiguredPlan[],
): string[] {
  return after.flatMap(({ cluster, privacy }) => {
    if (isDeepStrictEqual(privacy, before.find((plan) => plan.cluster === cluster)?.privacy)) return [];
    const signed = findSignedCluster(directory, cluster);
    const warnings = signed ? warnAboutSignedLimit(signed, privacy) : [];
    if (!signed?.layout?.pairs?.minimum) return warnings;
    const expected = { routers: directory.findRecord() ? listCountedRouters(directory) : [], privacy };
    return [
      ...warnings,
      ...warnAboutLowCap(directory, signed, expected),
      ...warnAboutClosedPairs(signed, predictRound(signed, expected)),
    ];
  });
}

function warnAboutSignedLimit(signed: ClusterPolicy, privacy: ConfiguredPlan['privacy']): string[] {
  const units = getPlannedUnits(privacy);
  const limitUnits = Math.min(signed.max_round_rho_units, signed.budget_rho_units);
  if (units === Infinity || units <= limitUnits) return [];
  return [
    `the policy limits rounds to epsilon ${formatRoundEpsilon(limitUnits)}, so they do not use the planned epsilon ` +
      `${formatRoundEpsilon(units)}; raise the limit with secagg fleet policy --cluster <id> --epsilon, and then ` +
      'run secagg fleet publish',
  ];
}

/**
 * Writes the configuration and asks the coordinator to reload it. The change is rolled back only if the coordinator
 * rejects it. If the outcome is unknown, the new file stays and the old one is kept as `.before` until the command is
 * repeated.
 */
async function changeAndReload(
  path: string,
  change: Change,
  output: Output,
  reload: () => Promise<unknown>,
): Promise<readonly ConfiguredCluster[]> {
  const beforePath = path + BEFORE;
  const configuration = readClusters(path);
  // The file exists only if the outcome of an earlier command is unknown.
  const earlierClusters = existsSync(beforePath) ? readClusters(beforePath).clusters : undefined;
  const isRepeated = earlierClusters !== undefined && leadsTo(change, earlierClusters, configuration.clusters);
  const clusters = isRepeated ? configuration.clusters : change(configuration.clusters);
  const before = isRepeated
    ? jsonText({ ...configuration, clusters: earlierClusters })
    : new Uint8Array(readLimitedFile(path));
  replaceKeyFile(beforePath, before, path);
  replaceKeyFile(path, jsonText({ ...configuration, clusters }));
  await output.flushFiles?.();
  await reload().catch((error: unknown) => {
    if (!isRejection(error)) throw unknownOutcome(path, error);
    replaceKeyFile(path, before);
    rmSync(beforePath);
    throw error;
  });
  rmSync(beforePath);
  return clusters;
}

function leadsTo(change: Change, before: readonly ConfiguredCluster[], after: readonly ConfiguredCluster[]): boolean {
  try {
    return isDeepStrictEqual(change(before), after);
  } catch (error) {
    if (error instanceof CommandError) return false;
    throw error;
  }
}

/** Returns true if the coordinator itself, not a proxy, rejected the request. */
const isRejection = (error: unknown): boolean =>
  error instanceof SecaggError &&
  typeof error.details.status === 'number' &&
  error.details.foreign !== true &&
  !isOutcomeUnknown(error.code);

const unknownOutcome = (path: string, error: unknown): SecaggError =>
  new SecaggError(
    'unavailable',
    `cannot determine whether the coordinator loaded the new clusters: ${describeFailure(error).message}. They are ` +
      `saved in ${path} and take effect at its next start at the latest. Repeat the command to confirm; ` +
      `the previous configuration is in ${path}.before`,
  );
