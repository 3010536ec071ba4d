/** Finds the models that the gateway has often used in the last week, and that the fleet does not list. */
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type AccountPeriod } from '../../store/observations/claims/account-table';
import { countOutcomes } from '../../store/observations/claims/outcomes';
import { type Names } from './renamed-model';

const WEEK_MS = 7 * DAY_MS;
/** A name below either limit was only being tried out, or is a mistake. */
const MIN_REQUESTS = 20;
const MIN_SHARE = 0.01;

type Period = Pick<AccountPeriod, 'untilMs' | 'models' | 'outcomes'>;

export interface UnlistedModels {
  /** The busiest model is first. */
  readonly models: AccountPeriod['models'];
  /** The week's requests for any model. */
  readonly total: number;
  /** True if the account lacks the names of some unlisted requests, so that each count is a lower bound. */
  readonly isPartial: boolean;
}

/** Omits the names with an alias, because the node's owner already knows of them. */
export function findUnlistedModels(
  periods: readonly Period[],
  { isListed, hasAlias }: Names,
  nowMs: number,
): UnlistedModels {
  const week = periods.filter(({ untilMs }) => untilMs > nowMs - WEEK_MS);
  const counts = new Map<string, number>();
  for (const [model, requests] of week.flatMap(({ models }) => models))
    counts.set(model, (counts.get(model) ?? 0) + requests);
  const total = week.reduce((sum, { outcomes }) => sum + countOutcomes(outcomes), 0);
  // Matching a name is slow and the status is polled, so a gateway's many rare names must fail the first test.
  const busiest = [...counts]
    .filter(([, requests]) => requests >= Math.max(MIN_REQUESTS, MIN_SHARE * total))
    .filter(([model]) => !isListed(model) && !hasAlias(model))
    .sort(([, a], [, b]) => b - a);
  const lacksNames = ({ models, outcomes: { unlisted = 0 } }: Period): boolean =>
    models.reduce((sum, [model, requests]) => sum + (isListed(model) ? 0 : requests), 0) < unlisted;
  return { models: busiest, total, isPartial: busiest.length > 0 && week.some(lacksNames) };
}
