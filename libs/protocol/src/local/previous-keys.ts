/** Carries a router's privacy state and the coordinator's last round over to new keys, for the option `previousKeys`. */
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { inheritCosts } from '@secagg/dp-noise/internal/ledger/state';
import { type Bytes, SecaggError } from '@secagg/schema';
import { sameBytes } from '../core/wire/documents';
import { getClusterName } from './cluster-name';
import { type LocalRouter } from './local-router';
import { type CoordinatorKeys, type RouterKeys } from './party-keys';
import { getRecentRounds } from './round-period';
import { emitWarningOnce } from './system';

/** Matches no round. The old key could match an unrelated round, because new keys can count from 1 in the same cluster. */
const NO_ROUND = '';

const OTHER_UNIT =
  'previousKeys have the privacy unit router, whose costs cannot be added to those of requests, so the new keys ' +
  'start with a full budget';

const invalid = (problem: string): SecaggError =>
  new SecaggError('invalid', `invalid previousKeys: ${problem}`, { path: 'previousKeys' });

const getPublicKey = ({ identity }: LocalRouter): Bytes => identityPublicKey(identity.secretKey);
const includesKey = (keys: readonly Bytes[], key: Bytes): boolean => keys.some((other) => sameBytes(other, key));

/**
 * Adds the costs and the last signal of `previous` to `keys`, unless they already contain them. The record of that is
 * part of the keys, so one save stores both.
 * @throws SecaggError `invalid`, in which case nothing has changed.
 */
export function inheritFromKeys({ party: router }: RouterKeys, previous: RouterKeys): void {
  const earlier = previous?.party;
  if (!earlier?.state?.ledger || !earlier.limits)
    throw invalid("expected one of the old keys.routers, or the result of parseRouterKeys for the old keys' JSON");
  checkDistinct(router, earlier);
  if (earlier.limits.privacyUnit === 'request') inheritLedger(router, earlier);
  else emitWarningOnce(OTHER_UNIT, 'secagg_costs_not_inherited');
  router.isRestored ||= earlier.isRestored;
  const { exact } = earlier.state;
  if (exact && exact.atMs > (router.state.exact?.atMs ?? 0)) router.state.exact = exact;
  inheritLastSignal(router, earlier);
}

/**
 * Makes the next round of `keys` follow the last round of `previous`, in number and in time. Neither decreases, so the
 * same `previous` can be passed again after a restart.
 * @throws SecaggError `invalid`, in which case nothing has changed.
 */
export function inheritLastRound({ party }: CoordinatorKeys, previous: CoordinatorKeys): void {
  const earlier = previous?.party?.state?.latestRound;
  if (!earlier)
    throw invalid("expected the old keys.coordinator, or the result of parseCoordinatorKeys for the old keys' JSON");
  const { latestRound } = party.state;
  const cluster = getClusterName(party);
  latestRound.set(cluster, Math.max(latestRound.get(cluster) ?? 0, ...earlier.values()));
  const inherited = getRecentRounds(previous.party);
  if (Math.max(...inherited.timesMs) > Math.max(...getRecentRounds(party).timesMs)) party.recentRounds = inherited;
}

/** Adds only the costs that the ledger lacks, because the earlier keys may be the same as before, or a later version. */
function inheritLedger(router: LocalRouter, earlier: LocalRouter): void {
  checkDecay(router);
  const { inheritances = [], state } = router;
  const sequence = [...(earlier.inheritances ?? []).flatMap(({ publicKeys }) => publicKeys), getPublicKey(earlier)];
  const known = inheritances.find(({ publicKeys }) => sequence.some((key) => includesKey(publicKeys, key)));
  const { ledger, inherited } = inheritCosts(state.ledger, earlier.state.ledger, new Map(known?.costs));
  const knownKeys = known?.publicKeys ?? [];
  const publicKeys = [...knownKeys, ...sequence.filter((key) => !includesKey(knownKeys, key))];
  const deltaInverse = earlier.findDeltaInverse() ?? known?.deltaInverse;
  state.ledger = ledger;
  router.inheritances = [
    ...inheritances.filter((other) => other !== known),
    { publicKeys, costs: [...inherited], deltaInverse },
  ];
}

function checkDistinct(router: LocalRouter, earlier: LocalRouter): void {
  if (sameBytes(getPublicKey(router), getPublicKey(earlier)))
    throw invalid("they are the node's own keys; pass the keys from before the rotation, or omit the option");
}

function checkDecay({ hasDecay }: LocalRouter): void {
  if (hasDecay)
    throw invalid(
      'the new keys have privacy.decay, but their coordinator does not know the earlier costs, and would announce ' +
        'rounds that this router cannot pay for; create the new keys without privacy.decay',
    );
}

/** Retains the signal's own `aggregation_round`, by which the node recognises a signal that is sent again. */
function inheritLastSignal(router: LocalRouter, earlier: LocalRouter): void {
  const inherited = earlier.findPreviousSignal();
  if (!inherited) return;
  const { endMs, sequence, claimedMs } = inherited;
  const own = router.lastSignal;
  if (!own || own.endMs < endMs) router.lastSignal = { roundKey: NO_ROUND, endMs, sequence, claimedMs };
  else if ((own.previousEndMs ?? -Infinity) < endMs)
    router.lastSignal = { ...own, previousEndMs: endMs, previousSequence: sequence, previousClaimedMs: claimedMs };
}
