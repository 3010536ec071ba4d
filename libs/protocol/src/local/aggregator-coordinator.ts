/**
 * The coordinator's side of the high-level API.
 *
 * The methods stay in one file because they form one public class of the design.
 */
import {
  type AbortReason,
  type Bytes,
  type PartyId,
  type RoundConfig,
  type ScreenedResult,
  SecaggError,
  transcriptMessage,
} from '@secagg/schema';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { checkOptions } from '@secagg/schema/internal/options';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { auditTranscript } from '../auditor/audit-round';
import { epochInForce, releaseEpochs, startEpoch } from '../core/coordinator/epochs';
import { roundOf } from '../core/coordinator/state';
import { type PublishedResult } from '../core/result/published-result';
import { roundKey } from '../core/round/verified-round';
import { type RoundSource } from './aggregator-node';
import { CoordinatorEndpoint } from './coordinator-endpoint';
import { announceNextRound } from './decay';
import { FleetGauges } from './fleet-gauges';
import { type CoordinatorListener, createListener } from './http-listener';
import { createSaver, type SaveKeys, withBase64Json } from './json';
import { type LocalFleet } from './local-fleet';
import { runCommittee } from './local-member';
import { type AggregationMetrics, checkMetrics, getAbortCode, getErrorCode } from './metrics';
import { explainMissedMinimum, isBelowMinimum, type Participation } from './minimum-advice';
import { type AggregationOutcome, type CollectOutcome } from './outcomes';
import { checkExpiry, type CoordinatorKeys, requireSignedPairs } from './party-keys';
import { getMaxDistanceMs } from './period-length';
import { inheritLastRound } from './previous-keys';
import { planPeriod, releasePeriod } from './round-period';
import { type SecureAggregationKeys } from './secure-aggregation-keys';
import { type EncryptedRewardContribution, fromEncryptedContribution } from './contribution-json';
import { screenResult } from './screen-result';
import { explainEmptySignal } from './withheld-advice';

/** Options for {@link SecureRewardAggregatorCoordinator.runRound}. */
export interface RunRoundOptions {
  /** The number of contributions required. It can raise the minimum of the keys but never lower it. */
  readonly minParticipants?: number;
  /** How long to wait for contributions. The round closes earlier if all routers contribute. Defaults to 30 seconds. */
  readonly collectMs?: number;
  /** How long to wait for the committee to form, and again for it to decrypt the sum. Defaults to 30 seconds. */
  readonly committeeMs?: number;
}

const MAX_TIMER_MS = 2 ** 31 - 1;

const RESTORED_USE =
  'create the coordinator with `(parseCoordinatorKeys(json), { save })` and call runRound, and create each node with ' +
  '`(parseRouterKeys(json), { send: (message) => coordinator.handle(message), save })` and call participate';

/**
 * Collects encrypted contributions and publishes their sum.
 *
 * If you pass the keys of the whole fleet, the committee runs in this process, and you call `collectContribution` and
 * `performSecureAggregation`. If you pass only the coordinator's keys, the nodes run the committee, and this process
 * cannot decrypt any contribution. Then serve `listener`, and call `runRound` once per period.
 * @example
 * ```ts
 * import { readFileSync, renameSync, writeFileSync } from 'node:fs';
 * import { createServer } from 'node:http';
 * import { parseCoordinatorKeys, SecureRewardAggregatorCoordinator } from '@secagg/protocol';
 *
 * const keys = parseCoordinatorKeys(readFileSync('coordinator.json'));
 * function save(json: string): void {
 *   writeFileSync('coordinator.new', json, { mode: 0o600, flush: true });
 *   renameSync('coordinator.new', 'coordinator.json');
 * }
 * const coordinator = new SecureRewardAggregatorCoordinator(keys, { save });
 * createServer(coordinator.listener).listen(8080, '127.0.0.1');
 * console.log((await coordinator.runRound()).signal);
 * ```
 */
export class SecureRewardAggregatorCoordinator implements RoundSource {
  /**
   * Responds to the nodes that connect with a `url`. Pass it to `createServer` of `node:http`, or to `app.post` of
   * Express, before or after any body parser. It accepts messages of up to 32 MiB, which fits the largest catalogue.
   */
  readonly listener: CoordinatorListener;
  private readonly keys: CoordinatorKeys;
  /** Present if the committee runs in this process. */
  private readonly fleet: LocalFleet | undefined;
  private readonly endpoint: CoordinatorEndpoint;
  private readonly gauges: FleetGauges;
  private readonly saveKeys: () => Promise<void>;
  private readonly metrics: AggregationMetrics | undefined;
  private current: string | undefined;
  private finished: string | undefined;
  private isRunning = false;

