/** The dependencies of the router role. See participant.ts for how they are used. */
import { type Condition } from '@secagg/conditions';
import { type Balance } from '@secagg/dp-noise/internal';
import { type Names } from '@secagg/gateway-formats/names';
import { type Reports } from '@secagg/gateway-formats/report-counts';
import { type RouterState } from '@secagg/protocol/internal';
import { type MisbehaviourTracker } from '../fleet/misbehaviour-tracker';
import { type Node } from '../node';
import { type IngestParts } from '../ingest/ingest-body';
import { type ObservationStore } from '../worker/observation-store';
import { type SignalService } from '../ingest/signal-service';
import { type ClaimSettler } from '../store/router/claim-outcomes';
import { type RouterStore } from '../store/router/router-store';
import { type ResultSchedule } from './result-schedule';
import { type ConversionConsent } from './conversion-consent';
import { type Exposure } from './exposure';
import { type PeriodService } from './period-service';
import { type RoundFeed } from './round-feed';
import { type RoundMembers } from './round-members';
import { type TrialService } from './trial-service';
import { type VectorService } from './vector-service';

/** Describes the class in budget-forecast.ts, which imports this file. */
interface BudgetForecast {
  poll(signal: AbortSignal): Promise<void>;
  listConditions(): Condition[];
  getSecondsLeft(): number | undefined;
  countRemainingRounds(balance: Balance): number | null;
}

export interface RouterParts extends Node, IngestParts {
  readonly store: RouterStore;
  readonly observations: ObservationStore;
  readonly claims: ClaimSettler;
  readonly misbehaviour: MisbehaviourTracker;
  readonly names: Names;
  readonly reports: Reports;
  readonly roundFeed: RoundFeed;
  readonly roundMembers: RoundMembers;
  /** The waits for an attested outcome that have a long poll in progress. */
  readonly outcomePolls: Set<object>;
  readonly exposure: Exposure;
  readonly consent: ConversionConsent;
  readonly periods: PeriodService;
  readonly schedule: ResultSchedule;
  readonly budgetForecast: BudgetForecast;
  readonly trial: TrialService;
  readonly signals: SignalService;
  readonly vectors: VectorService;
}

/** @throws SecaggError `unavailable` until the fleet documents are known */
export function getRouterState({ store }: Pick<RouterParts, 'store'>): RouterState {
  return store.journal.state;
}
