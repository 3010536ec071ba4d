/** Loses and recovers the coordinator of a simulated fleet, as docs/guide/recover.md describes. */
import { readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { generateIdentityKey } from '@secagg/crypto';
import { auditTranscript } from '@secagg/protocol';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type PartyId, SecaggError, type Signed } from '@secagg/schema';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { operatorRequestMessage } from '@secagg/schema/internal/messages/operator';
import { random } from '@secagg/test-support/random';
import { retryUntil } from '@secagg/testbed/crashes/fixture';
import { type Machine } from '../platform/machine';
import { type Stage } from '../stage';
import { PERIOD_MS, type StatusFleet } from '../status/status-fleet';
import { AnnouncementWitness } from './announcements';
import { type Loss } from './sequence';

/** Covers the nodes' longest backoff, and several setups that time out. */
const WAIT_LIMIT_MS = 180_000;
const ROUND_LIMIT_MS = 1_200_000;
const RETRY_MS = 2000;

export class Operator {
  private readonly coordinator: Machine;
  private readonly witness: AnnouncementWitness;
  private readonly backups: ReturnType<Stage['image']>[] = [];
  private readonly revokedSerials: number[] = [];

  constructor(private readonly fleet: StatusFleet) {
    const { stage } = fleet;
    this.coordinator = stage.machines.get('coordinator') as Machine;
    this.witness = new AnnouncementWitness(stage.fail);
    stage.witness = this.witness;
    stage.plannedErrors.push('database rollback detected');
  }

  backUp(): void {
    this.backups.push(this.fleet.stage.image('coordinator'));
  }

  /** @param downtimeMs the time between the loss and the recovery */
  async loseAndRecover({ kind, backup }: Loss, downtimeMs: number): Promise<void> {
    await this.stop();
    this.fleet.skip(downtimeMs);
    if (kind === 'restore') this.backups[backup](true);
    else this.coordinator.eraseDisk();
    if (kind === 'new-key') this.replaceKey();
    await this.start();
  }

  /** Applies the remedy of `coordinator_behind`. */
  async skipNumbers(assumedRounds: number): Promise<void> {
    await this.stop();
    this.fleet.stage.image('coordinator')(true, assumedRounds);
    await this.start();
  }

  /** Moves the clocks forward, and renews the freshness statement as the maintainer does. */
  async passTime(durationMs: number): Promise<void> {
    this.fleet.skip(durationMs);
    await this.fleet.renewStatement();
  }

  /** Returns the size of the active committee, or undefined if none forms in time. */
  waitForCommittee(): Promise<number | undefined> {
    return poll(async () => {
      const certificate = await this.fleet.api.currentEpoch();
      if (!certificate) return undefined;
      const { epoch, members } = epochMessage.decode(certificate.body);
      this.witness.recordEpoch(epoch);
      return members.length;
    });
  }

  /** Waits for a period to pass, and then behaves like {@link runRound}. */
  async runNextRound(): Promise<readonly string[]> {
    const before = await this.fetchLatestRound();
    await this.passTime(PERIOD_MS);
    return this.runRound(before);
  }

  /**
   * Starts a round as soon as the coordinator allows it, unless the schedule is faster.
   * @returns the participants, of which there are none unless a round was published
   */
  async runRound(before?: number): Promise<readonly string[]> {
    const { api, files, stage } = this.fleet;
    const previous = before ?? (await this.fetchLatestRound());
    const round = await poll(async () => {
      if ((await this.fetchLatestRound()) === previous)
        await api.startRound(files.cluster, this.signRoundRequest(), { attempts: 1 });
      return this.fetchLatestRound();
    });
    if (round === undefined) return [];
    const phase = await retryUntil(`round ${round} to finish`, ROUND_LIMIT_MS, async () => {
      const status = await api.roundStatus(files.cluster, round, { waitMs: 25_000 });
      return ['published', 'aborted', 'undecided'].find((final) => final === status?.phase);
    });
    stage.logProgress(`round ${round} is ${phase}`);
    if (phase === 'undecided') stage.fail(`round ${round} is undecided, which costs its requests and its budget`);
    if (phase !== 'published') return [];
    const transcript = await retryUntil('the transcript', ROUND_LIMIT_MS, () => api.transcript(files.cluster, round));
    const audited = auditTranscript(files.authority.publicKey, transcript);
    // The nodes need a moment to settle the round.
    await pause(RETRY_MS);
    return audited.kind === 'opened' ? (publishedResult(audited).participants ?? []) : [];
  }

  private async fetchLatestRound(): Promise<number> {
    return (await this.fleet.api.latestRound(this.fleet.files.cluster))?.round ?? 0;
  }

  private async stop(): Promise<void> {
    await this.coordinator.kill();
    this.witness.recordLoss(this.fleet.nowMs);
    await pause(RETRY_MS);
  }

  /** Starts the coordinator, and publishes the documents as `secagg fleet publish` does. */
  private async start(): Promise<void> {
    const { api, files } = this.fleet;
    await this.coordinator.start();
    await api.putFleet(files.documents);
    await this.fleet.renewStatement();
  }

  private replaceKey(): void {
    const { files } = this.fleet;
    const { publicKey, secretKey } = generateIdentityKey(random);
    const { v: _v, fleet: _fleet, not_after_ms: _notAfterMs, ...terms } = files.view.policy;
    writeFileSync(files.keyFile('coordinator'), secretKey);
    this.revokedSerials.push(files.recertify('coordinator', publicKey));
    files.signDocuments(terms, this.revokedSerials);
    files.writeDocuments();
    files.writeStatement(terms.freshness?.max_age_ms);
  }

  private signRoundRequest(): Signed {
    const { files, nowMs } = this.fleet;
    const { fleet } = files.authority;
    const header = { v: 1 as const, fleet, operator: 'operator' as PartyId, nonce: random(16), issued_at_ms: nowMs };
    const request = { ...header, action: 'start-round' as const, cluster: files.cluster };
    return signDocument(operatorRequestMessage, fleet, request, readFileSync(files.keyFile('operator')));
  }
}

/** Repeats an attempt that the coordinator may reject. Returns undefined if it has not succeeded in time. */
async function poll<T>(attempt: () => Promise<T | undefined>): Promise<T | undefined> {
  for (let waitedMs = 0; waitedMs < WAIT_LIMIT_MS; waitedMs += RETRY_MS) {
    const result = await attempt().catch((error: unknown) => {
      if (!(error instanceof SecaggError)) throw error;
      return undefined;
    });
    if (result !== undefined) return result;
    await pause(RETRY_MS);
  }
  return undefined;
}
