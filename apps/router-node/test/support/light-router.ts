/**
 * A router without a store, so that one process can run hundreds. It holds a node's connections, makes a node's
 * requests, and waits for the attested outcome with the node's own code.
 */
import { randomBytes } from 'node:crypto';
import { CoordinatorClient } from '@secagg/client';
import { verifyAttestedOutcome } from '@secagg/protocol/internal/accountability/proofs/attested-outcome';
import { verifyInclusionProof } from '@secagg/protocol/internal/accountability/proofs/inclusion-proof';
import { askToEnrol } from '@secagg/protocol/internal/core/fleet/enrolment';
import { signRead } from '@secagg/protocol/internal/core/fleet/signed-read';
import { countDecided } from '@secagg/protocol/internal/core/round/attestation-time';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type PartyId, type RewardObservation } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { assertSecaggError, CoordinatorContact, isTransient } from '../../src/connection/coordinator-contact';
import { isReportedFinished, pollRoundStatus } from '../../src/fleet/unsigned-responses';
import { OutcomeWait, type WaitParts } from '../../src/rounds/outcome-wait';

/** A node's default settings. */
const POLL_WAIT_MS = 25_000;
const RETRY_MAX_MS = 5000;

export class LightRouter {
  private readonly identity: Identity;
  private readonly client: CoordinatorClient;
  private readonly contact = new CoordinatorContact(Date.now, RETRY_MAX_MS);
  private readonly stopped = new AbortController();
  private contribution: Uint8Array | undefined;

  constructor(
    id: string,
    url: string,
    private readonly invitation: Parameters<typeof askToEnrol>[0],
  ) {
    this.identity = { id: id as PartyId, secretKey: new Uint8Array(randomBytes(32)) };
    const keys = {
      authorityKey: this.invitation.authority,
      party: this.identity.id,
      secretKeys: [this.identity.secretKey],
    };
    this.client = new CoordinatorClient({
      url,
      connections: 32,
      signRead: (target, atMs) => signRead(keys, target, atMs),
    });
  }

  async enrol(): Promise<void> {
    const request = askToEnrol(this.invitation, this.identity.secretKey);
    await this.retry(() => this.client.enrol(request));
  }

  /** Connects, and then holds a poll for the next round until the router stops. Call this after the router has been admitted. */
  async startPolling(cluster: string): Promise<void> {
    const { client, identity, stopped } = this;
    const query = { after: 0, router: identity.id, waitMs: POLL_WAIT_MS, mark_ms: Date.now() };
    await this.retry(() => client.openRound(cluster, { ...query, waitMs: 0 }));
    const poll = async (): Promise<never> => {
      for (;;) {
        const open = await this.retry(() => client.openRound(cluster, query, { signal: stopped.signal }));
        if (open) query.after = roundConfigMessage.decode(open.announcement.body).round;
      }
    };
    poll().catch((error: unknown) => {
      if (!stopped.signal.aborted) throw error;
    });
  }

  /** Builds the contribution, with its noise and its proof. */
  prepare(round: VerifiedRound, rows: readonly RewardObservation[]): void {
    const { vector } = accumulate(round.config.layout, rows);
    const random = (length: number): Uint8Array => new Uint8Array(randomBytes(length));
    this.contribution = buildContribution(round, this.identity, vector, random, Date.now()).bytes;
  }

  /** Sends the contribution, and follows the round. Returns what the router needed to learn the result. */
  async contribute(round: VerifiedRound): Promise<'attested outcome' | 'transcript'> {
    const { client, contact, identity, contribution, stopped } = this;
    const { cluster, round: number } = round.config;
    if (!contribution) throw new Error('the contribution has not been prepared');
    await this.retry(() => client.contribute(cluster, number, contribution));
    const config = { pollWaitMs: POLL_WAIT_MS };
    const parts = { client, contact, config, context: { identity }, outcomePolls: new Set() } as unknown as WaitParts;
    for (let polls = 1; !isReportedFinished(await pollRoundStatus(parts, cluster, number, stopped.signal)); polls++)
      await contact.backOff(Math.min(polls, 3), stopped.signal);

    let contributions = round.view.certificates.size;
    const wait = new OutcomeWait(parts, round.key, () => ({ round, contributions }));
    const { standing, decision } = verifyInclusionProof(round, identity.id, await wait.fetchInclusion(stopped.signal));
    contributions = countDecided(decision);
    const attested = standing.kind === 'included' && (await wait.pollOutcome(false, stopped.signal));
    if (!attested) return 'transcript';
    verifyAttestedOutcome(round, attested);
    return 'attested outcome';
  }

  stop(): Promise<void> {
    this.stopped.abort();
    return this.client.close();
  }

  private async retry<T>(request: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.contact.track(request());
      } catch (error) {
        assertSecaggError(error, this.stopped.signal);
        if (!isTransient(error)) throw error;
        await this.contact.backOff(attempt, this.stopped.signal);
      }
    }
  }
}
