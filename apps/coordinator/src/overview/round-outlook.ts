/**
 * Decides whether a cluster's next round can succeed. Each cause alone may leave enough routers, so they must be counted
 * together (docs/design/adr/0343-one-answer-about-the-next-round.md).
 */
import { type Condition } from '@secagg/conditions/condition';
import { type Decline } from '@secagg/conditions/declines';
import { getVerdict } from '@secagg/conditions/verdict';
import {
  consentMissing,
  rosterTooSmall,
  routersConnecting,
  routersExhausted,
  routersMissing,
  type ShortageCause,
  tooFewRouters,
  type WeakenedPolicy,
} from '../conditions/router-conditions';

export interface RouterState {
  readonly router: string;
  /** `awaited`: the router may still be reconnecting to a coordinator that has just started. */
  readonly presence: 'connected' | 'awaited' | 'missing' | 'elsewhere';
  readonly decline?: Decline | undefined;
  /** True if the router lacks the start of the next round's period. */
  readonly isLate?: boolean;
}

export interface RoundFacts {
  readonly needed: number;
  /** Undefined if the routers are irrelevant, because no round is planned or the policy rejects it. */
  readonly routers: readonly RouterState[] | undefined;
  readonly policy: WeakenedPolicy;
  /** The conditions of the committee, the documents, the plan and the cluster's budget. */
  readonly obstacles: readonly Condition[];
}

interface Outlook {
  readonly canSucceed: boolean;
  /** The conditions of the routers. */
  readonly conditions: readonly Condition[];
}

/** @param withNames Whether the caller may see the routers' names. The answer never depends on it. */
export function assessNextRound({ needed, routers, policy, obstacles }: RoundFacts, withNames: boolean): Outlook {
  const conditions = routers ? checkRouters(routers, needed, policy, withNames) : [];
  return { canSucceed: getVerdict([...obstacles, ...conditions]) !== 'broken', conditions };
}

/** Returns the first reason why a router cannot contribute, so that no router counts twice. */
function findCause({ presence, decline, isLate }: RouterState): ShortageCause | undefined {
  if (presence === 'missing' || presence === 'elsewhere') return 'missing';
  return decline ?? (isLate ? 'late' : undefined);
}

function checkRouters(
  routers: readonly RouterState[],
  needed: number,
  policy: WeakenedPolicy,
  withNames: boolean,
): Condition[] {
  const admitted = routers.length;
  if (admitted < needed) return [rosterTooSmall({ needed, admitted })];
  const select = (isSelected: (state: RouterState) => boolean) => {
    const ids = routers.filter(isSelected).map(({ router }) => router);
    return { count: ids.length, names: withNames ? ids.sort() : [] };
  };
  const causes = [...new Set(routers.flatMap((state) => findCause(state) ?? []))].map((cause) => ({
    cause,
    ...select((state) => findCause(state) === cause),
  }));
  const available = admitted - causes.reduce((sum, { count }) => sum + count, 0);
  const connected = select(({ presence }) => presence === 'connected').count;
  const missing = select(({ presence }) => presence === 'missing');
  const exhausted = select((state) => findCause(state) === 'budget');
  const unconsented = select(({ decline }) => decline === 'consent');
  const attendance = { needed, admitted, connected, missing: missing.names };
  const isShort = available < needed;
  const hasSpare = available > needed;
  const lacksOnlyConsent = isShort && causes.every(({ cause }) => cause === 'consent');

  const found =
    unconsented.count > 0 ? [consentMissing({ ...unconsented, policy, blocksRounds: lacksOnlyConsent })] : [];
  if (lacksOnlyConsent) return found;
  if (isShort) return [tooFewRouters({ ...attendance, available, causes }), ...found];
  if (exhausted.count > 0) found.push(routersExhausted({ ...exhausted, hasSpare }));
  if (connected < needed) {
    const absent = select(({ presence }) => presence === 'missing' || presence === 'awaited');
    return [routersConnecting({ ...attendance, missing: absent.names }), ...found];
  }
  return missing.count > 0 ? [routersMissing({ ...attendance, hasSpare }), ...found] : found;
}
