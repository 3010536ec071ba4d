/**
 * Reports how many of the requests that wait for a round have a model–task pair that the fleet lists. Rounds ignore the
 * other requests. A waiting request is either an observation or part of a precomputed signal.
 *
 * The list of pairs comes from the first of these sources that the node has:
 *
 * 1. The pairs that the policy signs.
 * 2. The catalogue of the latest announced round.
 * 3. The catalogue that the coordinator plans, before the first round.
 *
 * A method with `Catalogue` in its name skips the first source.
 */
import { type Aliases, createAliases, MAX_RULES, parseAliases } from '@secagg/gateway-formats/aliases';
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { decodeText, parseJson } from '@secagg/host/json-text';
import { type Step } from '@secagg/host/threads/jobs';
import { withoutNulls } from '@secagg/schema/internal/input';
import { listSignedKeys } from '@secagg/schema/internal/layout/signed-pairs';
import { compareKeys, joinKey } from '@secagg/schema/internal/signal/key';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { readServedColumns, type ServedCount } from '../../store/observations/rows/served-keys';
import { type NearMatch } from '../../conditions/name-conditions';
import { LastResult } from '../last-result';
import { type NameCounts, type StoreStatus } from '../messages';
import { findNearMatch, IDENTITY_ALIASES, ListedNames, NameExplainer } from './name-explainer';
import { compareCounts, type KeyCount, SignalCounts } from './signal-counts';

/** The report of names lists at most this many pairs, and the status at most this many unlisted pairs. */
const MAX_REPORTED_KEYS = 10_000;
const MAX_MISSING_KEYS = 100;
/** The report is built in steps of this many pairs, so that other jobs can use the store's thread in between. */
const KEYS_PER_STEP = 100;
/** The levels of an aliases file: the tables `models` and `tasks`, and the rules in each table. */
const ALIAS_LEVELS = 2;

/** The top-level `unlisted` counts only observations. The counts in `names` also include the requests in signals. */
type NameStatus = Pick<StoreStatus, 'unlisted' | 'missingKeys' | 'names'>;

export class WaitingNames {
  /** The keys that the coordinator plans for upcoming rounds. They are an unverified hint. */
  planned: ReadonlySet<string> | undefined;
  private readonly listedNames = new LastResult<ListedNames>();
  private readonly signedStatus = new LastResult<NameStatus & Pick<StoreStatus, 'nearMatch'>>();

  constructor(
    private readonly tables: Pick<ObservationTables, 'observations' | 'localSignal' | 'catalogue' | 'buckets'>,
  ) {}

  /** The model–task pairs that the policy signs, or undefined if it signs none. */
  private get signedPairs(): ObservationTables['buckets']['signed'] {
    return this.tables.buckets.signed;
  }

  /** Returns true if the announced catalogue, or else the planned one, lists the key. Returns false if neither is known. */
  isInCatalogue(key: string): boolean {
    const { catalogue } = this.tables;
    if (catalogue.isKnown) return catalogue.lists(key);
    return this.planned?.has(key) ?? false;
  }

  /** Returns true if the fleet lists the key. Every key counts as listed until the node knows the fleet's models. */
  isListed(key: string): boolean {
    const { buckets, catalogue } = this.tables;
    if (this.signedPairs) return !buckets.isUnlisted(key);
    return (!catalogue.isKnown && !this.planned) || this.isInCatalogue(key);
  }

  /** Returns true if the fleet does not list the name under which a round would count this report. */
  isUnlistedReport(row: ReportedRow): boolean {
    const servedKey = this.signedPairs && readServedColumns(row).servedKey;
    return !this.isListed(servedKey ?? joinKey(row.observation.model, row.observation.task));
  }

  /** Returns the part of the store's status that concerns names. */
  describe(): NameStatus & Pick<StoreStatus, 'nearMatch'> {
    const { observations, localSignal } = this.tables;
    const complete = (status: NameStatus) => ({ ...status, nearMatch: this.selectNearMatch(status.missingKeys) });
    if (!this.signedPairs) return complete(this.compareWithCatalogue());
    // The status is polled, and a store can have many unlisted names.
    const inputs = [
      observations.served.countWaiting(),
      localSignal.revision,
      this.signedPairs,
      this.getCatalogueSource(),
    ];
    return this.signedStatus.get(inputs, () => complete(this.compareWithSignedPairs()));
  }

