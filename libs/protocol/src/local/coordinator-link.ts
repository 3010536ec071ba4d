/** A node's connection to a coordinator in another process, including the node's work as a committee member. */
import { type Bytes, SecaggError } from '@secagg/schema';
import { checkFunction } from '@secagg/schema/internal/bytes';
import { epochCertificateMessage, epochMessage, epochSignatureMessage } from '@secagg/schema/internal/messages/epoch';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { voteMessage } from '@secagg/schema/internal/messages/round';
import { workMessage } from '@secagg/schema/internal/messages/work';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { epochsToErase, ownEpoch } from '../core/member/epochs';
import { createHttpSender, PermanentError, type Sender } from './http-sender';
import { createSaver, parseJson, readBytes, type SaveKeys, toBase64 } from './json';
import { type CommitteeDesk, type LocalMember } from './local-member';
import { type FailureMetrics } from './metrics';
import { type RouterKeys } from './party-keys';
import { signRequest } from './signed-requests';
import { sleep } from './system';
import {
  responseSchema,
  type StatementKind,
  type StatementRequest,
  type TransportRequest,
  type TransportResponse,
} from './transport-messages';

/** How a node reaches a coordinator in another process, and where it stores its state. */
export interface CoordinatorConnection {
  /** The URL of the coordinator's `listener`. It must use HTTPS, unless it is on this machine, and must not redirect. */
  readonly url?: string | URL;
  /**
   * Replaces `url` for any other transport. Delivers a message to the coordinator's `handle` method and resolves with the
   * response. The coordinator may delay a response by one second. If this function rejects, the node sends the message again.
   */
  readonly send?: (message: string) => Promise<string>;
  /** Stores the node's keys. The node saves every privacy charge and vote before it sends the corresponding message. */
  readonly save: SaveKeys;
  /** How long to retry a message before reporting that the coordinator is unreachable. Defaults to 30 seconds. */
  readonly retryMs?: number;
  /** Called if this member rejects committee work, or the coordinator rejects its reply. The node continues. */
  readonly onCommitteeError?: (error: SecaggError) => void;
}

type ReceivedWork = NonNullable<TransportResponse['work']>;

const RETRY_DELAY_MS = 250;
/** How long a member retains the secret keys of an expired epoch, so that its last round can finish. */
const ERASE_GRACE_MS = DAY_MS;

export class CoordinatorLink {
  readonly save: () => Promise<void>;
  private readonly send: Sender;
  /** The coordinator's clock minus this node's. Only the signatures of requests use it. */
  private clockOffsetMs = 0;

  constructor(
    private readonly keys: RouterKeys,
    private readonly connection: CoordinatorConnection,
    private readonly metrics?: FailureMetrics,
  ) {
    if (typeof connection.save !== 'function')
      throw new SecaggError('invalid', 'a connection needs a `save` function, or a restart would reset the budget');
    this.send = createSender(connection);
    this.save = createSaver(keys, connection.save);
  }

  /**
   * Sends a request until the coordinator responds. Resending is safe, because every request is idempotent.
   * @throws SecaggError `unavailable` if no valid response arrives in time, or `too_large` if a server rejects the size.
   */
  async request(request: TransportRequest, abortSignal?: AbortSignal): Promise<TransportResponse> {
    const { retryMs = 30_000 } = this.connection;
    const timeout = AbortSignal.timeout(retryMs);
    for (;;) {
      abortSignal?.throwIfAborted();
      try {
        const response = await this.exchange(request, abortSignal);
        if (response.now_ms === undefined) return response;
        this.clockOffsetMs = response.now_ms - this.keys.clock();
        return await this.exchange(request, abortSignal);
      } catch (error) {
        abortSignal?.throwIfAborted();
        if (error instanceof PermanentError) throw error;
        const cause = error instanceof Error ? error.message : String(error);
        if (timeout.aborted)
          throw new SecaggError('unavailable', `no valid response from the coordinator in ${retryMs} ms: ${cause}`);
      }
      await sleep(RETRY_DELAY_MS, abortSignal);
    }
  }

  private async exchange(request: TransportRequest, abortSignal?: AbortSignal): Promise<TransportResponse> {
    const message = JSON.stringify(signRequest(this.keys, request, this.keys.clock() + this.clockOffsetMs));
    const text = await this.send(message, abortSignal);
    try {
      return parseJson(responseSchema, text, 'response', Infinity);
    } catch (error) {
      const advice = `check that the server passes messages of ${message.length} bytes to the coordinator`;
      throw new Error(`${(error as Error).message}; ${advice}`, { cause: error });
    }
  }

