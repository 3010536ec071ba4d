/**
 * Maintains an active epoch: starts a new one when needed, and retries if its setup times out. If one candidate is
 * absent, its seat stays empty until it returns (docs/design/protocol.md, "An empty seat").
 */
import { findPendingSetup, proposeWithEmptySeat, startEpoch } from '@secagg/protocol/internal/core/coordinator/epochs';
import { isSkippedEpoch } from '@secagg/protocol/internal/core/coordinator/numbering';
import { type CoordinatorState, type EpochState } from '@secagg/protocol/internal/core/coordinator/state';
import { isCurrent, verifyEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { certificateOf } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { SecaggError } from '@secagg/schema';
import { type RuntimeState } from '../state/runtime-state';
import { type MemberLiveness } from './member-liveness';

/** The minimum time between attempts to fill an empty seat, because the polls that prompt them may be unsigned. */
const REFILL_INTERVAL_MS = 600_000;

interface EpochSettings {
  /** The lifetime of an epoch. The policy may impose a shorter one. */
  readonly lifetimeMs: number;
  /** How long before its expiry an epoch is replaced. */
  readonly renewBeforeMs: number;
  /** The timeout for a setup, which is then retried under the next number. Doubles up to 16 times this value. */
  readonly setupTimeoutMs: number;
}

/** Returns the reason that a new epoch is needed at `nowMs`, or undefined if none is needed. */
export function epochNeeded(
  state: CoordinatorState,
  settings: Pick<EpochSettings, 'renewBeforeMs'>,
  nowMs: number,
): string | undefined {
  const { epoch, view } = state;
  if (!epoch) return 'no epoch exists';
  if (isSkippedEpoch(state, epoch.body.epoch)) return 'the database was restored, so the nodes may know a later epoch';
  if (epoch.body.policy_version !== view.policy.version) return 'the policy has changed';
  // If the policy shortens the lifetime, a longer lead time would replace every epoch as soon as it has formed.
  const renewBeforeMs = Math.min(settings.renewBeforeMs, view.policy.committee.max_epoch_ms / 2);
  if (epoch.body.not_after_ms - nowMs < renewBeforeMs) return 'the epoch is about to expire';
  if (!isCurrent(view, epoch.body, nowMs))
    return 'the epoch expires too far in the future; a clock was ahead when it was created';
  for (const { id } of epoch.body.members) {
    try {
      certificateOf(view, id, 'committee', nowMs);
    } catch (error) {
      if (error instanceof SecaggError) return `${id} is no longer a member: ${error.code}`;
      throw error;
    }
  }
  try {
    // A member's key may have changed since the epoch was formed.
    verifyEpoch(view, epoch.certificate, nowMs);
    return undefined;
  } catch (error) {
    if (error instanceof SecaggError) return `the epoch is invalid under the latest fleet documents: ${error.message}`;
    throw error;
  }
}

interface SetupProgress {
  readonly epoch: number;
  /** The pending step of the setup. Each step has its own timeout. */
  readonly step: 'seats' | 'last-seat' | 'signatures';
  /** When this process first saw the step, which another replica may have started. */
  readonly sinceMs: number;
}

export class AutoEpochs {
  private setup: SetupProgress | undefined;
  /** The last attempt to fill an empty seat, which another replica may have started. */
  private lastRefill: { rosterVersion: number; atMs: number } | undefined;

  constructor(
    private readonly runtime: RuntimeState,
    private readonly settings: EpochSettings,
    private readonly onStarted: (epoch: number, why: string) => void,
    private readonly liveness: MemberLiveness,
  ) {}

  /** Completes a setup whose last seat has timed out, or starts an epoch if one is needed and none is in progress. */
  async check(): Promise<void> {
    const { journal, now } = this.runtime;
    let started: { epoch: number; why: string } | undefined;
    try {
      await journal.recordIfDue((state) => {
        // The journal calls this again if the state changes first, and only its last call takes effect.
        started = undefined;
        const why = this.findReason(state);
        const pending = findPendingSetup(state, now());
        if (pending) {
          const proposal = proposeWithEmptySeat(state, pending);
          const progress = this.recordProgress(state, pending.terms.epoch, getSetupStep(pending, proposal.length > 0));
          if (!this.hasTimedOut(state, progress)) return [];
          if (proposal.length > 0) return proposal;
        }
        if (why === undefined) return [];
        const { events, reply } = startEpoch(state, this.settings.lifetimeMs, now());
        started = { epoch: reply.epoch, why };
        return events;
      });
      if (started) {
        this.recordProgress(journal.state, started.epoch, 'seats');
        this.onStarted(started.epoch, started.why);
      }
    } catch (error) {
      // The readiness check reports stale documents.
      if (!(error instanceof SecaggError) || error.code !== 'stale_documents') throw error;
    }
  }

  private findReason(state: CoordinatorState): string | undefined {
    const nowMs = this.runtime.now();
    this.liveness.updateIdleMembers(state, nowMs);
    const lost = this.liveness.isCommitteeLost(state, nowMs)
      ? 'too many committee members are unresponsive'
      : undefined;
    const refill = this.isRefillDue(state, nowMs) ? 'a candidate can fill the empty seat' : undefined;
    return epochNeeded(state, this.settings, nowMs) ?? lost ?? refill;
  }

  private isRefillDue(state: CoordinatorState, nowMs: number): boolean {
    const { lastRefill, setup } = this;
    // A new roster cancels the attempt in progress, and may have admitted the missing candidate.
    const isTooSoon =
      lastRefill?.rosterVersion === state.view.roster.version && Math.abs(nowMs - lastRefill.atMs) < REFILL_INTERVAL_MS;
    return hasEmptySeat(state) && !isTooSoon && this.liveness.canFillEmptySeat(state, setup?.sinceMs ?? 0, nowMs);
  }

  /** Records that a setup has reached a step, and returns its progress. The step's timeout starts at the first call. */
  private recordProgress(state: CoordinatorState, epoch: number, step: SetupProgress['step']): SetupProgress {
    if (this.setup?.epoch === epoch && this.setup.step === step) return this.setup;
    const nowMs = this.runtime.now();
    const isNewSetup = this.setup?.epoch !== epoch;
    // If the active epoch needs no replacement, the new setup counts as an attempt to fill its empty seat.
    if (isNewSetup && hasEmptySeat(state) && !epochNeeded(state, this.settings, nowMs))
      this.lastRefill = { rosterVersion: state.view.roster.version, atMs: nowMs };
    this.setup = { epoch, step, sinceMs: nowMs };
    return this.setup;
  }

  private hasTimedOut(state: CoordinatorState, { step, sinceMs }: SetupProgress): boolean {
    const activeEpoch = state.epoch?.body.epoch ?? 0;
    // Every setup after the active epoch has failed, except the pending one.
    const failedSetups = [...state.epochs.keys()].filter((number) => number > activeEpoch).length - 1;
    // Earlier failures are no reason to wait longer for a seat that may stay empty.
    const factor = step === 'last-seat' ? 1 : Math.min(16, 2 ** Math.max(0, failedSetups));
    const waitedMs = this.runtime.now() - sinceMs;
    // A negative wait means that the clock was set back.
    return waitedMs < 0 || waitedMs >= this.settings.setupTimeoutMs * factor;
  }
}

/** @param canLeaveSeatEmpty Whether the seats that have arrived are enough for a committee with one empty seat. */
function getSetupStep(setup: EpochState, canLeaveSeatEmpty: boolean): SetupProgress['step'] {
  if (setup.body) return 'signatures';
  return canLeaveSeatEmpty ? 'last-seat' : 'seats';
}

const hasEmptySeat = ({ epoch, view }: CoordinatorState): boolean =>
  epoch !== undefined && epoch.size < view.policy.committee.size;