  /** Adds up the requests whose keys the signed pairs or the announced catalogue lack. */
  countUnlisted(requests: readonly Readonly<KeyCount>[]): number {
    const { buckets, catalogue } = this.tables;
    return sumCounts(requests.filter(([key]) => (this.signedPairs ? buckets.isUnlisted(key) : !catalogue.lists(key))));
  }

  /** Counts the waiting requests, including those in signals, that the announced or planned catalogue lists or lacks. */
  countAgainstCatalogue(): NameCounts {
    const { observations } = this.tables;
    const { waiting } = observations.counts();
    const source = this.getCatalogueSource();
    const listedObservations = source === 'announced' ? observations.countListed() : this.countPlannedObservations();
    const unlistedObservations = waiting - listedObservations;
    const signals = this.countSignals();
    return {
      catalogue: source,
      listed: listedObservations + signals.listed,
      unlisted: unlistedObservations + signals.unlisted,
    };
  }

  /**
   * Starts a job that explains each waiting pair. Its last step returns the report as JSON.
   * @param body aliases to preview, without renaming anything
   * @throws SecaggError `malformed` or `invalid` if the aliases are invalid
   */
  report(body?: Uint8Array): Step<Uint8Array> {
    // The node's own aliases have already been applied to the waiting requests.
    const aliases = body ? parseAliasBody(body) : IDENTITY_ALIASES;
    const source = this.getCatalogueSource();
    const explainer = new NameExplainer(this.listFleetKeys(), aliases, this.tables.buckets.matcher);
    const remaining = this.listBusiestKeys();
    return () => {
      // `servedKey` names the model that responded. `keyIsAnswer` is set if the gateway's own label already does so.
      for (const { key, waiting, servedKey, keyIsAnswer } of remaining.splice(0, KEYS_PER_STEP))
        explainer.add(key, waiting, servedKey, keyIsAnswer);
      if (remaining.length > 0) return undefined;
      const json = JSON.stringify({ catalogue: source, ...explainer.report() });
      return { done: new Uint8Array(Buffer.from(json)) };
    };
  }

  private compareWithCatalogue(): NameStatus {
    const { observations, catalogue } = this.tables;
    const missingKeys = catalogue.isKnown ? this.selectMissingKeys(observations.listUnlisted(MAX_MISSING_KEYS)) : {};
    const unlisted = catalogue.isKnown ? observations.counts().waiting - observations.countListed() : 0;
    return { unlisted, missingKeys, names: this.countAgainstCatalogue() };
  }

  /** Rounds with signed pairs count an observation under the model that served it, and not under the gateway's label. */
  private compareWithSignedPairs(): NameStatus {
    const { observations, buckets } = this.tables;
    const served = observations.served.countWaiting().map(({ servedKey, waiting }): KeyCount => [servedKey, waiting]);
    const missing = served.filter(([key]) => buckets.isUnlisted(key));
    const unlistedObservations = sumCounts(missing);
    const listedObservations = sumCounts(served) - unlistedObservations;
    const signals = this.countSignals();
    return {
      unlisted: unlistedObservations,
      missingKeys: this.selectMissingKeys(missing),
      names: {
        catalogue: this.getCatalogueSource(),
        listed: listedObservations + signals.listed,
        unlisted: unlistedObservations + signals.unlisted,
      },
    };
  }

  /**
   * Returns the unlisted pairs that have the most waiting requests, in observations and signals together.
   * @param observed the observations of the unlisted pairs
   */
  private selectMissingKeys(observed: readonly KeyCount[]): NameStatus['missingKeys'] {
    const { unlistedByKey, largestUnlisted } = this.countSignals();
    // Signals can have tens of thousands of pairs. A pair without observations matters only if it is among the largest.
    const candidates = new Set([...observed, ...largestUnlisted].map(([key]) => key));
    const signalled = [...candidates].map((key): KeyCount => [key, unlistedByKey.get(key) ?? 0]);
    const largest = selectLargest([...observed, ...signalled], MAX_MISSING_KEYS);
    return Object.fromEntries(largest.sort(([a], [b]) => compareKeys(a, b)));
  }

