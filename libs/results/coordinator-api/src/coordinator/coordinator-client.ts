/**
 * Typed client for the coordinator's HTTP API, with one method per operation. Methods that wait use long polling and
 * return undefined on timeout.
 *
 * The methods stay in one file because they form one public class, and each is a thin wrapper around the transport.
 */
import { createHash } from 'node:crypto';
import {
  type AnswerBody,
  type AttestedOutcome,
  type ClusterCatalogue,
  type Decision,
  type DecisionProof,
  type EnrolmentRequest,
  type EpochCertificate,
  type EpochSignature,
  type FreshnessProof,
  type InclusionProof,
  type MemberViews,
  type OpenRound,
  type RoundPhase,
  type RoundStatus,
  SecaggError,
  type Signed,
  type Transcript,
  transcriptMessage,
  type Vote,
  type Work,
} from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { clusterCatalogueSchema } from '@secagg/schema/internal/cluster-catalogue';
import { epochCertificateMessage, epochSignatureMessage } from '@secagg/schema/internal/messages/epoch';
import { evidenceMessage } from '@secagg/schema/internal/messages/evidence';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { enrolmentRequestMessage, fleetDocumentsMessage } from '@secagg/schema/internal/messages/fleet';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { operatorRequestMessage } from '@secagg/schema/internal/messages/operator';
import { progressProofMessage } from '@secagg/schema/internal/messages/progress-proof';
import {
  answerBodyMessage,
  memberViewsMessage,
  roundConfigMessage,
  voteMessage,
} from '@secagg/schema/internal/messages/round';
import { CARRIED_HEADER, formatRoundList } from '@secagg/schema/internal/messages/round-list';
import {
  attestedOutcomeMessage,
  decisionProofMessage,
  inclusionProofMessage,
} from '@secagg/schema/internal/messages/transcript';
import {
  openRoundMessage,
  PERIOD_WAIT_HEADER,
  roundStatusMessage,
  workMessage,
} from '@secagg/schema/internal/messages/work';
import { CALL_OPTIONS, checkCall, pickCallOptions } from '../http/options';
import { type FleetDocuments, ifFound, PartyClient } from '../http/service-client';
import { type CallOptions, type Request, type TransportOptions } from '../http/transport';
import { type PublishedSignal, publishedSignalSchema } from '../published-signal';
import { type FleetRegressions, fleetRegressionsSchema } from '../regressions';
import { computeFleetEtag } from './fleet-etag';
import { OPERATOR_ATTEMPTS, sendOperatorRequest } from './operator-request';
import {
  type ClusterBudget,
  clusterBudgetSchema,
  coordinatorEvidenceSchema,
  descriptionSchema,
  type EvidenceEntry,
  type LatestRound,
  latestRoundSchema,
  type Overview,
  overviewSchema,
  type ServiceDescription,
  type WaitingEnrolments,
  waitingEnrolmentsSchema,
} from './replies';
import { type RoundDetails, roundDetailsSchema } from './round-details';
import { viewTranscript } from './view-transcript';

export type CoordinatorClientOptions = Omit<TransportOptions, 'name'>;

export interface WorkReply {
  readonly work: Work;
  /** Hex-encoded SHA-256 of the response body. Pass it as `seen` in the next call after handling the work. */
  readonly hash: string;
}

const MAX_EMPTY_BYTES = 1024;
/** Timeouts for messages of several megabytes. The coordinator responds as soon as the message is available. */
const longMessage = { timeoutMs: 60_000, silenceMs: 20_000 };

const clusterPath = (cluster: string): string => `/v1/clusters/${encodeURIComponent(cluster)}`;
const roundPath = (cluster: string, round: number): string => `${clusterPath(cluster)}/rounds/${round}`;

/**
 * Calls a coordinator's HTTP API. To verify a round, pass its `transcript` to `auditTranscript` in `@secagg/protocol`.
 * @example
 * ```ts
 * import { CoordinatorClient } from '@secagg/client';
 *
 * const coordinator = new CoordinatorClient({ url: 'https://coordinator.example.com' });
 * console.log(await coordinator.overview());
 * await coordinator.close();
 * ```
 */
