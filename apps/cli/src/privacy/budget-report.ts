/** Reports the budget and spending in the ledger of a node or a coordinator, as rho and as epsilon. */
import { type CoordinatorClient, type RouterNodeClient, type RouterNodeStatus } from '@secagg/client';
import { rhoToEpsilon } from '@secagg/dp-noise';
import { sampledWindowEpsilon } from '@secagg/dp-noise/internal/stored-rounds/sampling';
import { SecaggError } from '@secagg/schema';
import { clusterName } from '../fleet-directory/fleet-lookup';
import { CommandError, UsageError } from '../base/output';
import { type Target } from '../target/target';
import { type Bound, type Spending, summariseSpending } from './budget-summary';

const COORDINATOR_NOTE =
  "This is the coordinator's ledger of all rounds. Each node enforces the budget with its own ledger, which can differ.";

interface Ledger {
  readonly id: string;
  readonly cluster: string | null;
  readonly privacy: Spending;
  /** A coordinator reports no bound. */
  readonly bound?: RouterNodeStatus['privacy_bound'];
  readonly isCoordinator?: true;
}

interface BudgetOptions {
  readonly tokenFile?: string;
  readonly cluster?: string;
  readonly delta: number;
}

export type BudgetReport = ReturnType<typeof describeLedger>;
export type BudgetHistory = Awaited<ReturnType<RouterNodeClient['budgetHistory']>>;

const isNotFound = (error: unknown): boolean => error instanceof SecaggError && error.code === 'not_found';

export async function fetchBudget(
  url: string | undefined,
  { tokenFile, cluster, delta }: BudgetOptions,
  target: Target,
): Promise<BudgetReport> {
  const ledger = await target.withRouterNode(url, tokenFile, fetchNodeLedger).catch((error: unknown) => {
    if (url === undefined || !isNotFound(error)) throw error;
    return target.withCoordinator(url, { tokenFile }, (client) => fetchCoordinatorLedger(client, cluster, target));
  });
  if (cluster !== undefined && !ledger.isCoordinator)
    throw new UsageError("--cluster requires a coordinator's URL, because a node has only one cluster");
  return describeLedger(ledger, delta);
}

export function fetchBudgetHistory(
  url: string | undefined,
  { tokenFile, limit, before }: { readonly tokenFile?: string; readonly limit: number; readonly before?: number },
  target: Target,
): Promise<BudgetHistory> {
  return target
    .withRouterNode(url, tokenFile, (node) => node.budgetHistory({ limit, before }))
    .catch((error: unknown) => {
      if (!isNotFound(error)) throw error;
      throw new SecaggError(
        'not_found',
        "the service has no budget history; pass a router-node's URL, or use secagg budget show for a coordinator's totals",
      );
    });
}

async function fetchNodeLedger(node: RouterNodeClient): Promise<Ledger> {
  const { id, cluster, cluster_name: name, privacy, privacy_bound: bound } = await node.status();
  if (privacy === null)
    throw new CommandError(`${id} cannot report its budget until it has received the fleet's policy`);
  return { id, cluster: name ?? cluster, privacy, bound };
}

async function fetchCoordinatorLedger(
  client: CoordinatorClient,
  selected: string | undefined,
  { fleet }: Target,
): Promise<Ledger> {
  const { id, clusters } = await client.overview();
  if (selected === undefined && clusters.length !== 1)
    throw new UsageError(`the coordinator has ${clusters.length} clusters; pass --cluster <name or hash>`);
  const hash = selected ?? clusters[0].cluster;
  const budget = await client.budget(hash);
  if (!budget) throw new CommandError(`the coordinator has no plan for the cluster ${hash}`);
  const { rho } = budget;
  const privacy: Spending = {
    ...budget,
    without_noise: budget.without_noise ?? null,
    budget_rho: rho.budget,
    spent_rho: rho.spent,
    open_rho: rho.open,
    request_rho: rho.request,
    remaining_rho: rho.remaining,
    delta: budget.epsilon.delta,
  };
  return { id, cluster: clusterName(hash, fleet), privacy, isCoordinator: true };
}

function describeLedger({ id, cluster, privacy, bound: reported, isCoordinator }: Ledger, atDelta: number) {
  const rho = {
    budget: privacy.budget_rho,
    spent: privacy.spent_rho,
    open: privacy.open_rho,
    request: privacy.request_rho ?? null,
    remaining: privacy.remaining_rho,
  };
  const { sampling } = privacy;
  // The charge of a sampled round converts as usual only for one request, and only at the ledger's own delta.
  const isRestricted = (of: string): boolean =>
    sampling !== undefined && (of === 'request' ? atDelta !== privacy.delta : of !== 'remaining');
  const convert = <Amounts extends Readonly<Record<string, number | null>>>(amounts: Amounts, factor = 1): Amounts =>
    Object.fromEntries(
      Object.entries(amounts).map(([of, value]) => [
        of,
        value === null ? null : (isRestricted(of) ? sampledWindowEpsilon : rhoToEpsilon)(factor * value, atDelta),
      ]),
    ) as Amounts;
  const epsilon = { delta: atDelta, ...convert(rho) };
  const bound: Bound | undefined = reported && {
    quotas: reported.quotas,
    factor: reported.factor,
    reason: reported.reason,
    epsilon: convert({ ...rho, round: reported.round_rho }, reported.factor),
  };
  return {
    id,
    cluster,
    ...(isCoordinator && { ledger: 'coordinator' }),
    summary: [...(isCoordinator ? [COORDINATOR_NOTE] : []), ...summariseSpending(privacy, epsilon, bound)],
    protects: privacy.protects,
    protected: privacy.protected,
    window_days: privacy.window_days,
    remaining_rounds: privacy.remaining_rounds ?? null,
    rho,
    epsilon,
    ...(bound && { bound }),
    ...(sampling && { sampling: { ...sampling, delta: privacy.delta } }),
  };
}
