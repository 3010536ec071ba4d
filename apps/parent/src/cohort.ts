/**
 * Follows one cohort's rounds and stores those that verify. The cohort's coordinator is not trusted: a false response
 * can only cause a round to be omitted, which the coordinator could achieve anyway.
 */
import { type CoordinatorClient } from '@secagg/coordinator-api/coordinator/coordinator-client';
import { backoffDelay, pause, waitAfter } from '@secagg/coordinator-api/http/backoff';
import { failureFields } from '@secagg/host/logs';
import { observeAttested } from '@secagg/protocol/internal/accountability/proofs/observed-outcome';
import { clusterPolicy, type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { updateFleet } from '@secagg/protocol/internal/core/fleet/update-fleet';
import { type AttestedOutcome, type RoundPhase, SecaggError } from '@secagg/schema';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { isReadDenied } from '@secagg/schema/internal/messages/read-proof';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type Logger } from 'pino';
import { type CohortConfig } from './config';
import { type NewestRound, type ParentStore } from './store';

/** How often to poll for finished rounds. */
const POLL_MS = 5_000;
/** The long-poll timeout. Many proxies cut off a request after 30 seconds. */
const WAIT_MS = 25_000;
/** How many long polls to wait for the members to attest a published round. */
const MAX_WAITS = 5;
/** How many times to fetch a round that fails verification, in case the response was forged. Takes about 15 seconds. */
const MAX_ATTEMPTS = 6;
/** The maximum backlog; older rounds are skipped. It is large because a coordinator may retain rounds for days. */
const MAX_BACKLOG = 1000;
/** The maximum response size, so that one coordinator cannot exhaust the memory that all cohorts share. */
const MAX_BYTES = 64 * 1024 * 1024;

const BACKOFF = { firstMs: 1_000, mostMs: 30_000 };

/** Error codes that indicate an outage rather than a problem with the round. So do a proxy and a denied read. */
const OUTAGE_CODES: ReadonlySet<string> = new Set(['unavailable', 'overloaded', 'too_slow', 'internal']);
const isOutage = (error: SecaggError): boolean =>
  OUTAGE_CODES.has(error.code) || error.details.foreign === true || isReadDenied(error);

export interface CohortDependencies {
  readonly client: Pick<CoordinatorClient, 'fleet' | 'latestRound' | 'roundStatus' | 'outcome' | 'decision'>;
  readonly store: ParentStore;
  readonly now: () => number;
  readonly log: Logger;
  readonly onRejected: (problem: SecaggError) => void;
}

export class Cohort {
  private contact: string | undefined = 'its coordinator has not been contacted yet';
  private rejection: string | undefined;
  private view: FleetView | undefined;
  private isConfigChecked = false;

  constructor(
    readonly config: CohortConfig,
    private readonly needs: CohortDependencies,
  ) {}

  /** The reason that the coordinator is unreachable or its last round was rejected, if any. */
  get problem(): string | undefined {
    return this.contact ?? this.rejection;
  }

  get newest(): NewestRound | undefined {
    return this.needs.store.newest(this.config.fleet, this.config.cluster);
  }