export class CoordinatorClient extends PartyClient {
  constructor(options: CoordinatorClientOptions) {
    super({ ...options, name: 'coordinator' });
  }

  // --- evidence of misbehaviour

  /** Lists the evidence of misbehaviour that the coordinator stores. */
  async evidenceList(call?: CallOptions): Promise<EvidenceEntry[]> {
    return (await this.getJson(coordinatorEvidenceSchema, '/v1/evidence', call)).evidence;
  }

  /** Fetches one encoded item of evidence without verifying it. */
  evidence(id: string, call?: CallOptions): Promise<Uint8Array> {
    return this.getBytes(`/v1/evidence/${encodeURIComponent(id)}`, evidenceMessage.maxBytes, call);
  }

  /**
   * Submits encoded evidence to the coordinator.
   * @throws SecaggError if the evidence is invalid.
   */
  async sendEvidence(evidence: Uint8Array, call?: CallOptions): Promise<void> {
    checkBytes('evidence', evidence);
    await this.post('/v1/evidence', evidence, MAX_EMPTY_BYTES, call);
  }

  // --- enrolment

  /** Requests a certificate. The request is safe to retry. */
  async enrol(request: EnrolmentRequest, call?: CallOptions): Promise<void> {
    await this.deliver('/v1/enrolments', enrolmentRequestMessage.encode(request), call);
  }

  /** Lists pending certificate requests. Only the `request` field of an entry is signed and can be verified. */
  async enrolments(call?: CallOptions): Promise<WaitingEnrolments> {
    return (await this.getJson(waitingEnrolmentsSchema, '/v1/enrolments', call)).enrolments;
  }

  // --- fleet and epochs

  /**
   * Fetches the policy and the roster without verifying them. If `known` matches the coordinator's documents, returns
   * `known` without downloading them again.
   */
  async fleet(options: CallOptions & { readonly known?: FleetDocuments } = {}): Promise<FleetDocuments> {
    checkCall(options, { ...CALL_OPTIONS, known: 'plain' });
    const { known } = options;
    const call = pickCallOptions(options);
    const headers = known && { 'if-none-match': computeFleetEtag(known) };
    const { status, body } = await this.transport.send(
      { method: 'GET', path: '/v1/fleet', headers, maxBytes: fleetDocumentsMessage.maxBytes, idempotent: true },
      call,
    );
    return known && status === 304 ? known : fleetDocumentsMessage.decode(body);
  }

  /**
   * Fetches the latest freshness statement, which identifies the current fleet documents, without verifying it. Returns
   * undefined if there is none.
   */
  freshness(call?: CallOptions): Promise<FreshnessProof | undefined> {
    return ifFound(this.getMessage(freshnessProofMessage, '/v1/freshness', call));
  }

  /** Fetches the certificate of the current epoch. Returns undefined until the first epoch has been set up. */
  currentEpoch(call?: CallOptions): Promise<EpochCertificate | undefined> {
    return ifFound(this.getMessage(epochCertificateMessage, '/v1/epochs/current', call), ['no_round', 'not_found']);
  }

  /**
   * Starts a new epoch.
   * @param request A signed `start-epoch` operator request. Its nonce is single-use, so retries start only one epoch.
   */
  async startEpoch(request: Signed, call?: CallOptions): Promise<void> {
    await sendOperatorRequest(this.transport, '/v1/epochs', request, 1024 * 1024, call);
  }

  /**
   * Makes the coordinator reload the clusters from its configuration.
   * @param request A signed `reload` operator request. Sending it again triggers another reload.
   * @throws SecaggError `policy`, listing every problem, if the cluster configuration is invalid.
   */
  async reload(request: Signed, call?: CallOptions): Promise<void> {
    await sendOperatorRequest(this.transport, '/v1/reload', request, MAX_EMPTY_BYTES, call);
  }

  // --- rounds, for routers and operators

  /**
   * Starts a round.
   * @param request A signed `start-round` operator request. Its nonce is single-use, so retries start only one round.
   * @throws SecaggError `stale_round` if the response was lost and the round finished before the retry.
   */
  async startRound(cluster: string, request: Signed, call?: CallOptions): Promise<OpenRound> {
    const path = `${clusterPath(cluster)}/rounds`;
    const reply = await sendOperatorRequest(this.transport, path, request, openRoundMessage.maxBytes, call);
    return reply ? openRoundMessage.decode(reply) : this.fetchStartedRound(cluster, request, call);
  }

