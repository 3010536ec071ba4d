/** Renews the freshness statement, and logs when this node stops or resumes participating because of its age. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pause } from '@secagg/client';
import { fileVersion, FreshnessLog } from '@secagg/host';
import { freshnessProblem, type FreshnessStatus } from '@secagg/protocol';
import { freshnessProofMessage, SecaggError, signedMessage } from '@secagg/schema';
import { type Logger } from 'pino';
import { type Node } from '../node';
import { describe, type FleetTracker } from '../connection/fleet-tracker';

const CHECK_INTERVAL_MS = 1000;
/** How many times the node polls the coordinator within the maximum age that the policy allows. */
const POLLS_WHEN_FRESH = 8;
const POLLS_WHEN_DUE = 64;
const MAX_WAIT_FRESH_MS = 900_000;
const MAX_WAIT_DUE_MS = 60_000;
/** The polling interval if the policy requires no statement. A statement still reveals newer documents. */
const WAIT_WITHOUT_POLICY_MS = 3_600_000;

type Parts = Pick<Node, 'fleet' | 'log'>;

export class FreshnessWatch {
  private readonly log: FreshnessLog;
  /** The time of the next poll, on the monotonic clock. */
  private nextPollAtMs = 0;

  constructor(
    private readonly node: Parts,
    private readonly directory: DocumentsDirectory | undefined,
  ) {
    this.log = new FreshnessLog(node.log, {
      stale:
        'not taking part: give this node the latest policy, roster and freshness statement (secagg fleet publish), ' +
        'or find out why its coordinator lacks them',
      notRequired: 'the policy requires no freshness statement, so this node cannot detect withheld documents',
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    const { fleet } = this.node;
    for (;;) {
      this.directory?.check();
      if (fleet.view && performance.now() >= this.nextPollAtMs) await this.ask(signal);
      this.check();
      await pause(CHECK_INTERVAL_MS, signal);
    }
  }

  check(): void {
    const status = this.node.fleet.freshness();
    if (status) this.log.report(status, freshnessProblem(status));
  }

  private async ask(signal: AbortSignal): Promise<void> {
    const { fleet } = this.node;
    await fleet.requestStatement(signal);
    this.nextPollAtMs = performance.now() + this.interval(fleet.freshness()) * (0.75 + Math.random() / 2);
  }

  private interval(status: FreshnessStatus | undefined): number {
    const maxAgeMs = this.node.fleet.view?.policy.freshness?.max_age_ms;
    if (maxAgeMs === undefined) return WAIT_WITHOUT_POLICY_MS;
    const [parts, maxMs] =
      status?.state === 'fresh' ? [POLLS_WHEN_FRESH, MAX_WAIT_FRESH_MS] : [POLLS_WHEN_DUE, MAX_WAIT_DUE_MS];
    return Math.min(maxMs, Math.max(CHECK_INTERVAL_MS, maxAgeMs / parts));
  }
}

const FILES = ['policy.cbor', 'roster.cbor', 'freshness.cbor'] as const;

/** Loads policy.cbor, roster.cbor and freshness.cbor from a directory whenever one of them changes. */
export class DocumentsDirectory {
  private seen = '';

  constructor(
    private readonly path: string,
    private readonly fleet: Pick<FleetTracker, 'take' | 'takeStatement'>,
    private readonly log: Logger,
  ) {}

  /** Accepts newer documents. Outdated or invalid documents are logged once and otherwise ignored. */
  check(): void {
    const now = FILES.map((file) => fileVersion(join(this.path, file))).join();
    if (now === this.seen) return;
    this.seen = now;
    const [policy, roster, freshness] = FILES.map((file) => this.read(file));
    if (policy && roster)
      this.offer('policy.cbor and roster.cbor', () =>
        this.fleet.take({ policy: signedMessage.decode(policy), roster: signedMessage.decode(roster) }),
      );
    if (freshness)
      this.offer('freshness.cbor', () => this.fleet.takeStatement(freshnessProofMessage.decode(freshness)));
  }

  private offer(what: string, take: () => void): void {
    try {
      take();
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      if (error.code === 'unavailable') {
        // The database is temporarily locked, so read the files again on the next poll.
        this.seen = '';
        return;
      }
      this.log.warn(
        { folder: this.path, what, detail: describe(error) },
        'rejected documents in the documents directory',
      );
    }
  }

  private read(file: string): Uint8Array | undefined {
    try {
      return new Uint8Array(readFileSync(join(this.path, file)));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      // The directory may be temporarily missing or inaccessible.
      if (code !== 'ENOENT') this.log.warn({ folder: this.path, file, code }, 'a document cannot be read');
      return undefined;
    }
  }
}