  /**
   * Creates a coordinator whose committee runs in this process.
   * @param options `metrics` is the result of `createMetrics({ app: 'coordinator' })` from `@secagg/metrics`. It
   * records failures, contributions and completed rounds. `previousKeys` are the coordinator's latest keys from before a
   * rotation, whose round numbers and period the new keys continue.
   */
  constructor(
    keys: SecureAggregationKeys,
    options?: { readonly metrics?: AggregationMetrics; readonly previousKeys?: CoordinatorKeys | undefined },
  );
  /**
   * Creates a coordinator whose committee runs in the nodes.
   * @param options `save` stores the coordinator's keys, so that it never reuses a round number after a restart.
   * `metrics` records failures, contributions and completed rounds. `previousKeys` are the coordinator's latest saved keys
   * from before a rotation, whose round numbers and period the new keys continue.
   */
  constructor(
    keys: CoordinatorKeys,
    options: {
      readonly save: SaveKeys;
      readonly metrics?: AggregationMetrics;
      readonly previousKeys?: CoordinatorKeys | undefined;
    },
  );
  constructor(
    keys: SecureAggregationKeys | CoordinatorKeys,
    options?: {
      readonly save?: SaveKeys;
      readonly metrics?: AggregationMetrics;
      readonly previousKeys?: CoordinatorKeys | undefined;
    },
  ) {
    // For a string, the `in` operator would throw an error that quotes the secret keys.
    const isObject = typeof keys === 'object' && keys !== null;
    // JSON retains the data of a fleet, but not its methods.
    if (isObject && 'routers' in keys && typeof keys.fleet?.startEpoch !== 'function')
      throw new SecaggError('invalid', `the keys of a whole fleet cannot be restored as one object; ${RESTORED_USE}`);
    if (isObject && 'fleet' in keys) {
      this.fleet = keys.fleet;
      const { clusterHash, plan, decay, clock } = keys;
      this.keys = { clusterHash, party: keys.fleet.coordinator, plan, decay, clock };
    } else if (!keys?.party || !keys.plan) {
      throw new SecaggError('invalid', 'invalid keys: expected keys.coordinator or the result of parseCoordinatorKeys');
    } else if (typeof options?.save !== 'function') {
      throw new SecaggError('invalid', 'the coordinator needs a `save` function, or a restart would reuse rounds');
    } else {
      this.keys = keys;
    }
    requireSignedPairs(this.keys);
    checkOptions<NonNullable<typeof options>>('SecureRewardAggregatorCoordinator', options ?? {}, {
      save: 'sensitive',
      metrics: 'plain',
      previousKeys: 'plain',
    });
    this.metrics = options?.metrics;
    checkMetrics(this.metrics, 'coordinator');
    if (options?.previousKeys !== undefined) inheritLastRound(this.keys, options.previousKeys);
    this.gauges = new FleetGauges(this.keys, this.fleet !== undefined);
    const { metrics } = this;
    metrics?.beforeScrape?.(() => this.gauges.update(metrics));
    this.endpoint = new CoordinatorEndpoint(this.keys, this.gauges, metrics);
    this.listener = createListener(this.endpoint);
    this.saveKeys = createSaver(this.keys, options?.save ?? (() => undefined));
  }

  /**
   * Responds to a message from a node's `send` function. If the message is invalid, or no router of the fleet has signed
   * it, the response contains only an error, and nothing changes.
   * @param message The JSON message of at most 32 MiB, as text, bytes or a parsed value.
   * @returns The JSON text to return to the node.
   */
  async handle(message: unknown): Promise<string> {
    return JSON.stringify(await this.endpoint.respond(message));
  }

