/**
 * Maintains the account of what happened to this node's requests. Only the status may use it: it must never reach a log
 * or a span, or influence a mark, a poll or a contribution.
 */
import { type Aliases } from '@secagg/gateway-formats/aliases';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { roundKey as getRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { splitSignalKey } from '@secagg/schema';
import {
  type AccountPeriod,
  type OpenClaim,
  type StoredSettlement,
} from '../../store/observations/claims/account-table';
import { type PublishedSums } from '../../store/observations/claims/carried-totals';
import { type ClaimOutcome } from '../../store/observations/claims/claims';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { addOutcomes, moveOutcome, type Outcome, type Outcomes } from '../../store/observations/claims/outcomes';
import { type PeriodRows, type ReportOutcome } from '../../store/observations/rows/report-tally';
import { countEncrypted } from '../diagnostics/own-rounds';
import { type VerifiedRounds } from '../rounds/verified-rounds';
import { type WaitingNames } from '../diagnostics/waiting-names';
import { type Attempt, CarriedRequests } from './carried-requests';
import { OpenPeriods, type PeriodGroup } from './open-periods';
import { findRenamedModel, hasMostRequests, type Names, type RenamedModel } from './renamed-model';
import { getMissedOutcome, listMissedRounds } from './skipped-spans';
import { StoredRequests } from './stored-requests';
import { findUnlistedModels, type UnlistedModels } from './unlisted-models';

export type ReportedPeriod = Omit<AccountPeriod, 'models'>;

interface ReportedRenaming extends RenamedModel {
  /** The unlisted names without an alias. An alias, even to the same name, shows that the owner knows of a name. */
  readonly unacknowledged: readonly string[];
  /** True if most of the recent requests use those names. */
  readonly isMostTraffic: boolean;
}

export interface AccountReport {
  readonly current: ReportedPeriod;
  /** Latest first. */
  readonly finished: readonly ReportedPeriod[];
  /** The outcomes that decide whether the node is losing requests now. */
  readonly recent: Outcomes;
  /** When the requests with the outcome `carried` are tried again, earliest first. */
  readonly attempts: readonly Attempt[];
  readonly renamed: ReportedRenaming | undefined;
  readonly unlisted: UnlistedModels;
  readonly lastArrivalMs: number | null;
  /** When the store was created or restored. */
  readonly openedAtMs: number;
  /** The reason in the transcript for each recent round that left out this node's contribution. */
  readonly absences: ReadonlyMap<number, KnownRound['absence']>;
  /** True if the node has joined no round since its store was created or restored. */
  readonly isNew: boolean;
  /** True if the previous store was lost, and no round has included the node since. */
  readonly wasStoreLost: boolean;
}

interface AccountSources {
  readonly names: WaitingNames;
  readonly verified: VerifiedRounds;
  readonly aliases: Aliases;
  /** This node's id. */
  readonly router: string;
  readonly now: () => number;
}

const listPeriods = ({ skipped, own }: Pick<PeriodGroup, 'skipped' | 'own'>): AccountPeriod[] => [...skipped, own];
const sumPeriods = (periods: readonly AccountPeriod[]): Outcomes => addOutcomes(...periods.map((p) => p.outcomes));
const sortByEnd = (periods: AccountPeriod[]): AccountPeriod[] => periods.sort((a, b) => a.untilMs - b.untilMs);
const omitModels = ({ models: _models, ...period }: AccountPeriod): ReportedPeriod => period;

const relabel = (period: AccountPeriod, from: Outcome, to: Outcome, limit?: number): AccountPeriod => ({
  ...period,
  outcomes: moveOutcome(period.outcomes, from, to, limit),
});

/** Returns the latest period first. */
const listRows = ({ skippedRows, ownRows }: PeriodGroup): PeriodRows[] => [ownRows, ...skippedRows.toReversed()];

const relabelRows = (rows: PeriodRows, from: Outcome, to: Outcome): PeriodRows =>
  rows.outcome === from ? { ...rows, outcome: to } : rows;

export class Account {
  readonly stored: StoredRequests;
  private readonly open: OpenPeriods;
  private readonly carried: CarriedRequests;
  private readonly modelNames: Names = {
    isListed: (model) => this.isListedModel(model) || this.isListedModel(this.sources.aliases.model(model)),
    // Stored requests already have the name of their alias's target.
    hasAlias: (model) => this.sources.aliases.hasModel(model) || this.sources.aliases.isModelTarget(model),
  };

  constructor(
    private readonly tables: ObservationTables,
    private readonly sources: AccountSources,
  ) {
    this.stored = new StoredRequests(tables, sources.names);
    this.open = new OpenPeriods(tables, this.stored, sources.verified);
    this.carried = new CarriedRequests(tables, sources.verified, sources.router);
    tables.tally.names = sources.names;
  }

  /** Counts the claimed rows now. After they are assigned, the status or the settlement would have to read them all. */
  countClaims(): void {
    for (const claim of this.tables.account.listOpenClaims()) this.open.describeClaim(claim);
  }

  /**
   * Records the end of a claim, in the transaction that settles its first rows, and before the carried totals. Later
   * calls have no effect.
   */
  settle(roundKey: string, outcome: ClaimOutcome, published?: PublishedSums): void {
    const { account, tally } = this.tables;
    const claim = account.listOpenClaims().find((open) => open.roundKey === roundKey);
    if (!claim) return;
    if (outcome === 'unused') {
      account.count(describeDeletedRows(claim), claim.timeMs);
      tally.beginSettlement(roundKey, [{ rows: tally.countDeleted(roundKey), limit: Infinity, outcome: 'expired' }]);
    } else {
      const group = this.open.describeClaim(claim);
      const { skipped, own, countedSinceMs } = group;
      tally.beginSettlement(
        roundKey,
        listRows(group).map((rows) => relabelRows(rows, 'in_round', outcome)),
      );
      this.carried.settleEarlier(roundKey, published);
      const closed = published
        ? this.carried.countClosed(roundKey, published)
        : { encrypted: this.countEncrypted(roundKey) };
      const result = { isPublished: outcome === 'published', ...closed };
      account.put({ roundKey, skipped, own: relabel(own, 'in_round', outcome), ...result }, countedSinceMs);
    }
    account.closeClaim(roundKey, this.open.findFirstPeriod());
    this.stored.forgetClaim(roundKey);
  }

  /** Completes the settlements that preceded their results, because the account outlives the stored contributions. */
  storeEncryptedCounts(): void {
    const { account } = this.tables;
    for (const settlement of account.list()) {
      if (!settlement.isPublished || settlement.encrypted !== undefined) continue;
      const encrypted = this.countEncrypted(settlement.roundKey);
      if (encrypted !== undefined) account.update({ ...settlement, encrypted });
    }
  }

  /** Copies a lasting renaming to the latest settlement, because retention deletes the periods that prove it. */
  storeRenaming(): void {
    const { account } = this.tables;
    const settlements = account.list();
    const latest = settlements.at(-1);
    if (!latest || latest.renaming) return;
    const periods = sortByEnd(settlements.flatMap(listPeriods)).filter(({ round }) => round !== null);
    const renaming = this.findRenamedModel(periods, settlements);
    if (renaming) account.update({ ...latest, renaming });
  }

  /** Counts the requests of the current period that have no row in the store. */
  countDiscarded(): Outcomes {
    const startMs = this.open.findCurrentStart();
    return { ...this.tables.account.sumCounts(startMs), unsampled: this.open.countCurrentOmitted(startMs) };
  }

  describe(): AccountReport {
    const { account } = this.tables;
    const stored = account.list();
    const { counts, attempts } = this.carried.describe(stored, this.sources.now());
    const settlements = stored.map((settlement, i) => this.applyResults(settlement, counts[i]));
    const open = this.listOpenPeriods();
    const current = open[open.length - 1];
    const finished = sortByEnd([...settlements.flatMap(listPeriods), ...open.slice(0, -1)]);
    return {
      current: omitModels(current),
      finished: finished.map(omitModels).reverse(),
      recent: sumRecent(settlements, open),
      attempts,
      // A span without a round can last only seconds, so its rates mean nothing.
      renamed: this.describeRenaming([...finished.filter(({ round }) => round !== null), current], settlements),
      unlisted: findUnlistedModels([...finished, current], this.modelNames, this.sources.now()),
      lastArrivalMs: account.state.lastArrivalMs,
      openedAtMs: account.state.openedAtMs,
      absences: new Map(
        this.sources.verified.rounds.flatMap(({ round, absence }) => (absence ? [[round, absence]] : [])),
      ),
      isNew: account.state.firstPeriodMs === null && account.listOpenClaims().length === 0,
      wasStoreLost: account.wasStoreLost,
    };
  }

  /**
   * Returns the outcomes of the requests since startup.
   * @param expected how many waiting requests a round would count. Unlike the account, it applies `requestsPerRequester`.
   */
  describeSinceStartup(expected: number): [ReportOutcome, number][] {
    const { account, tally } = this.tables;
    const [current, ...skipped] = listRows(this.open.describeCurrent(this.sources.now()));
    const claimed = account
      .listOpenClaims()
      .toReversed()
      .flatMap((claim) => listRows(this.open.describeClaim(claim)))
      // If the round aborts, the next one may still start earlier.
      .map((rows) => relabelRows(rows, 'period_restarted', 'in_round'));
    const periods = [{ ...current, limit: expected }, ...skipped, ...claimed];
    return tally.describe(periods);
  }

  /** Ends with the current period. */
  private listOpenPeriods(): AccountPeriod[] {
    const claimed = this.tables.account
      .listOpenClaims()
      .flatMap((claim) => listPeriods(this.open.describeClaim(claim)))
      // If the round aborts, the next one may still start earlier.
      .map((period) => relabel(period, 'period_restarted', 'in_round'));
    return [...claimed, ...listPeriods(this.open.describeCurrent(this.sources.now()))];
  }

  /** Adds what the node has learned from results that it verified after the settlement. */
  private applyResults(settlement: StoredSettlement, carried: number): StoredSettlement {
    const encrypted = settlement.encrypted ?? this.countEncrypted(settlement.roundKey) ?? 0;
    const skipped = settlement.skipped.map((period) => {
      const [missed] = period.outcomes.period_restarted ? listMissedRounds(this.sources.verified.rounds, period) : [];
      return missed
        ? { ...relabel(period, 'period_restarted', getMissedOutcome(missed)), round: missed.round }
        : period;
    });
    const own = relabel(settlement.own, 'published', 'encrypted', encrypted);
    return { ...settlement, skipped, own: relabel(own, 'encrypted', 'carried', carried) };
  }

  private countEncrypted(roundKey: string): number | undefined {
    const result = this.sources.verified.rounds.find(({ cluster, round }) => getRoundKey(cluster, round) === roundKey);
    return result && countEncrypted(result, this.tables.contributed);
  }

  private describeRenaming(
    periods: readonly AccountPeriod[],
    settlements: readonly StoredSettlement[],
  ): ReportedRenaming | undefined {
    const renamed = this.findRenamedModel(periods, settlements);
    if (!renamed) return undefined;
    const unacknowledged = renamed.unlisted.filter((name) => !this.modelNames.hasAlias(name));
    const isMostTraffic = hasMostRequests(unacknowledged, periods, this.modelNames.isListed);
    return { ...renamed, unacknowledged, isMostTraffic };
  }

  /** Without periods, unlisted rows outlast rounds, so every unlisted name would appear to be new. */
  private findRenamedModel(
    periods: readonly AccountPeriod[],
    settlements: readonly StoredSettlement[],
  ): RenamedModel | undefined {
    if (!this.tables.periods.terms) return undefined;
    const stored = settlements.flatMap(({ renaming }) => renaming ?? []);
    return findRenamedModel(periods, stored, this.modelNames);
  }

  private isListedModel(model: string): boolean {
    const { buckets, catalogue } = this.tables;
    return buckets.matcher
      ? buckets.matcher.matchModel(model) !== undefined
      : catalogue.list().some((key) => splitSignalKey(key).model === model);
  }
}

/** Divides the rows that retention deleted while an unused claim held them, in the proportions of the whole claim. */
function describeDeletedRows({ period, deleted }: OpenClaim): Outcomes {
  if (!period?.deleted) return { expired: deleted };
  const claimed = Object.values(period.expired).reduce((sum, requests) => sum + requests, period.requests);
  const unlisted = Math.round((period.deleted * (period.expired.unlisted ?? 0)) / Math.max(1, claimed));
  return { expired: period.deleted - unlisted, unlisted };
}

/**
 * Adds up everything that the node has learned since a round last included it. That round's own contribution counts
 * until another period has finished without the node.
 */
function sumRecent(settlements: readonly StoredSettlement[], open: readonly AccountPeriod[]): Outcomes {
  const included = settlements.filter(({ isPublished }) => isPublished).at(-1);
  const later = [...settlements.filter(({ id }) => id > (included?.id ?? 0)).flatMap(listPeriods), ...open];
  if (!included) return sumPeriods(later);
  const hasFailedSince = later.some(
    ({ untilMs, outcomes }) => untilMs > included.own.untilMs && (outcomes.missed_round ?? outcomes.abandoned),
  );
  // A round clears the losses of earlier rounds, but not the requests that it should have published itself.
  const ownPeriods = [...included.skipped.filter(({ round }) => round === null), included.own];
  const { published, carried, encrypted, expired, period_restarted: restarted } = sumPeriods(ownPeriods);
  const contributed = hasFailedSince ? {} : { published, carried, encrypted };
  return addOutcomes(sumPeriods(later), { expired, period_restarted: restarted }, contributed);
}
