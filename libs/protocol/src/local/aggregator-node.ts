/** The node's side of the high-level API. A node encrypts its signal and verifies the published result. */
import {
  type Bytes,
  encodeSignal,
  type FederatedRewardSignal,
  openRoundMessage,
  parseSignal,
  receiptMessage,
  roundConfigMessage,
  type ScreenedResult,
  SecaggError,
  signedMessage,
  transcriptMessage,
  withholdNoisyValues,
} from '@secagg/schema';
import { type PublishedResult, publishedResult } from '../core/result/published-result';
import { roundKey } from '../core/round/verified-round';
import { type RouterKeys } from './secure-aggregation-keys';
import { type EncryptedRewardContribution, toEncryptedContribution } from './contribution-json';

/** Tells a node which round is open. The node verifies everything that it receives from this source. */
export interface RoundSource {
  /** Returns the encoded announcement and epoch certificate (`openRoundMessage`). */
  openRound(): Bytes;
}

export class SecureRewardAggregatorNode {
  readonly routerId: string;
  private missing: readonly string[] = [];

  constructor(
    private readonly keys: RouterKeys,
    private readonly rounds: RoundSource,
  ) {
    this.routerId = keys.id;
  }

  /**
   * The model–task pairs in the last signal that the catalogue lacks. They are for this router's operator and are never
   * sent.
   */
  get missingKeys(): readonly string[] {
    return this.missing;
  }

  /**
   * Clips a local signal, adds this router's share of the noise and encrypts it for the open round. This charges the
   * router's privacy budget. The signal must belong to the round's cluster. Its own round number and privacy fields are
   * ignored.
   * @throws SecaggError `invalid` if the signal is invalid or belongs to another cluster, `stale_round` if this router
   * has already contributed to the round, or `policy` or `budget_exhausted` if it must not take part.
   */
  encryptRewardSignal(signal: FederatedRewardSignal): EncryptedRewardContribution {
    const open = this.rounds.openRound();
    const { layout, cluster } = roundConfigMessage.decode(openRoundMessage.decode(open).announcement.body);
    const valid = parseSignal(signal);
    if (valid.cluster_hash !== cluster)
      throw new SecaggError('invalid', 'the signal belongs to a different cluster', { path: 'cluster_hash' });
    const { party, clock } = this.keys;
    const nowMs = clock();
    const round = party.check(open, nowMs);
    const { vector, missing } = encodeSignal(layout, valid);
    this.missing = missing;
    return toEncryptedContribution(party.build(round, vector, nowMs));
  }

  /**
   * Stores the coordinator's signed receipt, which lets the router prove it if the contribution is dropped.
   * @throws SecaggError `bad_signature`, `wrong_config` or `no_round`.
   */
  keepReceipt(receipt: Bytes): void {
    const signed = signedMessage.decode(receipt);
    const { cluster, round } = receiptMessage.decode(signed.body);
    this.keys.party.keepReceipt(roundKey(cluster, round), signed);
  }

  /**
   * Verifies a published round using only the fleet authority's key, and settles this router's charge. The charge is
   * corrected to the actual cost, or refunded if the router was left out or the round was aborted.
   * @returns The result, or undefined if the round was aborted.
   * @throws SecaggError with the code of the check that fails.
   */
  receiveResult(published: Bytes): ScreenedResult<PublishedResult> | undefined {
    const transcript = transcriptMessage.decode(published);
    const { cluster, round } = roundConfigMessage.decode(transcript.announcement.body);
    const settled = this.keys.party.settleBy(transcript, roundKey(cluster, round), this.keys.clock());
    return settled?.audited.kind === 'opened' ? withholdNoisyValues(publishedResult(settled.audited)) : undefined;
  }
}
