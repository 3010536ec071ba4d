/** Maintains an active epoch: starts a new one when needed, and retries if its setup times out. */
import { Watch } from '@secagg/host';
import { certificateOf, type CoordinatorState, isOfNow, newestEpoch, startEpoch, verifyEpoch } from '@secagg/protocol';
import { SecaggError } from '@secagg/schema';
import { type RuntimeState } from '../runtime-state';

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
  if (epoch.body.policy_version !== view.policy.version) return 'the policy has changed';
  // If the policy shortens the lifetime, a longer lead time would replace every epoch as soon as it has formed.
  const renewBeforeMs = Math.min(settings.renewBeforeMs, view.policy.committee.max_epoch_ms / 2);
  if (epoch.body.not_after_ms - nowMs < renewBeforeMs) return 'the epoch is about to expire';
  if (!isOfNow(view, epoch.body, nowMs))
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

export class AutoEpochs extends Watch {
  /** The latest epoch, and when this process first saw it. */
  private newest: { epoch: number; sinceMs: number } | undefined;

  constructor(
    private readonly runtime: RuntimeState,
    private readonly settings: EpochSettings,
    private readonly onStarted: (epoch: number, why: string) => void,
    private readonly onError: (error: unknown) => void,
    /** Returns whether members have become unresponsive and other candidates could replace them. */
    private readonly isCommitteeLost: (state: CoordinatorState, nowMs: number) => boolean = () => false,
  ) {
    super(250);
  }

  /** Starts an epoch if one is needed and no setup is in progress. */
  async check(): Promise<void> {
    const { journal, now } = this.runtime;
    let started: { epoch: number; why: string } | undefined;
    try {
      await journal.recordIfDue((state) => {
        started = undefined;
        const lost = this.isCommitteeLost(state, now()) ? 'too many committee members are unresponsive' : undefined;
        const why = epochNeeded(state, this.settings, now()) ?? lost;
        if (why === undefined || this.isSetupInProgress(state)) return [];
        const { events, reply } = startEpoch(state, this.settings.lifetimeMs, now());
        started = { epoch: reply.epoch, why };
        return events;
      });
      if (started) {
        this.newest = { epoch: started.epoch, sinceMs: now() };
        this.onStarted(started.epoch, started.why);
      }
    } catch (error) {
      // Stale documents and an unavailable database are logged elsewhere.
      const isLoggedElsewhere = error instanceof SecaggError && ['unavailable', 'stale_documents'].includes(error.code);
      if (!isLoggedElsewhere) this.onError(error);
    }
  }

  private isSetupInProgress(state: CoordinatorState): boolean {
    const { now } = this.runtime;
    const newest = newestEpoch(state);
    const pending = state.epochs.get(newest);
    if (!pending || pending.verified) return false;
    const { policy, roster } = state.view;
    // Members accept seats only under the latest documents, so a setup under older documents cannot complete.
    if (pending.terms.policy_version !== policy.version || pending.terms.roster_version !== roster.version)
      return false;
    if (!isOfNow(state.view, pending.terms, now())) return false;
    // If another process started the epoch, measure the timeout from when this process first saw it.
    if (this.newest?.epoch !== newest) this.newest = { epoch: newest, sinceMs: now() };
    const activeEpoch = state.epoch?.body.epoch ?? 0;
    const failed = [...state.epochs.keys()].filter((number) => number > activeEpoch).length - 1;
    const timeoutMs = this.settings.setupTimeoutMs * Math.min(16, 2 ** Math.max(0, failed));
    const waitedMs = now() - this.newest.sinceMs;
    return waitedMs >= 0 && waitedMs < timeoutMs;
  }
}
