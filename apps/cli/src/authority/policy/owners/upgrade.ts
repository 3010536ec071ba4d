/** Prepares `fleet upgrade`: checks the parties' releases, and reads the terms that `--owners` signs. */
import { type CoordinatorClient } from '@secagg/client';
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { shellQuote } from '@secagg/host';
import { allowsSampledRounds, type Owners } from '@secagg/protocol/internal';
import { type ClusterPolicy, splitSignalKey } from '@secagg/schema';
import { GENERAL_TASK, isWatchKey, REQUESTS_PER_PAIR } from '@secagg/schema/internal';
import { INVITATION_FILE, locateOwnInvitation, readInvitationFile } from '../../../invitation-format/invitation-file';
import { listOpenInvitations } from '../../membership/invitations';
import { isWritten } from '../../../files';
import { type FleetDirectory } from '../../directory/fleet-directory';
import { clusterName } from '../../directory/fleet-lookup';
import { CommandError } from '../../../output';
import { findLocalPlan, findSignedCluster, formatDetectableTasks } from '../signed-terms/configured-terms';
import { rejectConflicts } from '../signed-terms/conflicts';
import { warnAboutServedTerms } from './plan-differences';
import { type CatalogueNames, fetchCatalogue } from './signed-names';

/** The field of the overview that lists the nodes before each release. */
const OLD_NODES = {
  '0.6.0': 'not_upgraded',
  '0.7.0': 'not_upgraded_for_pairs',
  '0.8.0': 'not_upgraded_for_layout_v2',
} as const;

export type RequiredRelease = keyof typeof OLD_NODES;

/**
 * Names the nodes that may reject the new policy, if there are any.
 * @throws CommandError if the coordinator would reject it
 */
export async function describeOldNodes(
  client: CoordinatorClient,
  release: RequiredRelease,
): Promise<string | undefined> {
  const old = (await client.overview())[OLD_NODES[release]];
  if (!old) throw new CommandError(`the coordinator is too old; upgrade it to ${release} or later first`);
  if (old.length === 0) return undefined;
  return `these nodes are older than ${release}, or have not connected since the coordinator started: ${old.join(', ')}`;
}

export interface RunningPlan extends CatalogueNames {
  /** All keys of the coordinator's catalogue, including those of watched models. */
  readonly plannedKeys: readonly string[];
  /** The cost of a round. It is absent if it varies, or if the coordinator cannot announce a round with noise now. */
  readonly maxRoundUnits?: number;
}

/** Requests the plan from the coordinator, because the fleet directory may have only an outdated copy. */
export async function fetchRunningPlan(
  client: CoordinatorClient,
  directory: FleetDirectory,
  hash: string,
): Promise<RunningPlan> {
  const policy = directory.policy();
  const { keys, vector } = await fetchCatalogue(client, hash);
  const rho = (await client.budget(hash))?.next_round_rho ?? null;
  const plan = findLocalPlan(directory, hash);
  const sampled = allowsSampledRounds({ policy }) && plan?.sampled !== false;
  rejectConflicts({ layout: true, pairs: true, vectors: vector !== undefined, sampled });
  const pairs = keys.filter((key) => !isWatchKey(key)).map(splitSignalKey);
  const hasFixedCost = rho !== null && !plan?.privacy?.allocation;
  return {
    models: [...new Set(pairs.map(({ model }) => model))],
    tasks: [...new Set(pairs.map(({ task }) => task))],
    plannedKeys: keys,
    ...(hasFixedCost && { maxRoundUnits: rhoToBudgetUnits(rho) }),
  };
}

/** @throws CommandError if signing the served tasks would change the tasks that nodes detect */
function checkDetectedTasks(
  directory: FleetDirectory,
  { cluster, periods }: ClusterPolicy,
  served: readonly string[],
): void {
  if (!periods?.tasks) return;
  const before = formatDetectableTasks([...periods.tasks, GENERAL_TASK]);
  const after = formatDetectableTasks([...served, GENERAL_TASK]);
  if (before === after) return;
  throw new CommandError(
    `the policy lets nodes detect the tasks ${before}, but the coordinator serves ${after}; correct its plan, or run ` +
      `secagg fleet policy --cluster ${shellQuote(clusterName(cluster, directory))} --tasks ${after} first, which ` +
      'discards the current period',
  );
}

type ImpliedOptions = Partial<RunningPlan> & { readonly verifiedInputs?: 'on'; readonly requestsPerPair?: number };

/**
 * Returns the policy options that `--owners` implies, and warnings about those that only the coordinator vouches for.
 * The coordinator cannot change terms that are already signed.
 */
export function chooseUpgradeOptions(
  directory: FleetDirectory,
  hash: string,
  owners: Owners,
  plan: RunningPlan,
): { implied: ImpliedOptions; differences: string[] } {
  const signed = findSignedCluster(directory, hash);
  if (!signed) throw new CommandError('the policy no longer has this cluster; see secagg fleet show');
  if (signed.layout?.pairs) {
    // `--owners` resets the limit per pair. Retain it if the command only repeats the fleet's earlier choice, unless it
    // is the default for one owner: the recorded choice may come from another cluster, or from an interrupted upgrade.
    const limit = signed.layout.pairs.max_requests;
    const retainsLimit = directory.record().owners === owners && limit !== REQUESTS_PER_PAIR.one;
    const implied = { plannedKeys: plan.plannedKeys, ...(retainsLimit && { requestsPerPair: limit }) };
    return { implied, differences: [] };
  }
  checkDetectedTasks(directory, signed, plan.tasks);
  const maxRoundUnits = Math.min(plan.maxRoundUnits ?? Infinity, signed.max_round_rho_units);
  const served = { ...plan, maxRoundUnits };
  return {
    implied: { ...served, verifiedInputs: 'on' },
    differences: warnAboutServedTerms(served, findLocalPlan(directory, hash), signed.max_round_rho_units),
  };
}

/** An owner who has the shared file could join under another node's name, and so gain a second committee seat. */
export function warnAboutSharedFile(directory: FleetDirectory, owners: Owners): string[] {
  if (owners === 'one')
    return directory.record().owners === 'several'
      ? [`later invitations of every cluster share ${INVITATION_FILE}; never give that file to another owner`]
      : [];
  const path = directory.at(INVITATION_FILE);
  if (!isWritten(path)) return [];
  const shared = readInvitationFile(path);
  const names = listOpenInvitations(directory.record(), directory.now())
    .filter(({ id, state }) => state === 'preapproved' && shared.has(id))
    .map(({ id }) => id)
    .filter((id) => !isWritten(locateOwnInvitation(directory.path, id)));
  if (names.length === 0) return [];
  return [
    `any holder of ${path} can still use its open invitations; replace them with secagg routers invite ` +
      `${names.join(' ')} --preapprove`,
  ];
}
