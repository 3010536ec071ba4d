/**
 * Sends a contribution that is already durable to the coordinator. The first attempt waits for the send slot (slot.ts),
 * and every retry sends the same bytes.
 *
 * A rejection does not settle the round, because the coordinator's errors are unsigned. Only the verified outcome shows
 * whether the contribution counted (follow-round.ts).
 */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { failureFields } from '@secagg/host/logs';
import { receiveQuarantine } from '@secagg/protocol/internal/core/router/check-round';
import { receiveReceipt } from '@secagg/protocol/internal/core/router/contribute';
import { type RouterContext } from '@secagg/protocol/internal/core/router/state';
import { type SecaggError } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { assertSecaggError, isTransient } from '../connection/coordinator-contact';
import { getRejectionDelayMs, isRejectionFinal } from '../fleet/unsigned-responses';
import { type Node } from '../node';
import { type RouterStore } from '../store/router/router-store';
import { getRouterState } from './router-state';
import { type Slot, untilSlot } from './slot';

const UPLOAD_TIMEOUT_MS = 30_000;
/** How long to retry after the deadline, because a coordinator that was down may have kept the round open. */
const RETRY_AFTER_DEADLINE_MS = MINUTE_MS;
/** The rejections that suggest that this node has an outdated roster. */
const ROSTER_ERROR_CODES: readonly string[] = ['revoked', 'unknown_party', 'expired', 'wrong_role'];

interface Contribution {
  /** The key of the round in the journal. */
  readonly key: string;
  readonly cluster: string;
  readonly round: number;
  readonly deadlineMs: number;
  readonly bytes: Uint8Array;
}

export type DeliveryParts = SendParts & Pick<Node, 'fleet'>;

/**
 * Resolves once the node has stored a receipt or a signed quarantine notice, has been rejected for the last time, or
 * has run out of time. It does nothing if the journal no longer has the contribution's bytes.
 */
export async function deliverContribution(
  router: DeliveryParts,
  key: string,
  slot: Slot,
  signal: AbortSignal,
): Promise<void> {
  const contribution = findContribution(router.store, key);
  if (!contribution) return;
  const { contact, log } = router;
  const { round, deadlineMs } = contribution;
  await untilSlot(slot, router.now(), signal);
  const firstSentAtMs = router.now();
  let rejections = 0;
  for (let attempt = 1; ; attempt++) {
    try {
      return await sendOnce(router, contribution, firstSentAtMs, signal);
    } catch (error) {
      assertSecaggError(error, signal);
      router.network.recordFailedAttempt(round, error);
      if (isTransient(error)) {
        // The coordinator may not have received the contribution. Once the deadline has passed on the coordinator's
        // clock, record the error, which the status shows as a warning until a delivery succeeds.
        if (contact.coordinatorNowMs >= deadlineMs) router.network.recordDelivery(round, error);
        // The estimate of the coordinator's clock is unsigned, so only the node's own clock ends the retries.
        if (router.now() > deadlineMs + RETRY_AFTER_DEADLINE_MS) {
          log.warn({ round, ...failureFields(error) }, 'contribution could not be delivered in time');
          return;
        }
        log.debug({ round, attempt, code: error.code }, 'retrying the contribution');
        await contact.backOff(attempt, signal, deadlineMs);
      } else {
        router.metrics.contributionRefused(error.code);
        log.warn({ round, ...failureFields(error) }, 'contribution rejected');
        if (acceptQuarantineNotice(router.context, router.store, key, error)) return;
        // The error is only a hint. Fetch the latest roster, so that the status shows the verified reason.
        if (ROSTER_ERROR_CODES.includes(error.code)) router.fleet.untilRefreshed(signal).catch(() => undefined);
        // An attacker on the network can forge a rejection, so retry a few times before the deadline.
        rejections += 1;
        const remainingMs = deadlineMs - router.now();
        if (isRejectionFinal(rejections, remainingMs)) return;
        await pause(getRejectionDelayMs(remainingMs), signal);
      }
    }
  }
}

function findContribution(store: RouterStore, key: string): Contribution | undefined {
  const participation = getRouterState(store).participations.get(key);
  if (!participation?.bytes) return undefined;
  const { cluster, round, deadline_ms: deadlineMs } = roundConfigMessage.decode(participation.announcement.body);
  return { key, cluster, round, deadlineMs, bytes: participation.bytes };
}

interface SendParts extends Pick<
  Node,
  'client' | 'contact' | 'context' | 'log' | 'metrics' | 'network' | 'now' | 'traces'
> {
  readonly store: RouterStore;
}

/**
 * Uploads the contribution, and verifies and stores the coordinator's receipt.
 * @throws SecaggError if the upload fails or is rejected, or if the receipt is invalid
 */
async function sendOnce(
  router: SendParts,
  { key, cluster, round, deadlineMs, bytes }: Contribution,
  firstSentAtMs: number,
  signal: AbortSignal,
): Promise<void> {
  const { client, contact, store } = router;
  const receipt = await contact.ask('contribution', () => {
    const dueInMs = deadlineMs - contact.coordinatorNowMs;
    return client.contribute(cluster, round, bytes, { signal, attempts: 1, timeoutMs: UPLOAD_TIMEOUT_MS, dueInMs });
  });
  await store.unlocked();
  store.journal.commit((state) => receiveReceipt(state, router.context, key, receipt));
  router.network.recordDelivery(round);
  router.metrics.contributionSent(cluster);
  router.traces.step(key, 'contribute', firstSentAtMs, router.now());
  router.log.info({ round }, 'contribution acknowledged');
}

/** If a rejection contains a valid, signed quarantine notice for this node, stores the notice and returns true. */
function acceptQuarantineNotice(
  context: RouterContext,
  store: RouterStore,
  key: string,
  { code, details }: SecaggError,
): boolean {
  if (code !== 'quarantined') return false;
  const { events } = receiveQuarantine(getRouterState(store), context, key, details.notice);
  store.journal.append(events);
  return events.length > 0;
}
