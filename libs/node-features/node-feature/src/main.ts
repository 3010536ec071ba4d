/**
 * The part of a feature that runs on the node's main thread (docs/design/architecture.md,
 * "The node's core and its features").
 */
import { type RouterNodeStatus } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { type Aliases } from '@secagg/gateway-formats/aliases';
import { type Names } from '@secagg/gateway-formats/names';
import { type Environment } from '@secagg/host/settings/read-settings';
import { type BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { type Operation } from '@secagg/http/operation';
import { type RouterNodeMetrics } from '@secagg/metrics';
import { type PriorOptions } from '@secagg/priors';
import { type TrialDraw, type TrialRequest } from '@secagg/priors/internal/trial/draw';
import { type RandomBytes } from '@secagg/schema';
import { type CountedRound } from '@secagg/schema/internal/messages/total';
import { type MemberChange } from '@secagg/schema/internal/regression-report';
import { type Logger } from 'pino';
import { type KnownRound, type RankingNote } from './core-types';

/** `Summary` is what the feature's worker part returns from `summarise`. */
export interface Feature<Summary = unknown> {
  readonly routes: readonly Operation[];
  /** Each loop runs until the signal aborts. If a loop throws, the node fails. */
  readonly loops?: readonly ((signal: AbortSignal) => Promise<void>)[];
  /** Runs after reports have become durable, and before the gateway receives its response. */
  onReports?(summary: Summary): void;
  /** Runs after the node has verified a round. Jobs that start from now on find it in `WorkerHost.listRounds`. */
  onRound?(): void;
  getStatus?(): Partial<RouterNodeStatus> | Promise<Partial<RouterNodeStatus>>;
  /** Returns the conditions of models, which the status lists before the node's own conditions of that severity. */
  listAlarms?(status: RouterNodeStatus): readonly Condition[];
  /** Returns the feature's conditions that the status lists only in `due`. */
  listConditions?(status: RouterNodeStatus): readonly Condition[];
  /** Runs before each scrape of the metrics. */
  refreshGauges?(): void;
}

/** A feature's jobs, as the main thread calls them. The argument and the result are copied between the threads. */
export type RemoteJobs<Jobs> = {
  readonly [Name in keyof Jobs]: Jobs[Name] extends (...argument: infer A) => infer R
    ? (...argument: A) => Promise<R>
    : never;
};

/** The core's services for a feature. `Settings` lists the node's settings that the feature reads. */
export interface FeatureHost<Settings, Jobs> {
  readonly config: Settings;
  readonly jobs: RemoteJobs<Jobs>;
  readonly log: Logger;
  readonly metrics: RouterNodeMetrics;
  /** The status lists these conditions in both `warnings` and `due`. A raised condition is also logged. */
  readonly warnings: { raise(condition: Condition): void; addDetector(check: () => readonly Condition[]): void };
  /** Runs periodic and retried work. The status reports a task that keeps failing. */
  readonly tasks: BackgroundTasks;
  readonly aliases: Aliases;
  readonly names: Names;
  readonly trial: Trial;
  readonly totals: TotalStore;
  /** Supplies the proxy variables for outgoing requests. */
  readonly environment: Environment;
  readonly now: () => number;
  readonly random: RandomBytes;
  /** Returns a secret, uniform number in [0, 1). */
  readonly drawUniform: () => number;
  /** Returns the keyed hash under which the store knows a caller. */
  readonly hashCaller: (caller: string) => string;
  /**
   * Returns a fresh call tag for a call that the feature makes through the gateway. The core skips the call's reports.
   */
  readonly createCallTag: () => string;
  /** Returns the fleet's id, or undefined until the fleet documents are known. */
  readonly getFleet: () => string | undefined;
  readonly waitForFleet: (signal: AbortSignal) => Promise<string>;
  /** Lists recent rounds that the coordinator reports as published, but that the features did not receive. */
  readonly listMissedRounds: () => number[];
  /** Lists the times at which members began or stopped contributing to the retained rounds. */
  readonly listMemberChanges: () => readonly MemberChange[];
  /** Returns the models of the announced or planned catalogue. */
  readonly listModels: () => Set<string>;
  /** Returns true if rounds match reported names against signed lists. Features still see the reported names. */
  readonly hasSignedPairs: () => boolean;
}

/** The only way for a routed request to enter a round. */
export interface Trial {
  readonly priorOptions: PriorOptions;
  /** Call this once for each request, as the gateway sent it, and serve `trialModel` if the draw has one. */
  draw(request: TrialRequest): {
    readonly draw: TrialDraw;
    /** Creates the id that the gateway repeats in its report. Only the drawn model's id admits a report to a round. */
    readonly createRankingId: (model: string, note?: RankingNote) => string;
  };
}

/** Stores the totals of other cohorts. They never influence the trial. */
export interface TotalStore {
  /** Returns the closing times of the stored totals, latest first. */
  list(): number[];
  /** Returns the keys of the latest verified round. */
  getCatalogue(): readonly string[] | undefined;
  /** @throws SecaggError `duplicate` if an earlier total includes one of the rounds */
  add(total: KnownRound, rounds: readonly CountedRound[]): Promise<void>;
}
