/** The settings of a simulated fleet. */
import { type FleetAdvice } from '@secagg/routing';
import { type Preference } from '@secagg/routing/internal/schemas';
import { type RequestBatch } from './request-batch';
import { type Prompt } from '@secagg/sandbox/quality/workload';

export interface FleetSettings {
  readonly routers: number;
  /** The number of routers that compute their own priors and are measured. The others only contribute. */
  readonly trackedRouters: number;
  /** The number of six-hour periods. */
  readonly rounds: number;
  /** Requests per router and period. */
  readonly requests: number;
  readonly fleetAdvice: FleetAdvice;
  /** The nodes' spending ceiling, if they have one. */
  readonly maxCostRatio?: number | undefined;
  /** The share of requests whose answer is scored. */
  readonly scoredShare: number;
  /** The share of scores that are inverted. */
  readonly wrongScores: number;
  readonly defaultModel: string;
  readonly prefer?: Preference | undefined;
  /** The value of a correct answer, for `net`. */
  readonly answerUsd: number;
  /** True if requests state that value as `answer_usd`. Otherwise routers optimise for `prefer`. */
  readonly sendsAnswerUsd?: boolean;
  /** This many of the routers that are not tracked send `reports` to every round, instead of their requests. */
  readonly malicious?: { readonly routers: number; readonly reports: RequestBatch } | undefined;
  /** A model that joins the catalogue and the candidates only after some rounds. */
  readonly newModel?: { readonly name: string; readonly afterRounds: number } | undefined;
  /** The first router serves no requests in this many periods. */
  readonly firstRouterJoinsAfter?: number;
  /** Called for each request of a tracked router, with the position of the chosen model. */
  readonly onRequest?: (prompt: Prompt, model: number, router: number, period: number) => void;
}
