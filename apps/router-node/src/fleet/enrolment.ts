/** Requests this node's certificate, and renews it well before it expires (docs/design/protocol.md, "Enrolment"). */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { readLimitedFile } from '@secagg/host/limited-read';
import { JOINING_MS } from '@secagg/host/logs';
import { askToRenew, renewsAt } from '@secagg/protocol/internal/core/fleet/enrolment';
import { certificateProblem } from '@secagg/protocol/internal/core/fleet/fleet-problems';
import { type FleetView, ownKey } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type EnrolmentRequest, SecaggError } from '@secagg/schema';
import { enrolmentRequestMessage, invitationMessage } from '@secagg/schema/internal/messages/fleet';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type NotReady } from '@secagg/schema/internal/readiness';
import { HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type Node } from '../node';
import { assertSecaggError } from '../connection/coordinator-contact';
import { describe } from '../connection/fleet-tracker';
import { TASKS } from '../tasks';

const CHECK_INTERVAL_MS = MINUTE_MS;
const RESEND_INTERVAL_MS = HOUR_MS;
type Parts = Pick<Node, 'config' | 'identity' | 'client' | 'contact' | 'fleet' | 'log' | 'tasks' | 'now'>;

export class Enrolment {
  private lastMessage: string | undefined;
  /** A rejection that defers the next request until a time on the monotonic clock. */
  private rejection: { readonly error: SecaggError; readonly untilMs: number } | undefined;

  constructor(private readonly node: Parts) {}

  async run(signal: AbortSignal): Promise<void> {
    const { fleet } = this.node;
    // A restored coordinator may have lost the pending request that entitles this node to the documents.
    await fleet.untilKnown(signal, async () => {
      const request = this.readStoredRequest();
      if (request) await this.ask(request, signal);
    });
    for (;;) {
      const request = fleet.view && this.due(fleet.view);
      const isAsked = request !== undefined && (await this.ask(request, signal));
      await pause(isAsked ? RESEND_INTERVAL_MS : CHECK_INTERVAL_MS, signal);
    }
  }

  private due(view: FleetView): EnrolmentRequest | undefined {
    const { identity, now } = this.node;
    const certificate = view.certificates.get(identity.id);
    const isOwn = certificate && sameBytes(certificate.public_key, identityPublicKey(ownKey(view, identity)));
    const holds = isOwn && !view.revoked.has(certificate.serial) && now() <= certificate.not_after_ms;
    if (holds) return now() < renewsAt(certificate) ? undefined : askToRenew(view, identity, this.nextKey(view), now());
    return this.readStoredRequest();
  }

  private readStoredRequest(): EnrolmentRequest | undefined {
    const { config } = this.node;
    if (config.enrolmentFile === undefined) return undefined;
    try {
      return enrolmentRequestMessage.decode(new Uint8Array(readLimitedFile(config.enrolmentFile)));
    } catch (error) {
      this.logOnce('warn', `${config.enrolmentFile} cannot be read: ${error instanceof Error ? error.message : ''}`);
      return undefined;
    }
  }

  /** Returns undefined if this process cannot store a new key. The node then continues with its current key. */
  private nextKey(view: FleetView): Uint8Array | undefined {
    try {
      return this.node.identity.keyAfter(view);
    } catch (error) {
      if (typeof (error as NodeJS.ErrnoException).code !== 'string') throw error;
      const { identityKeyFile } = this.node.config;
      const place = error instanceof SecaggError ? 'to router.db' : `next to ${identityKeyFile}`;
      this.logOnce('info', `renewing with the same key, because a new key cannot be written ${place}`);
      return undefined;
    }
  }

  private async ask(request: EnrolmentRequest, signal: AbortSignal): Promise<boolean> {
    const { client, contact, tasks, now } = this.node;
    if (this.rejection && performance.now() < this.rejection.untilMs) {
      // Without a recent failure, the status would stop reporting the task.
      tasks.recordFailure(TASKS.enrolment, this.rejection.error);
      return false;
    }
    try {
      // This request bypasses the breaker, because it is how an unknown key gains access.
      await contact.track(client.enrol(request, { signal }), 'enrolment');
      tasks.recordSuccess(TASKS.enrolment);
      const what = request.invitation ? 'a certificate' : 'a certificate renewal';
      this.logOnce('info', `requested ${what}; the fleet authority must approve it (secagg routers approve)`);
      return true;
    } catch (error) {
      assertSecaggError(error, signal);
      if (needsNewInvitation(request, error, now()))
        this.rejection = { error, untilMs: performance.now() + RESEND_INTERVAL_MS };
      tasks.recordFailure(TASKS.enrolment, error);
      this.logOnce('warn', `failed to request a certificate: ${describe(error)}`);
      return false;
    }
  }

  /** Logs a message unless it repeats the previous one. */
  private logOnce(level: 'info' | 'warn', what: string): void {
    if (what !== this.lastMessage) this.node.log[level](what);
    this.lastMessage = what;
  }
}

/** Checks an expiry on the node's own clock, because a restored coordinator can also respond with `expired`. */
function needsNewInvitation({ invitation }: EnrolmentRequest, { code }: SecaggError, nowMs: number): boolean {
  if (code === 'revoked') return true;
  const terms = code === 'expired' && invitation && unlessRefused(() => invitationMessage.decode(invitation.body));
  return terms ? nowMs > terms.not_after_ms : false;
}

/** Returns true for the problem that a node has between `secagg join` and the approval of its request. */
export const isAwaitingApproval = (config: Node['config'], { reason }: NotReady): boolean =>
  reason === 'not_on_roster' && config.enrolmentFile !== undefined;

const MAX_PAUSE_MS = MINUTE_MS;
/** The number of initial polls that use a short interval, because a new node is often approved within minutes. */
const FAST_POLLS = 120;

const ROLES = {
  router: { poll: 'rounds', level: 'warn', text: 'not taking part in rounds' },
  committee: { poll: 'work', level: 'info', text: 'not serving on the committee' },
} as const;

type RosterWaitParts = Pick<Node, 'config' | 'contact' | 'context' | 'fleet' | 'log' | 'now'>;

/**
 * Waits until the roster gives this node the role.
 * @param isExempt ends the wait if the node can proceed without the role
 */
export async function untilOnRoster(
  { context, contact, config, fleet, log, now }: RosterWaitParts,
  role: keyof typeof ROLES,
  viewNow: () => FleetView,
  signal: AbortSignal,
  isExempt: () => boolean = () => false,
): Promise<void> {
  const { poll, level, text } = ROLES[role];
  const joinsByMs = performance.now() + JOINING_MS;
  for (let lastMessage: string | undefined, polls = 1; ; polls++) {
    const problem = certificateProblem(viewNow(), context.identity, role, now());
    if (problem === undefined || isExempt()) return;
    contact.polls.ended(poll);
    const isJoining = performance.now() < joinsByMs && isAwaitingApproval(config, problem);
    if (!isJoining && problem.detail !== lastMessage) {
      log[level]({ detail: problem.detail }, text);
      lastMessage = problem.detail;
    }
    await pause(Math.min(MAX_PAUSE_MS, polls < FAST_POLLS ? config.retryMaxMs : 12 * config.retryMaxMs), signal);
    await fleet.refresh(signal).catch((error: unknown) => assertSecaggError(error, signal));
  }
}