  /** Waits for a round with a number greater than `after` to open for contributions. */
  async openRound(
    cluster: string,
    query: {
      after: number;
      router: string;
      waitMs: number;
      declines?: string;
      mark_ms?: number;
      periodWaitMs?: number;
      retainedRounds?: readonly number[];
    },
    call?: CallOptions,
  ): Promise<OpenRound | undefined> {
    checkCall(query, {
      after: 'plain',
      router: 'plain',
      waitMs: 'plain',
      declines: 'plain',
      mark_ms: 'plain',
      periodWaitMs: 'plain',
      retainedRounds: 'plain',
    });
    const { periodWaitMs, retainedRounds = [], ...parameters } = query;
    const headers = {
      ...(periodWaitMs !== undefined && { [PERIOD_WAIT_HEADER]: String(periodWaitMs) }),
      ...(retainedRounds.length > 0 && { [CARRIED_HEADER]: formatRoundList(retainedRounds) }),
    };
    return (await this.poll(openRoundMessage, `${clusterPath(cluster)}/rounds/open`, parameters, call, headers))?.value;
  }

  /**
   * Submits a contribution and returns the signed receipt. Identical bytes always get the same receipt, so the client
   * retries if it receives no response.
   */
  async contribute(cluster: string, round: number, bytes: Uint8Array, call?: CallOptions): Promise<Signed> {
    checkBytes('bytes', bytes);
    const { body } = await this.post(`${roundPath(cluster, round)}/contributions`, bytes, 4096, call);
    return signedMessage.decode(body);
  }

  /** Fetches the cluster's latest round. Returns undefined before the first round. */
  latestRound(cluster: string, call?: CallOptions): Promise<LatestRound | undefined> {
    const path = `${clusterPath(cluster)}/rounds/latest`;
    return ifFound(this.getJson(latestRoundSchema, path, { maxBytes: 64 * 1024, ...call }), ['no_round', 'not_found']);
  }

  /** Fetches the fleet's health and the actions required from operators. */
  overview(call?: CallOptions): Promise<Overview> {
    return this.getJson(overviewSchema, '/v1/overview', call);
  }

  /**
   * Fetches the catalogue planned for upcoming rounds. Returns undefined if the cluster has no plan.
   */
  catalogue(cluster: string, call?: CallOptions): Promise<ClusterCatalogue | undefined> {
    // The catalogue has the same model–task pairs as an announcement, but JSON is slightly larger than CBOR.
    const maxBytes = 2 * roundConfigMessage.maxBytes;
    return ifFound(this.getJson(clusterCatalogueSchema, `${clusterPath(cluster)}/catalogue`, { maxBytes, ...call }));
  }

  /**
   * Sends an announcement back to a coordinator that appears to have lost its record of the round.
   * @throws SecaggError `bad_signature` if the coordinator did not sign the announcement.
   */
  async remind(announcement: Signed, call?: CallOptions): Promise<void> {
    await this.post('/v1/announcements', signedMessage.encode(announcement), MAX_EMPTY_BYTES, call);
  }

  /**
   * Shows an epoch to a coordinator that appears to have lost its database, so that it continues above those numbers.
   * @param decision A decision to open a round of that epoch.
   * @throws SecaggError `bad_signature` if too few of the current committee candidates signed.
   */
  async proveProgress(certificate: EpochCertificate, decision?: Decision, call?: CallOptions): Promise<void> {
    const proof = progressProofMessage.encode({ v: 1, epoch_certificate: certificate, ...(decision && { decision }) });
    await this.post('/v1/progress-proofs', proof, MAX_EMPTY_BYTES, call);
  }

  /** Fetches the cluster's privacy budget. Returns undefined if the cluster has no rounds configured. */
  budget(cluster: string, call?: CallOptions): Promise<ClusterBudget | undefined> {
    return ifFound(this.getJson(clusterBudgetSchema, `${clusterPath(cluster)}/budget`, call));
  }

