/** Creates the parts with which the node accepts reports, and contributes them to rounds. */
import { type Condition } from '@secagg/conditions/condition';
import { createNames, type Names } from '@secagg/gateway-formats/names';
import { Reports } from '@secagg/gateway-formats/report-counts';
import { getErrorMessage } from '@secagg/host/faults';
import { RejectedScrapes } from '@secagg/host/monitor/rejected-scrapes';
import { type FleetView, authorityKeysOf } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { MisbehaviourTracker } from '../fleet/misbehaviour-tracker';
import { type IngestParts } from '../ingest/ingest-body';
import { RejectedBatches } from '../ingest/rejected-batches';
import { SignalService } from '../ingest/signal-service';
import { ValueLog } from '../ingest/values';
import { checkExposure, checkValues } from '../monitoring/setup-warnings';
import { type Node } from '../node';
import { type Stores } from '../recovery/open-stores';
import { ConversionConsent } from '../rounds/conversion-consent';
import { Exposure } from '../rounds/exposure';
import { PeriodService } from '../rounds/period-service';
import { ResultSchedule } from '../rounds/result-schedule';
import { type RetainedRounds } from '../rounds/retained-rounds';
import { RoundFeed } from '../rounds/round-feed';
import { RoundMembers } from '../rounds/round-members';
import { updateGuarantee } from '../rounds/guarantee-file';
import { TermsConsent } from '../rounds/terms-consent';
import { TrialService } from '../rounds/trial-service';
import { BudgetForecast } from '../rounds/budget-forecast';
import { findExhaustedBudget } from '../rounds/vector-budget';
import { VectorService } from '../rounds/vector-service';
import { isSignedTask } from '../store/observations/claims/periods';
import { type ClaimSettler } from '../store/router/claim-outcomes';
import { type RouterStore } from '../store/router/router-store';
import { TASKS } from '../tasks';
import { checkConversion } from '../conditions/unconverted-cluster';
import { logCondition } from '../conditions/reader';
import { budgetExhausted } from '../conditions/round-conditions';
import { type ObservationStore } from '../worker/observation-store';
import { type RunningFeatures } from './running-features';

/** Only `startup` and `service.ts` may name this type. Every other module declares the members that it uses. */
export interface RouterParts extends Node, IngestParts {
  readonly store: RouterStore;
  readonly observations: ObservationStore;
  readonly claims: ClaimSettler;
  readonly retained: RetainedRounds;
  readonly misbehaviour: MisbehaviourTracker;
  readonly names: Names;
  readonly reports: Reports;
  readonly rejectedScrapes: RejectedScrapes;
  readonly roundFeed: RoundFeed;
  readonly roundMembers: RoundMembers;
  /** The waits for an attested outcome that have a long poll in progress. */
  readonly outcomePolls: Set<object>;
  readonly exposure: Exposure;
  readonly consent: ConversionConsent;
  readonly terms: TermsConsent;
  readonly periods: PeriodService;
  readonly schedule: ResultSchedule;
  readonly budgetForecast: BudgetForecast;
  readonly trial: TrialService;
  readonly signals: SignalService;
  readonly vectors: VectorService;
}

export function createRouterParts(node: Node, stores: Stores, features: RunningFeatures): RouterParts {
  const { config, log, metrics } = node;
  const { store, claims } = stores;
  const misbehaviour = trackMisbehaviour(node, stores);
  const values = new ValueLog(metrics, log);
  addSetupWarnings(node, values);
  const observations = addRoundWarnings(node, stores.observations);
  const reports = new Reports(metrics, node.now);
  const periods = new PeriodService(node, store.journal, observations);
  // With quotas, a report counts under the pairs that the store had when it arrived, so this must not wait for a poll.
  node.fleet.onAccepted.push(() => void node.tasks.attempt(TASKS.periodTerms, () => periods.sync()));
  // The policy determines which tasks the node may detect in prompts. If it has no such terms, the catalogue does.
  const mayDetect = (key: string) => isSignedTask(periods.terms ?? periods.pairs, key) ?? values.isListed(key);
  const trial = new TrialService(node, observations);
  const roundFeed = new RoundFeed(node, store.history, observations, () => {
    trial.refresh();
    features.notifyRound();
  });
  const schedule = new ResultSchedule();
  const vectors = createVectorService(node, stores);
  node.warnings.addDetector(() => checkConversion(config, node.fleet.view, vectors.isVectorCluster));
  return {
    ...node,
    store,
    claims,
    retained: stores.retained,
    misbehaviour,
    values,
    observations,
    reports,
    rejectedBatches: new RejectedBatches(node.now),
    rejectedScrapes: new RejectedScrapes(config, node.now),
    consent: trackConsent(node, stores),
    terms: trackTerms(node, stores),
    periods,
    trial,
    roundFeed,
    roundMembers: new RoundMembers(node, store),
    outcomePolls: new Set(),
    names: createNames(node.aliases, config, mayDetect),
    exposure: new Exposure(node),
    schedule,
    budgetForecast: new BudgetForecast({ ...node, store: stores.store, periods, schedule }),
    signals: new SignalService(node, observations, values),
    vectors,
    onIngested({ stale, summaries, failures = [] }) {
      reports.setStaleCount(stale);
      for (const name of failures) log.error(`the ${name} feature failed to read a report; rounds are not affected`);
      features.notifyReports(summaries);
    },
  };
}