  readonly follow = async (signal: AbortSignal): Promise<void> => {
    let seen = this.newest?.round ?? 0;
    for (let failures = 0; !signal.aborted;) {
      try {
        const latest = (await this.needs.client.latestRound(this.config.cluster, { signal }))?.round ?? 0;
        if (latest === 0) await this.checkConfig(signal);
        const taken = this.newest?.round ?? 0;
        this.contact =
          latest < taken
            ? `its coordinator reports ${latest} as the latest round, but round ${taken} is already stored`
            : undefined;
        // Round numbers only increase. A lower number shows that the previous response was false, so revisit the rounds
        // that it caused to be skipped.
        if (latest < seen) seen = taken;
        if (latest <= seen) await pause(POLL_MS, signal);
        for (let round = Math.max(seen + 1, latest - MAX_BACKLOG); round <= latest; round++) {
          await this.processRound(round, round === latest, signal);
          seen = round;
        }
        failures = 0;
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof SecaggError)) throw error;
        failures += 1;
        this.contact = `${error.code}: ${error.message}`;
        // eslint-disable-next-line no-restricted-properties -- jitter
        await pause(waitAfter(error, backoffDelay(BACKOFF, failures, Math.random()), Math.random()), signal);
      }
    }
  };

  /** Checks that the configured key, fleet and cluster match, because the first round may be hours away. */
  private async checkConfig(signal: AbortSignal): Promise<void> {
    if (this.isConfigChecked) return;
    const { authorityKey, cluster } = this.config;
    const view = verifyFleet(authorityKey, await this.needs.client.fleet({ signal, maxBytes: MAX_BYTES }));
    this.checkName(view);
    clusterPolicy(view, cluster);
    this.isConfigChecked = true;
  }

  private checkName({ fleet }: FleetView): void {
    if (fleet !== this.config.fleet)
      throw new SecaggError('wrong_config', `the coordinator belongs to fleet ${fleet}, expected ${this.config.fleet}`);
  }

  /** Waits for a round to finish, and stores it if it has a valid result. Throws if the coordinator is unavailable. */
  private async processRound(round: number, isNewest: boolean, signal: AbortSignal): Promise<void> {
    const { log, onRejected } = this.needs;
    const { fleet } = this.config;
    if ((await this.waitForEnd(round, isNewest, signal)) !== 'published') return;
    for (let tries = 1; ; tries++) {
      try {
        return await this.take(round, signal);
      } catch (error) {
        if (signal.aborted || !(error instanceof SecaggError) || isOutage(error)) throw error;
        this.rejection = `round ${round} failed verification: ${error.code}: ${error.message}`;
        onRejected(error);
        if (tries === MAX_ATTEMPTS) {
          log.warn(
            { fleet, round, ...failureFields(error) },
            'excluding a round from the totals because it failed verification',
          );
          return;
        }
        // eslint-disable-next-line no-restricted-properties -- jitter
        await pause(backoffDelay(BACKOFF, tries, Math.random()), signal);
      }
    }
  }

  private async take(round: number, signal: AbortSignal): Promise<void> {
    const { store, now, log } = this.needs;
    const { cluster, fleet } = this.config;
    let outcome: AttestedOutcome | undefined;
    for (let waits = 0; !outcome && waits < MAX_WAITS; waits++) outcome = await this.fetchOutcome(round, signal);
    if (!outcome) {
      this.rejection = `round ${round} is not attested by the committee, or its coordinator no longer retains it`;
      log.warn(
        { fleet, round },
        "excluding a round from the totals because the cohort's committee has not attested it",
      );
      return;
    }
    const view = await this.resolveView(outcome, signal);
    const known = this.newest;
    const state = { view, highestEpoch: known?.epoch ?? 0, highestRound: new Map<string, number>() };
    // Rounds are deduplicated by number, so neither their age nor clock accuracy matters.
    const opened = observeAttested(state, outcome, { cluster, round }, known?.round ?? 0, Infinity);
    if (store.take(opened, outcome, now())) log.info({ fleet, round }, 'round stored');
    this.view = view;
    this.rejection = undefined;
  }

  /** Long-polls for a round's attested outcome. Returns undefined if the poll times out, here or at a proxy. */
  private async fetchOutcome(round: number, signal: AbortSignal): Promise<AttestedOutcome | undefined> {
    const ask = (waitMs: number) =>
      this.needs.client.outcome(this.config.cluster, round, { waitMs, terms: true }, { signal, maxBytes: MAX_BYTES });
    try {
      return await ask(WAIT_MS);
    } catch (error) {
      // A timeout means that a proxy cut off the long poll or that the coordinator is down. Retry without waiting,
      // which fails only if the coordinator is down.
      if (error instanceof SecaggError && [408, 504].includes(error.details.status as number)) return ask(0);
      throw error;
    }
  }

  private async waitForEnd(round: number, isNewest: boolean, signal: AbortSignal): Promise<RoundPhase | undefined> {
    for (;;) {
      const status = await this.needs.client
        .roundStatus(this.config.cluster, round, { waitMs: WAIT_MS }, { signal })
        .catch((error: unknown) => {
          // Round numbers may have gaps. The latest round cannot be a gap, so a replica that lacks it is just behind.
          const isGap = error instanceof SecaggError && ['no_round', 'not_found'].includes(error.code) && !isNewest;
          if (isGap) return undefined;
          throw error;
        });
      if (!status || isFinalPhase(status.phase)) return status?.phase;
      // Pause in case the coordinator responds without waiting, which would cause a busy loop.
      await pause(BACKOFF.firstMs, signal);
    }
  }

  /** Returns the policy and roster that a round names. If they differ from the previous round's, they must be newer. */
  private async resolveView({ terms, cluster, round }: AttestedOutcome, signal: AbortSignal): Promise<FleetView> {
    const known = (this.view ??= this.stored());
    const config = terms && roundConfigMessage.decode(terms.announcement.body);
    if (known && config?.policy_version === known.policy.version && config.roster_version === known.roster.version)
      return known;
    const { policy, roster } = await this.needs.client.decision(cluster, round, { signal, maxBytes: MAX_BYTES });
    if (known) updateFleet(known, { policy, roster });
    const next = verifyFleet(known?.authorityKey ?? this.config.authorityKey, { policy, roster });
    this.checkName(next);
    return next;
  }

  /** Returns the documents of the latest stored round, or undefined if the configured authority key has changed. */
  private stored(): FleetView | undefined {
    const { authorityKey, cluster, fleet } = this.config;
    const proof = this.newest && this.needs.store.proof(fleet, cluster, this.newest.round);
    try {
      return proof && verifyFleet(authorityKey, { policy: proof.policy, roster: proof.roster });
    } catch (error) {
      if (error instanceof SecaggError && error.code === 'bad_signature') return undefined;
      throw error;
    }
  }
}