  /**
   * Fetches the status of a round. If `waitMs` is set, waits until the round leaves `phase`, or until it finishes if
   * `phase` is omitted.
   */
  async roundStatus(
    cluster: string,
    round: number,
    query: { waitMs?: number; phase?: RoundPhase } = {},
    call?: CallOptions,
  ): Promise<RoundStatus | undefined> {
    checkCall(query, { waitMs: 'plain', phase: 'plain' });
    const { waitMs = 0, phase } = query;
    return (await this.poll(roundStatusMessage, roundPath(cluster, round), { waitMs, phase }, call))?.value;
  }

  /**
   * Fetches a round's outcome and the parties that took part, without verifying them.
   * @throws SecaggError `no_round` if the round does not exist, or if its record has expired.
   */
  roundDetails(cluster: string, round: number, call?: CallOptions): Promise<RoundDetails> {
    return this.getJson(roundDetailsSchema, `${roundPath(cluster, round)}/details`, call);
  }

  /** Fetches a round's transcript without verifying it. Retaining a ciphertext or a piece retains the whole response. */
  async transcript(cluster: string, round: number, call?: CallOptions): Promise<Transcript> {
    const path = `${roundPath(cluster, round)}/transcript`;
    return viewTranscript(await this.download(path, transcriptMessage.maxBytes, call));
  }

  /**
   * Fetches the transcript of a round's latest opening before the last, without verifying it.
   * @param omitCiphertexts for a member that already has their sum
   */
  async presence(cluster: string, round: number, call?: CallOptions, omitCiphertexts = false): Promise<Transcript> {
    const path = `${roundPath(cluster, round)}/presence${omitCiphertexts ? '?omit_ciphertexts=true' : ''}`;
    return viewTranscript(await this.download(path, transcriptMessage.maxBytes, call));
  }

  /**
   * Fetches a round's decision with a proof that can be checked against the authority's public key. This method does
   * not verify the proof.
   */
  async decision(cluster: string, round: number, call?: CallOptions): Promise<DecisionProof> {
    const path = `${roundPath(cluster, round)}/decision`;
    return decisionProofMessage.decode(await this.download(path, decisionProofMessage.maxBytes, call));
  }

  /** Fetches a router's inclusion proof for a round that was decided `ready`. This method does not verify the proof. */
  inclusion(cluster: string, round: number, router: string, call?: CallOptions): Promise<InclusionProof> {
    return this.getMessage(inclusionProofMessage, `${roundPath(cluster, round)}/inclusion`, call, {
      router,
    });
  }

  /**
   * Fetches the sums of a published round with the committee members' attestations, without verifying them. Set `terms`
   * if the router did not contribute to the round.
   *
   * Returns undefined if too few members attest within `waitMs`.
   */
  async outcome(
    cluster: string,
    round: number,
    query: { waitMs?: number; terms?: boolean } = {},
    call?: CallOptions,
  ): Promise<AttestedOutcome | undefined> {
    checkCall(query, { waitMs: 'plain', terms: 'plain' });
    const { waitMs = 0, terms = false } = query;
    const path = `${roundPath(cluster, round)}/outcome`;
    const reply = await ifFound(this.poll(attestedOutcomeMessage, path, { terms: String(terms), waitMs }, call));
    return reply?.value;
  }

  /**
   * Fetches the cluster's latest aggregated signal without verifying it. Returns undefined if none has been published.
   */
  async signal(
    cluster: string,
    options: CallOptions & { readonly rounds?: number } = {},
  ): Promise<PublishedSignal | undefined> {
    checkCall(options, { ...CALL_OPTIONS, rounds: 'plain' });
    const { rounds } = options;
    const call = pickCallOptions(options);
    return ifFound(this.getJson(publishedSignalSchema, `${clusterPath(cluster)}/signal`, call, { rounds }));
  }

  /**
   * Fetches the models that became worse, without verifying the report.
   * @throws SecaggError `not_found` if the cluster is not in the policy.
   */
  regressions(cluster: string, call?: CallOptions): Promise<FleetRegressions> {
    return this.getJson(fleetRegressionsSchema, `${clusterPath(cluster)}/regressions`, call);
  }