function trackConsent({ config, fleet }: Node, { store }: Stores): ConversionConsent {
  const stored = store.journal.hasBegun ? store.journal.state : undefined;
  const consent = new ConversionConsent(config, store.sampledClusters, stored);
  fleet.onAccepted.push((view) => consent.observe(view));
  return consent;
}

function trackTerms({ config, fleet, log, tasks }: Node, { store }: Stores): TermsConsent {
  const stored = store.journal.hasBegun ? store.journal.state.view : undefined;
  const terms = new TermsConsent(config, store.termsRecord, log, stored ?? fleet.view);
  const flush = () => terms.flush();
  const describe = (view: FleetView | undefined): void => {
    if (!view || terms.isNeeded) return;
    try {
      updateGuarantee(config, view);
    } catch (error) {
      // The file is only documentation, so the node must also work in a read-only directory.
      log.warn(
        `could not update privacy.txt to version ${view.policy.version} of the policy: ${getErrorMessage(error)}`,
      );
    }
  };
  describe(stored ?? fleet.view);
  terms.onAccepted = () => describe(fleet.view);
  fleet.onAccepted.push((view) => {
    terms.observe(view);
    describe(view);
    // The first attempt is synchronous, so that the record is durable before the next policy can arrive.
    void tasks.attempt(TASKS.acceptedTerms, flush).then(async (isSaved) => {
      if (!isSaved) await tasks.runUntilDone(TASKS.acceptedTerms, flush);
    });
  });
  return terms;
}

/** Stores the evidence of misbehaviour that rejected fleet documents contain. */
function trackMisbehaviour(node: Node, { store }: Stores): MisbehaviourTracker {
  const tracker = new MisbehaviourTracker(store.misbehaviour, node.metrics, node.log, node.tasks, node.now);
  node.fleet.onRejected = (error, view) => tracker.recordFromError(authorityKeysOf(view), error);
  return tracker;
}

/** Makes the status warn about an open port without a token, and about the values that the gateway reports. */
function addSetupWarnings({ config, log, warnings }: Node, values: ValueLog): void {
  const accessWarnings = checkExposure(config);
  for (const condition of accessWarnings) logCondition(log, condition);
  warnings.addDetector(() => [...accessWarnings, ...checkValues(values)]);
}

/** Wraps the store, so that the status shows the warnings from the preparation of the latest round. */
function addRoundWarnings({ warnings }: Node, observations: ObservationStore): ObservationStore {
  let latestWarnings: readonly Condition[] = [];
  warnings.addDetector(() => latestWarnings);
  return {
    ...observations,
    async prepare(preparation) {
      const prepared = await observations.prepare(preparation);
      latestWarnings = prepared.warnings;
      return prepared;
    },
  };
}

function createVectorService(node: Node, { store, observations }: Stores): VectorService {
  const budgetSources = { ...node, store };
  const vectors = new VectorService(node.config, store, observations, (report) =>
    findExhaustedBudget(budgetSources, report),
  );
  node.warnings.addDetector(() => {
    const exhausted = vectors.findExhaustedBudget();
    return exhausted ? [budgetExhausted(exhausted)] : [];
  });
  return vectors;
}
