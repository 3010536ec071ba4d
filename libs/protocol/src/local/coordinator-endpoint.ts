/** Responds to the messages of nodes in other processes. */
import { type Bytes, type MemberIndex, type PartyId, SecaggError } from '@secagg/schema';
import { epochSignatureMessage } from '@secagg/schema/internal/messages/epoch';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { contributionMessage, headerMessage, voteMessage } from '@secagg/schema/internal/messages/round';
import { workMessage } from '@secagg/schema/internal/messages/work';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { roundOf } from '../core/coordinator/state';
import { type FleetView } from '../core/fleet/fleet-view';
import { roundKey } from '../core/round/verified-round';
import { isSignedBy } from '../core/wire/documents';
import { getClusterName } from './cluster-name';
import { type FleetGauges } from './fleet-gauges';
import { parseJson, readBytes, toBase64 } from './json';
import { type AggregationMetrics } from './metrics';
import { type CoordinatorKeys } from './party-keys';
import { authenticate } from './signed-requests';
import { sleep, startStopwatch } from './system';
import {
  type PollRequest,
  requestSchema,
  type StatementRequest,
  type TransportRequest,
  type TransportResponse,
} from './transport-messages';

/** The longest delay of a poll. Some committee work becomes due with time alone, so members must poll this often. */
const MAX_POLL_MS = 1000;
const CHECK_INTERVAL_MS = 20;
const RETAINED_TRANSCRIPTS = 4;

type Response = Omit<TransportResponse, 'revision'>;

/**
 * Returns the error for a contribution that no party of this fleet has signed. The protocol looks up the round first,
 * and would report such a contribution as merely late.
 */
function findOutsider({ fleet, certificates }: FleetView, contribution: Bytes): SecaggError | undefined {
  return unlessRefused(() => {
    const { header } = contributionMessage.view(contribution);
    const { router: party } = headerMessage.view(header.body);
    const key = certificates.get(party)?.public_key;
    if (!key) return new SecaggError('unknown_party', `${party} is not a router of this fleet`, { party });
    if (isSignedBy(headerMessage, fleet, header, key)) return undefined;
    return new SecaggError('bad_signature', `the contribution is not signed by this fleet's ${party}`, { party });
  });
}

export class CoordinatorEndpoint {
  /** The key of the round that nodes may learn about, from its announcement until its outcome. */
  private activeRound: string | undefined;
  private readonly transcripts = new Map<string, string>();
  private readonly waitingPolls = new Set<AbortController>();
  private revision = 0;

  constructor(
    private readonly keys: CoordinatorKeys,
    private readonly gauges: FleetGauges,
    private readonly metrics?: AggregationMetrics,
  ) {}

  /** Returns the response to a message. A rejected message yields an error response and changes nothing. */
  async respond(message: unknown): Promise<TransportResponse> {
    try {
      const request = parseJson(requestSchema, message, 'message');
      this.gauges.recordContact(authenticate(this.keys, request));
      if (request.type === 'poll' && request.after === this.revision) await this.waitForChange();
      const response = this.dispatch(request);
      return { revision: this.revision, ...response };
    } catch (error) {
      if (error instanceof SecaggError) return this.reject(error);
      this.metrics?.messageRefused('internal');
      throw error;
    }
  }

  /** Counts a rejection and returns its response. That omits the revision, which shows when rounds take place. */
  reject({ code, message, details }: SecaggError): TransportResponse {
    this.metrics?.messageRefused(code);
    const nowMs = details['now_ms'] as number | undefined;
    return { revision: 0, error: { code, message: message.slice(0, 2000) }, now_ms: nowMs };
  }

  private dispatch(request: TransportRequest): Response {
    if (request.type === 'poll') return this.poll(request);
    if (request.type === 'statement') return this.receiveStatement(request);
    return { receipt: toBase64(this.receiveContribution(request.round, readBytes(request.body, 'body'))) };
  }