  /**
   * Runs one round with the nodes that call `participate`. Keep serving requests afterwards, so that the nodes can
   * fetch the result. Every committee member must be online when the committee forms, which happens in the first round
   * and every six days. In other rounds, the default 2-of-4 committee tolerates one member that is down.
   * @throws SecaggError `round_open` if a round is in progress, `invalid` for invalid options or if the committee runs
   * in this process, `policy` if the keys have expired or the period has not ended, or `budget_exhausted`.
   */
  async runRound(options: RunRoundOptions = {}): Promise<AggregationOutcome> {
    checkOptions<RunRoundOptions>('runRound', options, {
      minParticipants: 'sensitive',
      collectMs: 'plain',
      committeeMs: 'plain',
    });
    const { minParticipants = 1, collectMs = 30_000, committeeMs = 30_000 } = options;
    for (const [name, value] of Object.entries({ minParticipants, collectMs, committeeMs })) {
      if (Number.isInteger(value) && value >= 1 && value <= MAX_TIMER_MS) continue;
      throw new SecaggError('invalid', `${name} must be an integer from 1 to ${MAX_TIMER_MS}, got ${value}`);
    }
    if (this.fleet)
      throw new SecaggError('invalid', 'runRound needs a coordinator that was created with `keys.coordinator`');
    if (this.isRunning) throw new SecaggError('round_open', 'another call to runRound is in progress');
    this.isRunning = true;
    let outcome: AggregationOutcome = { signal: null, reason: 'committee_unavailable' };
    try {
      checkExpiry(this.keys);
      // Fail before the committee forms, because no node is online between two periods.
      planPeriod(this.keys.party, this.keys.clock());
      if ((await this.formCommittee(committeeMs)) && (await this.waitForNode(Math.max(collectMs, committeeMs))))
        outcome = await this.collectAndOpen({ minParticipants, collectMs, committeeMs });
      else this.metrics?.roundFailed('committee_unavailable');
      return outcome;
    } catch (error) {
      this.metrics?.roundFailed(getErrorCode(error));
      throw error;
    } finally {
      this.endpoint.finishRound(outcome.published);
      this.isRunning = false;
    }
  }

  /**
   * Returns the open round, encoded for routers, and announces a new one if none is open. The round stays open until
   * `performSecureAggregation` has enough contributions, or until you call `abortRound`. Routers can join it for
   * half a period.
   * @throws SecaggError `budget_exhausted` or `policy` if no round can be announced, as before the end of the period, or
   * `policy` if the open round is too old to join.
   */
  openRound(): Bytes {
    const { party, clock } = this.keys;
    if (this.current === undefined) {
      const fleet = this.requireFleet();
      const nowMs = clock();
      try {
        checkExpiry(this.keys);
        if (this.needsEpoch()) fleet.startEpoch(nowMs);
        this.current = announceNextRound(this.keys, fleet.routers, nowMs);
      } catch (error) {
        this.metrics?.roundFailed(getErrorCode(error));
        throw error;
      }
    }
    const { config } = roundOf(party.state, this.current).verified;
    const joinMs = Math.min(party.state.view.policy.clock_tolerance_ms, getMaxDistanceMs(party.periodMs));
    if (clock() - config.round_time_ms > joinMs)
      throw new SecaggError(
        'policy',
        `round ${config.round} has been open for more than ${formatDuration(joinMs)}, so routers cannot join it; finish it with ` +
          'performSecureAggregation, or with abortRound if too few routers contributed',
      );
    return withBase64Json(party.open(this.current));
  }

  /**
   * Verifies a contribution and adds it to the sum. A repeated contribution gets the same receipt and is counted only
   * once.
   */
  collectContribution(contribution: EncryptedRewardContribution): CollectOutcome {
    try {
      const { bytes, cluster } = fromEncryptedContribution(contribution);
      const receipt = this.endpoint.receiveContribution(roundKey(cluster, contribution.aggregation_round), bytes);
      this.gauges.recordContact(contribution.router_id as PartyId);
      return { accepted: true, receipt: withBase64Json(receipt) };
    } catch (error) {
      this.metrics?.messageRefused(getErrorCode(error));
      if (error instanceof SecaggError) return { accepted: false, reason: error.code, message: error.message };
      throw error;
    }
  }

