/**
 * The settings with which `fleet init` and `cluster watch` make a cluster watch models. The nodes of such a cluster
 * compare the watched models' answers with a judge, and the rounds add up the verdicts to detect regressions.
 */
import { lookAlike } from '@secagg/host/settings/text-value';
import { SecaggError } from '@secagg/schema';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { oneModel } from '../../base/parse';
import { UsageError } from '../../base/output';
import { rejectConflicts } from './conflicts';
import { type ClusterConfiguration, type IntervalTrigger } from '../../base/configuration-types';

export type WatchSettings = NonNullable<ClusterConfiguration['watch']>;

/** Returns the keys that watching adds to a round's catalogue. */
export const listWatchKeys = (watch: WatchSettings | undefined): string[] =>
  watch ? buildWatchKeys(watch.models, watch.judge ?? undefined) : [];

export const DAILY_TRIGGER: IntervalTrigger = { kind: 'interval', everyMs: DAY_MS };

export const fleetJudgeOption = [
  '--judge <model>',
  'the judge that members should use for the watched models',
  oneModel,
] as const;

/** @throws UsageError if the models cannot be watched */
export function createWatchSettings(models: readonly string[], judge: string | undefined): WatchSettings {
  const watch: WatchSettings = judge === undefined ? { models } : { models, judge };
  for (const [index, model] of models.entries()) {
    const alike = lookAlike(model, models.slice(0, index));
    if (alike !== undefined)
      throw new UsageError(`${alike} and ${model} differ only in case or spacing; list each model once`);
  }
  try {
    buildWatchKeys(models, watch.judge);
  } catch (error) {
    throw error instanceof SecaggError ? new UsageError(error.message) : error;
  }
  return watch;
}

/** Returns what the options of `fleet init` watch, if anything. */
export function chooseFirstWatch(options: {
  readonly watch?: readonly string[];
  readonly judge?: string;
  readonly coordinator?: string;
  readonly unit?: string;
  readonly vectorLength?: number;
}): WatchSettings | undefined {
  const { watch, judge, unit = 'request' } = options;
  if (!watch && judge !== undefined) throw new UsageError('--judge requires --watch');
  if (!watch) return undefined;
  if (options.coordinator === undefined) throw new UsageError('--watch requires --coordinator');
  const otherUnit = unit !== 'request' && unit !== 'both';
  rejectConflicts({ watch: true, vectors: options.vectorLength !== undefined, otherUnit });
  return createWatchSettings(watch, judge);
}

/** Returns notes for the operator on what the members must do, and on the choice of the judge. */
export function describeWatch({ models, judge }: WatchSettings): string[] {
  const notes = [
    `members compare ${models.join(', ')} only if their owners allow these models with secagg join --watch or secagg watch`,
  ];
  if (judge === undefined) {
    notes.push('name a judge with --judge, because a change of judges can cause false alarms');
    return notes;
  }
  notes.push(`a node warns its owner if its judge is not ${judge}`);
  if (models.includes(judge))
    notes.push(
      `the judge ${judge} is also watched, so its own regression could distort the verdicts; choose another judge`,
    );
  return notes;
}
