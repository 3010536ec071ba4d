/**
 * Waits for the attested outcome of a published round, so that a router does not have to download the transcript
 * (docs/design/adr/0261-wait-for-the-attested-outcome.md). The wait depends only on public values and on chance.
 */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { getAttestationTimes, MIN_ATTESTATION_MS } from '@secagg/protocol/internal/core/round/attestation-time';
import { ofRoundKey, type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { type AttestedOutcome, type InclusionProof } from '@secagg/schema';
import { clamp } from '@secagg/schema/internal/clamp';
import { assertSecaggError, isTransient } from '../connection/coordinator-contact';
import { pollRoundStatus } from '../fleet/unsigned-responses';
import { type Node } from '../node';

/** If rounds follow each other faster than members attest them, more long polls would use up the node's connections. */
const MAX_LONG_POLLS = 4;
/** The shortest poll whose duration shows whether the coordinator has held it. */
const SHORT_POLL_MS = 2000;
/** Recurring outages must not prevent the fallback. */
const MAX_RESTARTS = 10;

/** Without an outcome, the coordinator responds with 404. It first holds the poll only if members can still attest. */
type PollResult = AttestedOutcome | 'pending' | 'early' | 'unclear';

/** The public values from which the size of a round's transcript follows. */
export interface RoundSize {
  readonly round: VerifiedRound;
  readonly contributions: number;
}

interface WaitPlan {
  /** The time that the members may need. */
  readonly attestationMs: number;
  /** This node's random share of the time over which the routers spread their downloads. */
  readonly delayMs: number;
}

export interface WaitParts extends Pick<Node, 'client' | 'config' | 'contact' | 'context'> {
  /** The waits for an attested outcome that have a long poll in progress. */
  readonly outcomePolls: Set<object>;
}

export class OutcomeWait {
  private startMs = performance.now();
  private outages = 0;
  /** Undefined until the shortest wait has expired, because most outcomes arrive before that. */
  private plan: WaitPlan | undefined;

  /** @param findSize resolves to undefined if an attested outcome would be of no use to this node */
  constructor(
    private readonly router: WaitParts,
    readonly key: string,
    private readonly findSize: () => RoundSize | undefined | Promise<RoundSize | undefined>,
  ) {}

  /** Starts the wait again after an outage, which has also interrupted the members' downloads. */
  restart(): void {
    if (++this.outages <= MAX_RESTARTS) this.startMs = performance.now();
  }

  /**
   * Polls until the outcome arrives. If the wait has already expired, it requests the outcome once more.
   * @returns undefined if the node should now download the transcript
   * @throws SecaggError if a response is invalid, or if requests still fail when the wait has expired
   */
  async pollOutcome(terms: boolean, signal: AbortSignal): Promise<AttestedOutcome | undefined> {
    let wasPending = false;
    for (;;) {
      const isLong = this.router.outcomePolls.size < MAX_LONG_POLLS;
      const result = await this.retry(() => this.pollOnce(terms, isLong, signal), signal);
      if (typeof result !== 'string') return result;
      if (result === 'early') break;
      if (result === 'pending') wasPending = true;
      if (await this.hasExpired(signal)) return undefined;
      if (!isLong && result === 'pending') await pause(clamp(this.remainingMs, 0, MIN_ATTESTATION_MS), signal);
    }
    // If the round expires during the wait, the coordinator ends the polls of all routers together.
    if (wasPending) {
      const { delayMs } = await this.makePlan(signal);
      await pause(clamp(this.remainingMs, 0, delayMs), signal);
    }
    return undefined;
  }

  /**
   * Fetches this node's inclusion proof, without verifying it.
   * @throws SecaggError if there is no proof, or if requests still fail when the wait has expired
   */
  fetchInclusion(signal: AbortSignal): Promise<InclusionProof> {
    const { client, contact, context } = this.router;
    const { cluster, round } = ofRoundKey(this.key);
    const request = (): Promise<InclusionProof> =>
      client.inclusion(cluster, round, context.identity.id, { signal, attempts: 1 });
    return this.retry(() => contact.ask('inclusion', request), signal);
  }

  /**
   * Repeats a request after transient errors, until the wait expires. It does not give up during an outage, because the
   * transcript is then unavailable too.
   * @throws the request's last error
   */
  private async retry<T>(request: () => Promise<T>, signal: AbortSignal): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await request();
      } catch (error) {
        assertSecaggError(error, signal);
        if (!isTransient(error)) throw error;
        if (!(await this.waitOutOutage(signal)) && (await this.hasExpired(signal))) throw error;
        await this.router.contact.backOff(attempt, signal);
      }
    }
  }

  private get remainingMs(): number {
    const { attestationMs = MIN_ATTESTATION_MS, delayMs = 0 } = this.plan ?? {};
    return this.startMs + attestationMs + delayMs - performance.now();
  }

  private async pollOnce(terms: boolean, isLong: boolean, signal: AbortSignal): Promise<PollResult> {
    const { client, contact, outcomePolls } = this.router;
    const { cluster, round } = ofRoundKey(this.key);
    const waitMs = Math.ceil(clamp(this.remainingMs, 0, isLong ? MIN_ATTESTATION_MS : SHORT_POLL_MS));
    const polledAtMs = performance.now();
    if (isLong) outcomePolls.add(this);
    const attested = await contact
      .ask('attested-outcome', () => client.outcome(cluster, round, { waitMs, terms }, { signal, attempts: 1 }))
      .finally(() => outcomePolls.delete(this));
    if (attested) return attested;
    const heldMs = performance.now() - polledAtMs;
    if (waitMs >= SHORT_POLL_MS) return heldMs < waitMs / 2 ? 'early' : 'pending';
    // Without this pause, immediate responses would cause continuous polls until the wait expires.
    if (heldMs < waitMs) await pause(waitMs - heldMs, signal);
    return 'unclear';
  }

  private async hasExpired(signal: AbortSignal): Promise<boolean> {
    if (this.remainingMs <= 0) await this.makePlan(signal);
    return this.remainingMs <= 0;
  }

  private async makePlan(signal: AbortSignal): Promise<WaitPlan> {
    const retriesEndMs = performance.now() + MIN_ATTESTATION_MS;
    for (let attempt = 1; !this.plan; attempt++) {
      let size: RoundSize | undefined;
      try {
        size = await this.findSize();
      } catch (error) {
        assertSecaggError(error, signal);
        if (isTransient(error) && ((await this.waitOutOutage(signal)) || performance.now() < retriesEndMs)) {
          await this.router.contact.backOff(attempt, signal);
          continue;
        }
      }
      const { attestationMs = 0, spreadMs = 0 } = size ? getAttestationTimes(size.round, size.contributions) : {};
      // eslint-disable-next-line no-restricted-properties -- jitter
      this.plan = { attestationMs, delayMs: spreadMs * Math.random() };
    }
    return this.plan;
  }

  /** If the round's status is unavailable too, waits until it returns. @returns true if there was such an outage */
  private async waitOutOutage(signal: AbortSignal): Promise<boolean> {
    const { cluster, round } = ofRoundKey(this.key);
    let failures = 0;
    while ((await pollRoundStatus(this.router, cluster, round, signal)) === 'away')
      await this.router.contact.backOff(++failures, signal);
    if (failures > 0) this.restart();
    return failures > 0;
  }
}