  /**
   * Closes the open round and has the committee open its sum. The next contribution then starts a new round.
   *
   * If there are too few contributions, it returns the reason `insufficient_participants`, and the round stays open
   * with its contributions. Collect more and call it again, or call `abortRound`.
   * @param options `minParticipants` is the number of contributions required. It can raise the announced minimum but never lower it.
   * @throws SecaggError `invalid` if `minParticipants` is missing or is not a number. The round then stays open.
   */
  performSecureAggregation(options: { readonly minParticipants: number }): AggregationOutcome {
    checkOptions<typeof options>('performSecureAggregation', options ?? {}, { minParticipants: 'sensitive' });
    const minParticipants = options?.minParticipants;
    if (Number.isNaN(Number(minParticipants)))
      throw new SecaggError(
        'invalid',
        `minParticipants must be a number, got ${minParticipants}; pass, for example, { minParticipants: 3 }`,
      );
    const fleet = this.requireFleet();
    const key = this.current;
    if (key === undefined) {
      // The first contribution opens a round, so no router has contributed.
      this.metrics?.roundFailed('insufficient_participants');
      return { signal: null, reason: 'no_round' };
    }
    const participation = this.countParticipation(key, minParticipants);
    if (!isBelowMinimum(participation)) return this.decideRound(fleet, key, minParticipants);
    this.metrics?.roundFailed('insufficient_participants');
    const message = explainMissedMinimum(participation, 'open');
    return this.addInvalidSenders(key, { signal: null, reason: 'insufficient_participants', message });
  }

  /**
   * Aborts the open round and discards its contributions. Pass the outcome's `published` to `receiveResult` of each node
   * that encrypted a signal for the round. That refunds its charge, and lets it send the same signal to the next round.
   * @returns A null signal. The reason is `insufficient_participants` if the round lacked the minimum that the keys sign,
   * and otherwise `policy`. If no round is open, the reason is `no_round`, and `published` is absent.
   * @throws SecaggError `invalid` if the committee runs in the nodes. `runRound` aborts its own round after `collectMs`.
   */
  abortRound(): AggregationOutcome {
    const fleet = this.requireFleet();
    const key = this.current;
    if (key === undefined) return { signal: null, reason: 'no_round' };
    const isShort = isBelowMinimum(this.countParticipation(key, 0));
    return this.decideRound(fleet, key, 0, isShort ? 'insufficient_participants' : 'policy');
  }

  /** Closes a round, and has the committee in this process open its sum or confirm its abort. */
  private decideRound(
    { coordinator, members }: LocalFleet,
    key: string,
    minParticipants: number,
    abortReason?: AbortReason,
  ): AggregationOutcome {
    this.closeRound(key, abortReason);
    runCommittee(coordinator, members, this.keys.clock());
    for (const member of members) member.forget(key);
    return this.finishRound(key, minParticipants);
  }

  private requireFleet(): LocalFleet {
    if (this.fleet) return this.fleet;
    throw new SecaggError('invalid', `the committee runs in the nodes, so you must use runRound; ${RESTORED_USE}`);
  }

  private needsEpoch(): boolean {
    const { epoch } = this.keys.party.state;
    return !epoch || epoch.body.not_after_ms < this.keys.clock() + DAY_MS;
  }

  /** Renews the epoch if it expires soon, and returns whether any epoch is usable. */
  private async formCommittee(timeoutMs: number): Promise<boolean> {
    const { party, clock } = this.keys;
    if (this.needsEpoch()) {
      party.commit(releaseEpochs(party.state));
      party.commit(startEpoch(party.state, Infinity, clock()));
      await this.saveKeys();
      this.endpoint.notify();
      await this.endpoint.waitUntil(() => !this.needsEpoch(), timeoutMs);
    }
    return epochInForce(party.state, clock()) !== undefined;
  }

  /** Returns whether any node is online. A round without nodes has no outcome, and would use up its period and charge. */
  private async waitForNode(timeoutMs: number): Promise<boolean> {
    await this.endpoint.waitUntil(() => this.gauges.hasActiveNode(), timeoutMs);
    return this.gauges.hasActiveNode();
  }

