/**
 * The node's side of the high-level API. A node encrypts its signal and verifies the published result.
 *
 * The methods stay in one file because they form one public class of the design.
 */
import {
  type Bytes,
  type OpenRound,
  type RequestSignal,
  type ScreenedResult,
  SecaggError,
  type Signed,
  transcriptMessage,
} from '@secagg/schema';
import { checkAbortSignal, checkFunction } from '@secagg/schema/internal/bytes';
import { type SignalReport, type WithheldField } from '@secagg/schema/internal/layout/signal-report';
import { type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { receiptMessage, roundConfigMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import { checkOptions } from '@secagg/schema/internal/options';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { checkCluster, checkPeriod } from '@secagg/schema/internal/signal/declarations';
import { type ParsedSignal, parseLocalSignal } from '@secagg/schema/internal/signal/local-signal';
import { type PublishedResult } from '../core/result/published-result';
import { roundKey } from '../core/round/verified-round';
import { checkRound, checkUnanswered } from '../core/router/check-round';
import { sameBytes } from '../core/wire/documents';
import { getClusterName } from './cluster-name';
import { type CoordinatorConnection, CoordinatorLink } from './coordinator-link';
import { readBytes, type SaveKeys, toBase64 } from './json';
import { checkMetrics, describeBudget, getAbortCode, getErrorCode, type NodeMetrics } from './metrics';
import { type AggregatorNodeOptions, checkNodeOptions } from './node-options';
import { checkExpiry, requireSignedPairs, type RouterKeys } from './party-keys';
import { inheritFromKeys } from './previous-keys';
import { type Declarations, encodeLocalSignal, resolveDeclarations, warnAboutPairs } from './signal-encoding';
import { checkSignalAge, checkSignalPeriod, checkWait } from './signal-period';
import { emitWarningOnce, sleep } from './system';
import { type EncryptedRewardContribution, toEncryptedContribution } from './contribution-json';
import { screenResult } from './screen-result';
import { type TransportResponse } from './transport-messages';

/** Provides the open round to a node. The node verifies everything that it receives from this source. */
export interface RoundSource {
  /** Returns the encoded announcement and epoch certificate (`openRoundMessage`), as bytes or base64. */
  openRound(): Bytes | string;
  /**
   * Stores the node's keys, which contain secrets, and returns only when they are durable. It must be synchronous. The
   * node calls it after each charge, receipt and result. It is required if the keys or `previousKeys` come from
   * `parseRouterKeys`, because a restart would otherwise reset the budget.
   */
  readonly save?: SaveKeys;
}

/** A router's own signal. Only `reward_signals` is required. */
export type LocalSignal = Pick<RequestSignal, 'reward_signals'> & Partial<RequestSignal>;

/** The time from learning of a round to sending. It hides how long the data and the noise took to prepare. */
const SEND_DELAY_MS = 250;

const MISSING_SAVE =
  'a node with restored keys or previousKeys needs a `save` function, or a restart would reset the budget; create it ' +
  'with `{ openRound: () => coordinator.openRound(), save }`, or with `{ url, save }` and call participate';

/**
 * Encrypts one router's signals and verifies the published results.
 *
 * If you pass a coordinator in the same process, call `encryptRewardSignal`. If you pass a connection to a coordinator
 * in another process, call `participate`, which also performs this router's committee work.
 * @example
 * ```ts
 * import { readFileSync, renameSync, writeFileSync } from 'node:fs';
 * import { parseRouterKeys, SecureRewardAggregatorNode } from '@secagg/protocol';
 *
 * const node = new SecureRewardAggregatorNode(parseRouterKeys(readFileSync('router-0.json')), {
 *   url: 'http://127.0.0.1:8080',
 *   save(json) {
 *     writeFileSync('router-0.new', json, { mode: 0o600, flush: true });
 *     renameSync('router-0.new', 'router-0.json');
 *   },
 * });
 * const reward_signals = { 'gpt-4:code': { success_rate: 0.9, avg_latency: 1.5, total_samples: 800 } };
 * console.log((await node.participate({ reward_signals, request_bounds: { latency_s: 60 } }))?.signal);
 * ```
 */
export class SecureRewardAggregatorNode {
  readonly routerId: string;
  private readonly coordinator: RoundSource | CoordinatorLink;
  private missing: readonly string[] = [];
  private report: SignalReport | undefined;
  private readonly layout: SignedLayout;
  private readonly declared: Declarations;
  private readonly metrics: NodeMetrics | undefined;
  private epochBody: Bytes | undefined;
  private isParticipating = false;
  /** Set until the keys have been saved with what they inherited from `previousKeys`. */
  private isUnsaved = false;

  /** @throws SecaggError `invalid` if the keys or the options are invalid, or `policy` if the keys sign no pairs */
  constructor(
    private readonly keys: RouterKeys,
    coordinator: RoundSource | CoordinatorConnection,
    options: AggregatorNodeOptions = {},
  ) {
    if (typeof options !== 'object' || options === null)
      throw new SecaggError('invalid', 'invalid options: expected an object');
    const { metrics, previousKeys, ...declarations } = options;
    checkMetrics(metrics, 'router-node');
    this.metrics = metrics;
    if (!keys?.party || !keys.id)
      throw new SecaggError('invalid', 'invalid keys: expected one of keys.routers or the result of parseRouterKeys');
    if (typeof coordinator !== 'object' || coordinator === null)
      throw new SecaggError('invalid', 'invalid connection: expected a coordinator or `{ url, save }`');
    checkNodeOptions(options, 'openRound' in coordinator ? undefined : coordinator);
    if (coordinator.save !== undefined) checkFunction('save', coordinator.save);
    this.layout = requireSignedPairs(keys);
    this.declared = resolveDeclarations(declarations, this.layout);
    this.routerId = keys.id;
    this.coordinator = 'openRound' in coordinator ? coordinator : new CoordinatorLink(keys, coordinator, metrics);
    if (previousKeys !== undefined) inheritFromKeys(keys, previousKeys);
    this.isUnsaved = previousKeys !== undefined;
    this.updateBudgetMetrics();
  }

  /**
   * The model–task pairs in the last signal that the catalogue lacks. They are for this router's operator and are never
   * sent.
   */
  get missingKeys(): readonly string[] {
    return this.missing;
  }

  /**
   * The values of the last signal that were not sent, because they lack a declaration.
   */
  get withheldFields(): readonly WithheldField[] {
    return this.report?.withheld ?? [];
  }

  /** How much of the last signal was contributed, and the reason for everything that was omitted or scaled. */
  get signalReport(): SignalReport | undefined {
    return this.report;
  }

  /**
   * Clips a local signal, adds this router's share of the noise and encrypts it for the open round. This charges the
   * router's privacy budget. The signal must belong to the round's cluster. Check `signalReport` afterwards.
   * @throws SecaggError `invalid` if the signal is invalid or belongs to another cluster, or if the keys were restored and
   * the node has no synchronous `save` function. Throws `stale_round` if this router has already contributed to the round
   * or the signal belongs to another one, `duplicate` if the signal may overlap the previous one, `policy` if the keys measure latency
   * and the signal does not declare it, or `policy` or `budget_exhausted` if the router must not take part, as
   * within the period of its last contribution.
   */
  encryptRewardSignal(signal: LocalSignal): EncryptedRewardContribution {
    const { coordinator } = this;
    if (coordinator instanceof CoordinatorLink)
      throw new SecaggError('invalid', 'this node has an asynchronous connection, so you must use participate');
    return this.countErrors(() => {
      if (this.keys.party.isRestored && !coordinator.save)
        throw new SecaggError('invalid', MISSING_SAVE, { path: 'save' });
      const parsed = this.parse(signal);
      const round = this.decodeRound(requireSynchronous('openRound', coordinator.openRound()));
      this.checkFirstContribution(round);
      const bytes = this.encrypt(parsed, round);
      this.saveNow();
      return toEncryptedContribution(bytes);
    });
  }

  /**
   * Waits for a round, contributes a signal to it, performs committee work and returns the verified result. If this
   * router contributed before a restart to a round that is still in progress, it resumes that round and ignores `signal`.
   * @param signal The local signal. Only `reward_signals` is required.
   * @returns The result, or undefined if the round was aborted or had no outcome.
   * @throws SecaggError `invalid` for an invalid signal, `policy` if the keys have expired, `stale_round` if no round
   * starts within half a period of the signal's end, or `unavailable` if the coordinator is unreachable. If this router or
   * the coordinator rejects the contribution, as with `budget_exhausted` or an undeclared latency, the error is thrown
   * when the round has finished, because the other routers may need this one's committee work.
   */
  async participate(
    signal: LocalSignal,
    options: { readonly abortSignal?: AbortSignal } = {},
  ): Promise<ScreenedResult<PublishedResult> | undefined> {
    checkOptions<typeof options>('participate', options, { abortSignal: 'plain' });
    const { abortSignal } = options;
    checkAbortSignal('abortSignal', abortSignal);
    const link = this.requireLink();
    const valid = this.countErrors(() => this.parse(signal));
    if (this.isParticipating) throw new SecaggError('round_open', 'another call to participate is in progress');
    this.isParticipating = true;
    this.report = undefined;
    try {
      checkExpiry(this.keys);
      if (this.isUnsaved) await this.saveInherited(link);
      return await this.runRound(link, valid, abortSignal);
    } catch (error) {
      if (error !== abortSignal?.reason) this.metrics?.messageRefused(getErrorCode(error));
      throw error;
    } finally {
      this.isParticipating = false;
    }
  }

  /**
   * Performs committee work without contributing, and resolves when `abortSignal` is aborted. Use it on a committee
   * member that does not call `participate` in every round.
   * @throws SecaggError `unavailable` if the coordinator is unreachable.
   */
  async serveCommittee(options: { readonly abortSignal: AbortSignal }): Promise<void> {
    checkOptions<typeof options>('serveCommittee', options, { abortSignal: 'plain' });
    const { abortSignal } = options;
    checkAbortSignal('abortSignal', abortSignal);
    try {
      const link = this.requireLink();
      if (this.isUnsaved) await this.saveInherited(link);
      await link.pollUntil(() => undefined, undefined, abortSignal);
    } catch (error) {
      if (error === abortSignal?.reason) return;
      this.metrics?.messageRefused(getErrorCode(error));
      throw error;
    }
  }

  /** `checkRound` rejects a second contribution too, but cannot name the methods that finish a round. */
  private checkFirstContribution(round: OpenRound): void {
    const earlier = this.keys.party.state.participations.get(getRoundKey(round));
    if (!earlier || earlier.outcome) return;
    throw new SecaggError(
      'stale_round',
      'this router has already contributed to the open round; before the next signal, the coordinator must finish that ' +
        'round with performSecureAggregation, or with abortRound if too few routers contributed',
    );
  }

  private countErrors<T>(run: () => T): T {
    try {
      return run();
    } catch (error) {
      this.metrics?.messageRefused(getErrorCode(error));
      throw error;
    }
  }

  private updateBudgetMetrics(): void {
    const update = (): void => this.metrics?.privacyBudget?.(describeBudget(this.keys.party, this.keys.clock()));
    update();
    // The budget also refills with time alone.
    this.metrics?.beforeScrape?.(update);
  }

  /** Stores the keys of a node that has a {@link RoundSource}. */
  private saveNow(): void {
    if (this.coordinator instanceof CoordinatorLink) return;
    requireSynchronous('save', this.coordinator.save?.(JSON.stringify(this.keys)));
  }

  private async saveInherited(link: CoordinatorLink): Promise<void> {
    await link.save();
    this.isUnsaved = false;
  }

  private requireLink(): CoordinatorLink {
    if (this.coordinator instanceof CoordinatorLink) return this.coordinator;
    throw new SecaggError('invalid', 'this method needs a node that was created with `{ url, save }`');
  }

  private async runRound(
    link: CoordinatorLink,
    signal: ParsedSignal,
    abortSignal?: AbortSignal,
  ): Promise<ScreenedResult<PublishedResult> | undefined> {
    const round =
      (await this.findInterruptedRound(link, abortSignal)) ?? (await this.waitForRound(link, signal, abortSignal));
    const key = getRoundKey(round);
    // A rejected contribution that was charged is still settled, which refunds the charge.
    let isCharged = false;
    let rejection: SecaggError | undefined;
    try {
      const sendTime = sleep(SEND_DELAY_MS);
      const earlier = this.keys.party.state.participations.get(key);
      const bytes = earlier && !earlier.outcome ? earlier.bytes : this.encrypt(signal, round);
      isCharged = true;
      await Promise.all([link.save(), sendTime]);
      if (bytes) await this.send(link, key, bytes, abortSignal);
    } catch (error) {
      if (!(error instanceof SecaggError) || error.code === 'unavailable') throw error;
      rejection = error;
    }

    const { transcript } = await link.pollUntil((response) => response.finished, key, abortSignal);
    if (transcript === undefined) this.metrics?.roundFailed('committee_unavailable');
    const result = isCharged && transcript !== undefined ? this.settle(transcript, key) : undefined;
    await link.save();
    if (rejection) throw rejection;
    return result;
  }

  /** Gives up when the signal expires, so that the node is free for the next period's signal. */
  private async waitForRound(
    link: CoordinatorLink,
    { signal }: ParsedSignal,
    abortSignal?: AbortSignal,
  ): Promise<OpenRound> {
    const select = ({ open }: TransportResponse): string | undefined => {
      if (open === undefined) checkSignalAge(this.keys.party, signal, this.keys.clock());
      return open;
    };
    return this.decodeRound(await link.pollUntil(select, undefined, abortSignal));
  }

  /** Returns this router's latest round if it is still in progress. Settles that round if it has finished unobserved. */
  private async findInterruptedRound(link: CoordinatorLink, abortSignal?: AbortSignal): Promise<OpenRound | undefined> {
    const latest = [...this.keys.party.state.participations.values()].at(-1);
    if (!latest || latest.outcome) return undefined;
    const round = getRoundKey(latest);
    const { error, finished } = await link.request({ type: 'poll', party: this.keys.id, round }, abortSignal);
    if (error) throw new SecaggError(error.code, error.message);
    if (!finished) return { announcement: latest.announcement, epoch_certificate: latest.epochCertificate };
    const { transcript } = finished;
    if (transcript === undefined) return undefined;
    // An invalid transcript leaves the charge in place, and must not block the next round.
    unlessRefused(() => this.countErrors(() => this.settle(transcript, round)));
    await link.save();
    return undefined;
  }

  private async send(link: CoordinatorLink, round: string, bytes: Bytes, abortSignal?: AbortSignal): Promise<void> {
    const { error, receipt } = await link.request({ type: 'contribution', round, body: toBase64(bytes) }, abortSignal);
    if (error) throw new SecaggError(error.code, error.message);
    this.keys.party.keepReceipt(round, signedMessage.decode(readBytes(receipt, 'receipt')));
    await link.save();
  }

  private parse(local: LocalSignal): ParsedSignal {
    const header = {
      aggregation_round: (this.keys.party.lastSignal?.sequence ?? 0) + 1,
      participant_count: 1,
      cluster_hash: this.keys.party.clusterHash ?? getClusterName(this.keys.party),
      timestamp: new Date(this.keys.clock()).toISOString(),
    };
    const input = typeof local === 'object' && local !== null ? { schema_version: 1, ...header, ...local } : local;
    return parseLocalSignal(input, this.declared);
  }

  /**
   * Decodes a private copy of the open round. An unchanged epoch reuses the previous round's array, whose decoded form
   * is memoised. `checkRound` still checks the epoch in every round.
   */
  private decodeRound(encoded: Bytes | string): OpenRound {
    const open = openRoundMessage.decode(readBytes(encoded, 'open round'));
    const { body, signatures } = open.epoch_certificate;
    if (!this.epochBody || !sameBytes(this.epochBody, body)) this.epochBody = body;
    return { ...open, epoch_certificate: { body: this.epochBody, signatures } };
  }

  private encrypt({ signal, warning, nanWarning, notes }: ParsedSignal, open: OpenRound): Bytes {
    const config = roundConfigMessage.decode(open.announcement.body);
    const { party, clock } = this.keys;
    checkCluster(signal, this.declared, party.clusterHash ?? config.cluster, 'invalid');
    const nowMs = clock();
    // `checkRound` can reject an early round too, but does not state how long to wait.
    checkUnanswered(party.state, config);
    checkWait(party, nowMs);
    const round = checkRound(party.state, party, open, nowMs);
    const previous = party.findPreviousSignal();
    checkPeriod(signal, this.declared, previous, nowMs);
    checkSignalPeriod(party, signal, config, nowMs);
    const terms = { catalogue: party.catalogue, layout: this.layout };
    const { vector, report, missing } = encodeLocalSignal(signal, this.declared, config, terms);
    const bytes = party.build(round, vector, nowMs);
    this.missing = missing;
    if (nanWarning) emitWarningOnce(`${nanWarning.detail}; ${nanWarning.action}`, `secagg_${nanWarning.code}`);
    this.report = {
      ...report,
      warnings: report.warnings.concat(warning ?? [], nanWarning ?? []),
      notes: [...report.notes, ...notes],
    };
    warnAboutPairs(this.report);
    party.lastSignal = {
      roundKey: roundKey(config.cluster, config.round),
      startMs: signal.period_start === undefined ? undefined : Date.parse(signal.period_start),
      endMs: Date.parse(signal.timestamp),
      claimedMs: Math.floor(nowMs),
      sequence: signal.aggregation_round,
      previousEndMs: previous?.endMs,
      previousSequence: previous?.sequence,
      previousClaimedMs: previous?.claimedMs,
    };
    this.updateBudgetMetrics();
    return bytes;
  }

  /**
   * Stores the coordinator's signed receipt, which lets the router prove it if the contribution is dropped.
   * @throws SecaggError `bad_signature`, `wrong_config` or `no_round`.
   */
  keepReceipt(receipt: Bytes | string): void {
    this.countErrors(() => {
      const signed = signedMessage.decode(readBytes(receipt, 'receipt'));
      const { cluster, round } = receiptMessage.decode(signed.body);
      this.keys.party.keepReceipt(roundKey(cluster, round), signed);
      this.saveNow();
    });
  }

  /**
   * Verifies a published round using only the fleet authority's key, and settles this router's charge. The charge is
   * corrected to the actual cost, or refunded if the router was left out or the round was aborted.
   * @returns The result, or undefined if the round was aborted.
   * @throws SecaggError with the code of the check that fails.
   */
  receiveResult(published: Bytes | string): ScreenedResult<PublishedResult> | undefined {
    return this.countErrors(() => {
      const result = this.settle(published);
      this.saveNow();
      return result;
    });
  }

  private settle(published: Bytes | string, expectedKey?: string): ScreenedResult<PublishedResult> | undefined {
    const transcript = transcriptMessage.decode(readBytes(published, 'published'));
    const key = getRoundKey(transcript);
    if (key !== (expectedKey ?? key)) throw new SecaggError('wrong_config', 'the transcript is for a different round');
    const { party, clock } = this.keys;
    const settled = party.settleBy(transcript, key, clock());
    this.updateBudgetMetrics();
    const decision = voteBodyMessage.decode(transcript.decision.body);
    if (decision.kind === 'abort') this.metrics?.roundFailed(getAbortCode(decision.reason));
    const result =
      settled?.audited.kind === 'opened'
        ? screenResult(settled.audited, party.catalogue, party.clusterHash)
        : undefined;
    if (result?.implausible) this.metrics?.roundImplausible(decision.cluster);
    return result;
  }
}

function getRoundKey({ announcement }: { readonly announcement: Signed }): string {
  const { cluster, round } = roundConfigMessage.decode(announcement.body);
  return roundKey(cluster, round);
}

/** @throws SecaggError `invalid` if a function of a {@link RoundSource} has returned a promise. */
function requireSynchronous<T>(name: keyof RoundSource, result: T): T {
  if (typeof (result as PromiseLike<unknown> | undefined)?.then !== 'function') return result;
  // The caller gets the error below. A later rejection would otherwise be unhandled, and end the process.
  Promise.resolve(result).catch(() => undefined);
  const problem = `\`${name}\` returned a promise; make it synchronous, or use \`{ send, save }\` and call participate`;
  throw new SecaggError('invalid', problem, { path: name });
}