  /** Verifies and adds a contribution, and returns the encoded receipt. The caller counts a rejection. */
  receiveContribution(key: string, contribution: Bytes): Bytes {
    const { party } = this.keys;
    const { steps } = party;
    const getSeconds = startStopwatch();
    try {
      const receipt = signedMessage.encode(party.contribute(key, contribution));
      const isRetry = party.steps === steps;
      if (!isRetry) this.metrics?.contributionAccepted(getClusterName(party), getSeconds());
      return receipt;
    } catch (error) {
      const rejection = (error instanceof SecaggError && findOutsider(party.state.view, contribution)) || error;
      this.metrics?.contributionChecked(getSeconds());
      throw rejection;
    }
  }

  /** Offers a round to the nodes. */
  startRound(key: string): void {
    this.activeRound = key;
    this.notify();
  }

  /** Reports the outcome of the active round to the nodes. */
  finishRound(transcript: Bytes | undefined): void {
    if (this.activeRound !== undefined && transcript) this.transcripts.set(this.activeRound, toBase64(transcript));
    for (const key of [...this.transcripts.keys()].slice(0, -RETAINED_TRANSCRIPTS)) this.transcripts.delete(key);
    this.activeRound = undefined;
    this.notify();
  }

  /** Wakes the waiting polls. Contributions do not call this, because they give other nodes nothing to do. */
  notify(): void {
    this.revision++;
    for (const poll of this.waitingPolls) poll.abort();
  }

  /** Checks a condition repeatedly, until it is true or the time has elapsed. */
  async waitUntil(condition: () => boolean, timeoutMs: number): Promise<void> {
    const timeout = AbortSignal.timeout(timeoutMs);
    while (!condition() && !timeout.aborted) await sleep(CHECK_INTERVAL_MS);
  }

  private async waitForChange(): Promise<void> {
    const poll = new AbortController();
    this.waitingPolls.add(poll);
    await sleep(MAX_POLL_MS, poll.signal);
    this.waitingPolls.delete(poll);
  }

  private poll({ party, round }: PollRequest): Response {
    const { activeRound, keys } = this;
    const work = this.findWork(party);
    if (round !== undefined)
      return round === activeRound ? { work } : { work, finished: { transcript: this.transcripts.get(round) } };
    if (activeRound === undefined || roundOf(keys.party.state, activeRound).phase !== 'collecting') return { work };
    return { work, open: toBase64(keys.party.open(activeRound)) };
  }

  private findWork(member: PartyId): Response['work'] {
    const { party, clock } = this.keys;
    const body = party.work(member, clock());
    const { items } = workMessage.decode(body);
    if (items.length === 0) return undefined;
    const views: Record<string, string> = {};
    let presence: Record<string, string> | undefined;
    for (const item of items) {
      if (item.kind === 'seat' || item.kind === 'sign-epoch' || item.kind === 'abort') continue;
      const key = roundKey(item.cluster, item.round);
      const index = roundOf(party.state, key).verified.epoch.body.members.findIndex(({ id }) => id === member);
      views[key] ??= toBase64(party.views(key, index as MemberIndex));
      if (item.kind === 'answer' && item.presence_opened)
        presence = { ...presence, [key]: toBase64(party.presence(key)) };
    }
    return { body: toBase64(body), views, presence };
  }

  private receiveStatement({ kind, round, body }: StatementRequest): Response {
    const { party, clock } = this.keys;
    const bytes = readBytes(body, 'body');
    const steps = party.steps;
    const receivers = {
      seat: () => party.takeSeat(signedMessage.decode(bytes), clock()),
      'epoch-signature': () => party.takeEpochSignature(epochSignatureMessage.decode(bytes), clock()),
      report: () => party.takeReport(round, signedMessage.decode(bytes)),
      vote: () => party.takeVote(round, voteMessage.decode(bytes), clock()),
      transfer: () => party.takeTransfer(round, signedMessage.decode(bytes)),
      answer: () => party.takeAnswer(round, bytes, clock()),
    };
    receivers[kind]();
    if (party.steps !== steps) this.notify();
    return {};
  }
}
