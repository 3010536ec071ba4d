/** The reports of a busy gateway: plain observations with ids, of which a few receive a score much later. */
import { randomUUID } from 'node:crypto';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type Uniform, uniform } from '@secagg/test-support/random';
import { SCALE } from '../ingestion/busy-node';

export const REQUESTS_PER_SECOND = 150;
export const SUCCESS_RATE = 0.95;
const SCORED_FRACTION = 0.02;
/** A score follows its request within an hour. The benchmark does not wait, so it measures that time in reports. */
const MAX_SCORE_DELAY = (3600 * REQUESTS_PER_SECOND) / SCALE;

export interface Observation {
  readonly id: string;
  readonly model: string;
  readonly task: string;
  readonly success: boolean;
  readonly latency_s: number;
  readonly tokens: number;
  readonly cost_usd: number;
}

export interface Score {
  readonly id: string;
  readonly quality: number;
}

/** The totals of the gateway's reports for one model. */
export interface ModelTraffic {
  readonly model: string;
  requests: number;
  scores: number;
}

export class GatewayTraffic {
  readonly models: readonly ModelTraffic[];
  reports = 0;
  private readonly next: Uniform = uniform(1);
  private readonly cumulativeWeights: readonly number[];
  private pending: { readonly dueAt: number; readonly source: ModelTraffic; readonly score: Score }[] = [];

  /** @param weights each model's relative traffic. The same weights always produce the same reports, apart from ids. */
  constructor(weights: readonly number[]) {
    this.models = weights.map((_, i) => ({ model: `model-${i}x`, requests: 0, scores: 0 }));
    let total = 0;
    this.cumulativeWeights = weights.map((weight) => (total += weight)).map((sum) => sum / total);
  }

  /** @param sources the models to use in turn, instead of drawing them by their weights */
  createBatch(length: number, sources?: readonly ModelTraffic[]): Observation[] {
    return Array.from({ length }, () => this.createObservation(sources?.[this.reports % sources.length]));
  }

  /** Removes and returns the scores that are due after this many reports. */
  takeScores(reports: number = this.reports): Score[] {
    const due = this.pending.filter(({ dueAt }) => dueAt <= reports);
    this.pending = this.pending.filter(({ dueAt }) => dueAt > reports);
    for (const { source } of due) source.scores++;
    return due.map(({ score }) => score);
  }

  private createObservation(chosen: ModelTraffic | undefined): Observation {
    const { next } = this;
    const draw = next();
    const source = chosen ?? this.models[this.cumulativeWeights.findIndex((weight) => draw < weight)];
    const id = randomUUID();
    source.requests++;
    this.reports++;
    if (next() < SCORED_FRACTION)
      this.pending.push({ dueAt: this.reports + next() * MAX_SCORE_DELAY, source, score: { id, quality: next() } });
    const tokens = Math.ceil(2500 * next());
    const values = { success: next() < SUCCESS_RATE, latency_s: Math.round(500 + 4500 * next()) / 1000, tokens };
    return { id, model: source.model, task: GENERAL_TASK, ...values, cost_usd: tokens / 500_000 };
  }
}
