/** Creates the parts that start rounds and epochs when they are due. */
import { type Part } from '@secagg/host/parts';
import { type Config } from '../config';
import { AutoEpochs } from '../fleet/epochs';
import { getActiveDuration } from '../planning/duration';
import { scheduleWarnings } from '../planning/plan-problems';
import { RoundTriggers } from '../schedule/start-rounds';
import { logUnsignedModels } from '../planning/unsigned-models';
import { TASKS } from '../tasks';
import { type SharedParts } from './shared-parts';

const EPOCH_CHECK_MS = 250;
const TRIGGER_CHECK_MS = 100;

export interface Schedule {
  readonly triggers: RoundTriggers;
  readonly timers: readonly Part[];
}

export function createSchedule(shared: SharedParts): Schedule {
  const { config, runtime, clusters, presence, unstored, logger, observer } = shared;
  warnAboutSchedules(shared);
  logUnsignedModels(runtime.journal.state.view, clusters.all, logger);
  runtime.journal.onEvent(({ type }) => {
    if (type === 'fleet-updated') warnAboutSchedules(shared);
  });
  const triggers = new RoundTriggers(
    runtime,
    clusters.all,
    presence.waiting,
    observer.roundNotStarted,
    observer.deferralChanged,
    (cluster) => presence.routerActivity.listMarks(cluster, runtime.now()),
    unstored,
  );
  // Without `autoEpochs`, the operator starts each epoch.
  const epochs = config.autoEpochs ? createAutoEpochs(shared) : undefined;
  const timers = [
    ...(epochs ? [runtime.tasks.every(TASKS.epochRenewal, EPOCH_CHECK_MS, () => epochs.check())] : []),
    runtime.tasks.every(TASKS.roundStart, TRIGGER_CHECK_MS, () => unstored.refresh().finally(() => triggers.check())),
  ];
  return { triggers, timers };
}

/** Logs each schedule that does not fit the policy. If nodes are still joining, the check is repeated afterwards. */
export function warnAboutSchedules(shared: SharedParts): void {
  const { runtime, clusters, joining, observer } = shared;
  for (const entry of clusters.all)
    observer.scheduleDoesNotFit(entry.plan.cluster, scheduleWarnings(runtime.journal.state, entry, joining.isActive));
  if (joining.isActive) joining.defer('schedules', () => warnAboutSchedules(shared));
}

function createAutoEpochs({ config, runtime, clusters, presence, observer }: SharedParts): AutoEpochs {
  const settings = {
    lifetimeMs: config.epochLifetimeMs,
    // The duration of a round can change with the policy or the plan, so compute this value on every read.
    get renewBeforeMs(): number {
      const durations = clusters.all.map(({ plan }) => getActiveDuration(runtime.journal.state.view, plan));
      return config.epochRenewBeforeMs ?? computeRenewalLead(config, durations);
    },
    setupTimeoutMs: config.epochSetupTimeoutMs,
  };
  return new AutoEpochs(runtime, settings, observer.epochStarted, presence.memberLiveness);
}

/**
 * Returns the default renewal lead time. A round must fit in one epoch, so the next epoch has to be ready while the
 * longest round still fits in the current one.
 */
export function computeRenewalLead(
  { epochLifetimeMs, epochSetupTimeoutMs }: Pick<Config, 'epochLifetimeMs' | 'epochSetupTimeoutMs'>,
  durationsMs: readonly number[],
): number {
  const longest = Math.max(0, ...durationsMs);
  return Math.min(
    Math.floor(epochLifetimeMs / 2),
    Math.max(Math.floor(epochLifetimeMs / 10), longest + epochSetupTimeoutMs),
  );
}