  /**
   * Polls the coordinator and performs any committee work, until a response satisfies `select`.
   * @param round The key of the round whose outcome to request.
   */
  async pollUntil<T>(
    select: (response: TransportResponse) => T | undefined,
    round: string | undefined,
    abortSignal?: AbortSignal,
  ): Promise<T> {
    const { id: party, member } = this.keys;
    for (let after: number | undefined; ;) {
      const response = await this.request({ type: 'poll', party, after, round }, abortSignal);
      if (response.error) throw new SecaggError(response.error.code, response.error.message);
      if (member && response.work) await this.performWork(member, response.work, abortSignal);
      const selected = select(response);
      if (selected !== undefined) return selected;
      after = response.revision;
    }
  }

  private async performWork(
    member: LocalMember,
    { body, views, presence }: ReceivedWork,
    abortSignal?: AbortSignal,
  ): Promise<void> {
    const nowMs = this.keys.clock();
    const statements: StatementRequest[] = [];
    const { items, epoch_certificates } = workMessage.decode(readBytes(body, 'work'));
    // Handle each item separately, so that a rejected item does not block the others.
    for (const item of items) {
      const work = workMessage.encode({ items: [item], epoch_certificates });
      try {
        member.work(createDesk(work, { views, presence }, statements), nowMs);
      } catch (error) {
        if (!(error instanceof SecaggError)) throw error;
        this.reportCommitteeError(error);
      }
    }
    for (const key of Object.keys(views)) member.forget(key);
    if (statements.length === 0) return;
    updateEpochs(member, epoch_certificates, nowMs);
    await this.save();
    for (const statement of statements) {
      const { error } = await this.request(statement, abortSignal);
      if (error) this.reportCommitteeError(new SecaggError(error.code, error.message));
    }
  }

  private reportCommitteeError(error: SecaggError): void {
    this.metrics?.messageRefused(error.code);
    this.connection.onCommitteeError?.(error);
  }
}

function createSender(connection: CoordinatorConnection): Sender {
  const { url, send } = connection;
  if ((url === undefined) === (send === undefined))
    throw new SecaggError('invalid', 'invalid connection: expected exactly one of `url` and `send`', { path: 'url' });
  if (url !== undefined) return createHttpSender(url);
  checkFunction('send', send);
  return (message) => (send as NonNullable<typeof send>).call(connection, message);
}

/** Presents work that has already arrived to a member, and collects the member's statements instead of sending them. */
function createDesk(
  work: Bytes,
  { views, presence }: Omit<ReceivedWork, 'body'>,
  statements: StatementRequest[],
): CommitteeDesk {
  const add = (kind: StatementKind, round: string, body: Bytes): void =>
    void statements.push({ type: 'statement', kind, round, body: toBase64(body) });
  return {
    work: () => work,
    views: (key) => readBytes(views[key], 'views'),
    presence: presence && ((key) => readBytes(presence[key], 'presence')),
    takeSeat: (seat) => add('seat', '', signedMessage.encode(seat)),
    takeEpochSignature: (signature) => add('epoch-signature', '', epochSignatureMessage.encode(signature)),
    takeReport: (key, report) => add('report', key, signedMessage.encode(report)),
    takeVote: (key, vote) => add('vote', key, voteMessage.encode(vote)),
    takeTransfer: (key, transfer) => add('transfer', key, signedMessage.encode(transfer)),
    takeAnswer: (key, answer) => add('answer', key, answer),
  };
}

/** Records certified epochs, which protects their seats from eviction, and erases the secrets of expired epochs. */
function updateEpochs(member: LocalMember, certificates: readonly Bytes[], nowMs: number): void {
  for (const bytes of certificates) {
    unlessRefused(() => {
      const certificate = epochCertificateMessage.decode(bytes);
      const { epoch } = epochMessage.decode(certificate.body);
      if (epoch <= member.state.highestEpoch) return;
      ownEpoch(member.state, member, certificate, nowMs);
      member.commit({ events: [{ type: 'epoch-seen', epoch }], reply: undefined });
    });
  }
  member.commit({ events: epochsToErase(member.state, new Map(), ERASE_GRACE_MS, nowMs), reply: undefined });
}
