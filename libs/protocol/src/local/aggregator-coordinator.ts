/** The coordinator's side of the high-level API. */
import {
  type AbortReason,
  type Bytes,
  type ProblemCode,
  type ScreenedResult,
  SecaggError,
  signedMessage,
  transcriptMessage,
  withholdNoisyValues,
} from '@secagg/schema';
import { type ImplausibleGroup } from '../accountability/robust/plausibility';
import { auditTranscript } from '../auditor/audit-round';
import { roundOf } from '../core/coordinator/state';
import { type PublishedResult, publishedResult } from '../core/result/published-result';
import { roundKey } from '../core/round/verified-round';
import { type RoundSource } from './aggregator-node';
import { runCommittee } from './local-member';
import { type SecureAggregationKeys } from './secure-aggregation-keys';
import { type EncryptedRewardContribution, fromEncryptedContribution } from './contribution-json';

/**
 * The coordinator's signed receipt if the contribution was accepted, or otherwise the stable error code of the check
 * that failed.
 */
export type CollectOutcome =
  | { readonly accepted: true; readonly receipt: Bytes }
  | { readonly accepted: false; readonly reason: ProblemCode; readonly message: string };

/**
 * The aggregated signal with its supporting details, or a null signal with the reason. `published` is the encoded
 * transcript, which anyone can audit.
 */
export type AggregationOutcome =
  | (ScreenedResult<PublishedResult> & {
      readonly published: Bytes;
      /**
       * Set if every model–task pair was withheld. `message` then suggests a remedy, and `withheld` gives the reason
       * for each pair.
       */
      readonly reason?: 'all_withheld';
      readonly message?: string;
    })
  | {
      readonly signal: null;
      readonly reason: AbortReason | 'no_round' | 'committee_unavailable';
      readonly published?: Bytes;
    }
  | {
      /** The sums could not have come from honest routers. The round is finished and its privacy cost is spent. */
      readonly signal: null;
      readonly reason: 'implausible';
      readonly implausible: readonly ImplausibleGroup[];
      readonly published: Bytes;
    };

const DAY_MS = 86_400_000;

export class SecureRewardAggregatorCoordinator implements RoundSource {
  private current: string | undefined;
  private finished: string | undefined;

  constructor(private readonly keys: SecureAggregationKeys) {}

  /**
   * Returns the open round, encoded for routers, and announces a new one if none is open. The round stays open until
   * you call `performSecureAggregation`. Call it within a day, because routers reject an older round.
   * @throws SecaggError `budget_exhausted` or `policy` if no round can be announced.
   */
  openRound(): Bytes {
    const { fleet, plan, clock } = this.keys;
    if (this.current === undefined) {
      const nowMs = clock();
      const { epoch } = fleet.coordinator.state;
      if (!epoch || epoch.body.not_after_ms < nowMs + DAY_MS) fleet.startEpoch(nowMs);
      this.current = fleet.announce(plan, nowMs).key;
    }
    return fleet.coordinator.open(this.current);
  }

  /**
   * Verifies a contribution and adds it to the sum. A repeated contribution gets the same receipt and is counted only
   * once.
   */
  collectContribution(contribution: EncryptedRewardContribution): CollectOutcome {
    try {
      const { bytes, cluster } = fromEncryptedContribution(contribution);
      const receipt = this.keys.fleet.coordinator.contribute(roundKey(cluster, contribution.aggregation_round), bytes);
      return { accepted: true, receipt: signedMessage.encode(receipt) };
    } catch (error) {
      if (error instanceof SecaggError) return { accepted: false, reason: error.code, message: error.message };
      throw error;
    }
  }

  /**
   * Closes the open round and has the committee open its sum. If there are too few contributions, the round is aborted
   * instead: nothing is decrypted, and routers can use `published` to get their charge refunded. In both cases the next
   * contribution starts a new round.
   * @param minParticipants The number of contributions required. It can raise the announced minimum but never lower it.
   */
  performSecureAggregation({ minParticipants }: { readonly minParticipants: number }): AggregationOutcome {
    const key = this.current;
    if (key === undefined) return { signal: null, reason: 'no_round' };
    this.current = undefined;
    const { coordinator, members, authority } = this.keys.fleet;
    const nowMs = this.keys.clock();
    const round = roundOf(coordinator.state, key);
    const enough = round.accepted.size >= Math.max(minParticipants, round.verified.config.min_participants_per_group);
    coordinator.commit({
      events: [
        { type: 'round-closed', key, atMs: nowMs },
        ...(enough ? [] : [{ type: 'abort-proposed', key, reason: 'insufficient_participants' } as const]),
      ],
      reply: undefined,
    });
    runCommittee(coordinator, members, nowMs);
    for (const member of members) member.forget(key);
    // Retain the latest round, so that a resent contribution still gets its receipt.
    if (this.finished !== undefined) coordinator.forget(this.finished);
    this.finished = key;
    if (!round.decision || (round.phase !== 'published' && round.phase !== 'aborted'))
      return { signal: null, reason: 'committee_unavailable' };
    const transcript = coordinator.transcript(key);
    const published = transcriptMessage.encode(transcript);
    const audited = auditTranscript(authority.publicKey, transcript);
    if (audited.kind === 'opened') {
      const result = withholdNoisyValues(publishedResult(audited));
      const { implausible } = result;
      if (implausible) return { signal: null, reason: 'implausible', implausible, published };
      return { ...result, ...explainEmptySignal(result), published };
    }
    const { body } = audited.decision;
    return { signal: null, reason: body.kind === 'abort' ? body.reason : 'committee_unavailable', published };
  }
}

function explainEmptySignal({ signal, noisy }: ScreenedResult<PublishedResult>): {
  reason?: 'all_withheld';
  message?: string;
} {
  if (Object.keys(signal.reward_signals).length > 0) return {};
  if (noisy)
    return {
      reason: 'all_withheld',
      message:
        'every success rate or latency is mostly noise; `noisy` has the estimates and their standard errors. Lower ' +
        'fields.latencyBoundSeconds (default: 60) to your longest latency, or use more routers or a larger epsilon',
    };
  const { noise_scale: noise } = signal;
  const message =
    noise === undefined
      ? 'no router reported requests for any model-task pair in the catalogue'
      : `no model-task pair has enough requests relative to the noise (about ${Math.ceil(noise)} per count); send ` +
        'more requests, raise minParticipants, lower maxRequestsPerRouter or raise epsilon';
  return { reason: 'all_withheld', message };
}