  /**
   * Selects the one unlisted pair for which the status suggests an alias. It prefers the busiest pair whose model differs
   * from a listed model only in spelling, because any other resemblance may be between two different models.
   */
  private selectNearMatch(missingKeys: NameStatus['missingKeys']): NearMatch | undefined {
    const busiestFirst = Object.entries(missingKeys).sort(compareCounts);
    if (busiestFirst.length === 0) return undefined;
    const fleetKeys = this.listFleetKeys() ?? [];
    const listed = this.listedNames.get(fleetKeys, () => new ListedNames(fleetKeys));
    const matches = busiestFirst.flatMap(([key]) => findNearMatch(key, listed, this.tables.buckets.matcher) ?? []);
    return matches.find(({ isSpelling }) => isSpelling) ?? matches.at(0);
  }

  /** The store updates the counts as signals arrive, because every status request and scrape needs them. */
  private countSignals(): SignalCounts {
    const { localSignal, catalogue, buckets } = this.tables;
    const fleetList = this.signedPairs ?? [catalogue.list(), this.planned];
    return localSignal.follow('names', [fleetList], () => {
      const { matcher } = buckets;
      const keys = new Set(this.listFleetKeys());
      const isListed = (key: string): boolean =>
        matcher ? isWatchKey(key) || keys.has(matcher.matchKey(key)) : keys.has(key);
      return new SignalCounts(isListed, MAX_MISSING_KEYS);
    });
  }

  /** Returns the keys that the fleet lists, or undefined if the node does not know them yet. */
  private listFleetKeys(): readonly string[] | undefined {
    const { catalogue } = this.tables;
    if (this.signedPairs) return listSignedKeys(this.signedPairs);
    if (catalogue.isKnown) return catalogue.list();
    return this.planned && [...this.planned];
  }

  /** Lists the keys of the waiting observations and signals, starting with the key that has the most requests. */
  private listBusiestKeys(): ServedCount[] {
    const { observations, localSignal } = this.tables;
    // Observations count under their served model with signed pairs, and under their label otherwise. Signals have only
    // a label.
    const byServedModel = this.signedPairs ? observations.served.countWaiting() : [];
    const labelledObservations = this.signedPairs ? [] : observations.waitingByKey(MAX_REPORTED_KEYS);
    const labelTotals = selectLargest([...labelledObservations, ...localSignal.countByKey()], MAX_REPORTED_KEYS);
    const byLabel = labelTotals.map(([key, waiting]): ServedCount => ({ key, servedKey: key, waiting }));
    return [...byLabel, ...byServedModel].sort((a, b) => b.waiting - a.waiting).slice(0, MAX_REPORTED_KEYS);
  }

  /** Signed pairs count as a planned catalogue until a round has been announced. */
  private getCatalogueSource(): NameCounts['catalogue'] {
    if (this.tables.catalogue.isKnown) return 'announced';
    if (this.planned || this.signedPairs) return 'planned';
    return null;
  }

  private countPlannedObservations(): number {
    const { planned } = this;
    if (!planned) return 0;
    const waiting = this.tables.observations.waitingByKey(MAX_REPORTED_KEYS);
    return sumCounts(waiting.filter(([key]) => planned.has(key)));
  }
}

const sumCounts = (counts: readonly Readonly<KeyCount>[]): number => counts.reduce((sum, [, count]) => sum + count, 0);

/** Adds up the counts of equal keys, and returns the largest totals. */
function selectLargest(counts: readonly KeyCount[], limit: number): KeyCount[] {
  const totals = new Map<string, number>();
  for (const [key, count] of counts) totals.set(key, (totals.get(key) ?? 0) + count);
  return [...totals].sort(compareCounts).slice(0, limit);
}

function parseAliasBody(body: Uint8Array): Aliases {
  const json = parseJson(decodeText(body), 'the body', MAX_RULES);
  // Clients often send null for an absent field.
  const rules = parseAliases(withoutNulls(json, ALIAS_LEVELS));
  return createAliases(rules);
}