  // --- committee

  /** Waits until this committee member's pending work differs from the work whose hash is `seen`, and returns it. */
  async work(
    member: string,
    query: { waitMs: number; seen?: string },
    call?: CallOptions,
  ): Promise<WorkReply | undefined> {
    checkCall(query, { waitMs: 'plain', seen: 'plain' });
    const reply = await this.poll(workMessage, '/v1/committee/work', { member, ...query }, call);
    return reply && { work: reply.value, hash: createHash('sha256').update(reply.bytes).digest('hex') };
  }

  async views(cluster: string, round: number, member: number, call?: CallOptions): Promise<MemberViews> {
    const path = `${roundPath(cluster, round)}/views`;
    return memberViewsMessage.decode(await this.download(path, memberViewsMessage.maxBytes, call, { member }));
  }

  /** Fetches the contributions to an open round in arrival order, skipping the first `from`. */
  arrivals(cluster: string, round: number, member: number, from: number, call?: CallOptions): Promise<MemberViews> {
    return this.getMessage(memberViewsMessage, `${roundPath(cluster, round)}/arrivals`, call, {
      member,
      from,
    });
  }

  sendSeat(seat: Signed, call?: CallOptions): Promise<void> {
    return this.deliver('/v1/committee/seats', signedMessage.encode(seat), call);
  }

  sendEpochSignature(signature: EpochSignature, call?: CallOptions): Promise<void> {
    return this.deliver('/v1/committee/epoch-signatures', epochSignatureMessage.encode(signature), call);
  }

  sendReport(cluster: string, round: number, report: Signed, call?: CallOptions): Promise<void> {
    return this.deliver(`${roundPath(cluster, round)}/reports`, signedMessage.encode(report), call);
  }

  sendVote(cluster: string, round: number, vote: Vote, call?: CallOptions): Promise<void> {
    return this.deliver(`${roundPath(cluster, round)}/votes`, voteMessage.encode(vote), call);
  }

  sendOutcome(cluster: string, round: number, outcome: Signed, call?: CallOptions): Promise<void> {
    return this.deliver(`${roundPath(cluster, round)}/outcomes`, signedMessage.encode(outcome), call);
  }

  sendTransfer(cluster: string, round: number, transfer: Signed, call?: CallOptions): Promise<void> {
    return this.deliver(`${roundPath(cluster, round)}/transfers`, signedMessage.encode(transfer), call);
  }

  sendAnswer(cluster: string, round: number, answer: AnswerBody, call?: CallOptions): Promise<void> {
    return this.deliver(`${roundPath(cluster, round)}/answers`, answerBodyMessage.encode(answer), {
      ...longMessage,
      ...call,
    });
  }

  // --- service information

  /** Identifies the service at the URL. This also works for services other than a coordinator. */
  async service(call?: CallOptions): Promise<ServiceDescription> {
    return (await this.getJson(descriptionSchema, '/openapi.json', call)).info;
  }

  private async download(
    path: string,
    maxBytes: number,
    call?: CallOptions,
    query?: Request['query'],
  ): Promise<Uint8Array> {
    const { timeoutMs: defaultTimeoutMs, silenceMs } = longMessage;
    const request: Request = { method: 'GET', path, query, maxBytes, idempotent: true, defaultTimeoutMs };
    return (await this.transport.send(request, { silenceMs, ...call })).body;
  }

  private async deliver(path: string, body: Uint8Array, call?: CallOptions): Promise<void> {
    await this.post(path, body, 64 * 1024, call);
  }

  /** Fetches the latest round after `request` started it but the response was lost. */
  private async fetchStartedRound(cluster: string, request: Signed, call?: CallOptions): Promise<OpenRound> {
    const { operator } = operatorRequestMessage.decode(request.body);
    const latest = await this.latestRound(cluster, call);
    const open =
      latest &&
      (await this.openRound(
        cluster,
        { after: latest.round - 1, router: operator, waitMs: 0 },
        { ...call, attempts: call?.attempts ?? OPERATOR_ATTEMPTS },
      ));
    if (!open) throw new SecaggError('stale_round', 'the round was started but has already finished');
    return open;
  }
}