  private async collectAndOpen(options: Required<RunRoundOptions>): Promise<AggregationOutcome> {
    const { party, plan, clock } = this.keys;
    const key = announceNextRound(this.keys, [], clock());
    try {
      await this.saveKeys();
    } catch (error) {
      party.forget(key);
      releasePeriod(party);
      throw error;
    }
    const round = roundOf(party.state, key);
    this.current = key;
    this.endpoint.startRound(key);
    const countSenders = (): number =>
      new Set([...round.accepted.keys(), ...party.listInvalidSenders(key).keys()]).size;
    await this.endpoint.waitUntil(() => countSenders() >= plan.maxParticipants, options.collectMs);

    const isShort = isBelowMinimum(this.countParticipation(key, options.minParticipants));
    this.closeRound(key, isShort ? 'insufficient_participants' : undefined);
    this.endpoint.notify();
    await this.endpoint.waitUntil(() => {
      const { steps } = party;
      party.tick(clock());
      if (party.steps !== steps) this.endpoint.notify();
      return isFinalPhase(round.phase);
    }, options.committeeMs);
    const outcome = this.finishRound(key, options.minParticipants);
    // Stop requesting work for a round that timed out, because its result would never be delivered.
    if (!outcome.published) party.forget(key);
    // Store the refund or correction of the charge. A failure must not discard the result, and the next round saves again.
    else await this.saveKeys().catch(() => this.metrics?.messageRefused('internal'));
    return outcome;
  }

  private countParticipation(key: string, requestedMinimum: number): Participation {
    const { accepted, verified } = roundOf(this.keys.party.state, key);
    return { accepted: accepted.size, signedMinimum: verified.config.min_participants_per_group, requestedMinimum };
  }

  private closeRound(key: string, reason: AbortReason | undefined): void {
    this.current = undefined;
    this.keys.party.commit({
      events: [
        { type: 'round-closed', key, atMs: this.keys.clock() },
        ...(reason ? [{ type: 'abort-proposed', key, reason } as const] : []),
      ],
      reply: undefined,
    });
  }

  private finishRound(key: string, minParticipants: number): AggregationOutcome {
    const invalid = this.keys.party.listInvalidSenders(key);
    // A rejected contribution was counted when it arrived.
    for (const how of invalid.values()) if (how === 'disputed') this.metrics?.messageRefused('bad_proof');
    return this.addInvalidSenders(key, this.readOutcome(key, minParticipants));
  }

  private addInvalidSenders(key: string, outcome: AggregationOutcome): AggregationOutcome {
    const invalid = this.keys.party.listInvalidSenders(key);
    return { ...outcome, ...(invalid.size > 0 && { invalidSenders: [...invalid.keys()].sort() }) };
  }

  private readOutcome(key: string, requestedMinimum: number): AggregationOutcome {
    const coordinator = this.keys.party;
    const round = roundOf(coordinator.state, key);
    // Retain the latest round, so that a resent contribution still gets its receipt.
    if (this.finished !== undefined) coordinator.forget(this.finished);
    this.finished = key;
    if (!round.decision || (round.phase !== 'published' && round.phase !== 'aborted')) {
      this.metrics?.roundFailed('committee_unavailable');
      this.metrics?.roundUnpublished?.(round.verified.config.cluster);
      return { signal: null, reason: 'committee_unavailable' };
    }
    const transcript = coordinator.transcript(key);
    const published = withBase64Json(transcriptMessage.encode(transcript));
    const audited = auditTranscript(coordinator.state.view.authorityKey, transcript);
    if (audited.kind === 'opened') {
      const result = screenResult(audited, this.keys.plan.keys, this.keys.clusterHash);
      this.recordResult(result, round.verified.config);
      const { implausible } = result;
      if (implausible) return { signal: null, reason: 'implausible', implausible, published };
      return { ...result, ...explainEmptySignal(result, round.verified.config), published };
    }
    releasePeriod(coordinator);
    this.metrics?.roundUnpublished?.(round.verified.config.cluster);
    const { body } = audited.decision;
    const reason = body.kind === 'abort' ? body.reason : 'committee_unavailable';
    this.metrics?.roundFailed(getAbortCode(reason));
    if (reason !== 'insufficient_participants') return { signal: null, reason, published };
    const participation = this.countParticipation(key, requestedMinimum);
    const message = explainMissedMinimum(participation, this.fleet ? 'aborted' : 'timedOut');
    return { signal: null, reason, message, published };
  }

  private recordResult({ signal, implausible }: ScreenedResult<PublishedResult>, config: RoundConfig): void {
    const { participant_count: participants } = signal;
    const seconds = Math.max(0, this.keys.clock() - config.round_time_ms) / 1000;
    this.metrics?.roundCompleted(config.cluster, seconds, participants, participants / config.max_participants);
    if (implausible) this.metrics?.roundImplausible(config.cluster);
  }
}
