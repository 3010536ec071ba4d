/**
 * The options that declare a vector cluster, shared by `fleet init` and `cluster set-vector`. A cluster aggregates
 * either vectors or the reward signals of model–task pairs, and `fleet init` selects vectors if any vector option is
 * given.
 */
import { type OptionsOf } from '@secagg/host/typed-command';
import { type VectorShape } from '@secagg/schema';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { MAX_EXAMPLES, MAX_L2_BOUND, MAX_VECTOR_LENGTH, MIN_L2_BOUND } from '@secagg/schema/internal/layout/vector';
import { UsageError, type Command } from '../../base/output';
import { positive, positiveCount } from '../../base/parse';
import { DAILY_TRIGGER, type WatchSettings } from './fleet-watch';
import { checkCatalogue } from './catalogue-names';
import {
  type ClusterChanges,
  type ClusterConfiguration,
  type IntervalTrigger,
  type Trigger,
} from '../../base/configuration-types';

const DEFAULT_MAX_EXAMPLES = 10_000;
const MAX_PARTICIPANTS = 1_000_000;
const MAX_ROUND_SECONDS = 7 * 86_400;
const MAX_INTERVAL_SECONDS = 30 * 86_400;

export const addVectorOptions = <Result, Arguments extends unknown[], Options, Target>(
  command: Command<Result, Arguments, Options, Target>,
) =>
  command
    .option(
      '--vector-length <n>',
      'sum vectors with this many elements (up to 100000) instead of signals',
      positiveCount,
    )
    .option('--l2-bound <b>', "maximum L2 norm of one router's vector, or of one example with --unit example", positive)
    .option(
      '--max-examples <n>',
      "with the privacy unit example, the most examples in one router's vector (initially 10000)",
      positiveCount,
    )
    .option('--max-participants <n>', 'close a vector round as soon as it has this many contributions', positiveCount)
    .option('--round-s <n>', 'seconds for which a vector round collects contributions (initially 30)', positiveCount)
    .option(
      '--every-s <n>',
      'seconds between rounds (initially a day); for vectors, seconds from a result to the ' +
        'next round (initially no schedule)',
      positiveCount,
    );
export type VectorOptions = OptionsOf<typeof addVectorOptions> & { readonly rounds?: number };

/** The fields of a cluster's configuration that the vector options set. */
export interface VectorSettings extends Pick<ClusterConfiguration, 'maxParticipants' | 'durationMs' | 'maxRounds'> {
  readonly vector: NonNullable<ClusterConfiguration['vector']>;
  readonly trigger?: Trigger & { readonly everyMs?: number };
}

/** The same for a cluster that aggregates reward signals. */
export interface SignalSettings extends Pick<ClusterConfiguration, 'tasks' | 'watch'> {
  readonly models: readonly string[];
  readonly trigger?: IntervalTrigger;
}

/** Returns the time between the rounds of a new cluster of reward signals. */
export const getFirstInterval = ({ trigger }: Pick<VectorSettings, 'trigger'>): number =>
  trigger?.everyMs ?? DEFAULT_ROUND_PLAN.intervalMs;

export const hasVectorOptions = ({
  vectorLength,
  l2Bound,
  maxExamples,
  maxParticipants,
  roundS,
}: VectorOptions): boolean =>
  [vectorLength, l2Bound, maxExamples, maxParticipants, roundS].some((value) => value !== undefined);

/**
 * Converts the options to settings.
 * @param before the cluster's current vector, which supplies the length or bound if its option is omitted
 */
export function createVectorSettings(options: VectorOptions, before?: VectorShape): VectorSettings {
  const { maxParticipants, roundS, everyS, rounds } = options;
  const length = options.vectorLength ?? before?.length;
  const l2Bound = options.l2Bound ?? before?.l2Bound;
  const maxExamples = options.maxExamples ?? before?.maxExamples;
  if (length === undefined || l2Bound === undefined)
    throw new UsageError('a vector cluster requires both --vector-length and --l2-bound');
  checkRange('--vector-length', length, 1, MAX_VECTOR_LENGTH);
  checkRange('--l2-bound', l2Bound, MIN_L2_BOUND, MAX_L2_BOUND);
  checkRange('--max-examples', maxExamples, 1, MAX_EXAMPLES);
  checkRange('--max-participants', maxParticipants, 1, MAX_PARTICIPANTS);
  checkRange('--round-s', roundS, 1, MAX_ROUND_SECONDS);
  checkRange('--every-s', everyS, 1, MAX_INTERVAL_SECONDS);
  return {
    vector: maxExamples === undefined ? { length, l2Bound } : { length, l2Bound, maxExamples },
    ...(maxParticipants !== undefined && ({ maxParticipants } satisfies ClusterChanges)),
    ...(roundS !== undefined && ({ durationMs: roundS * 1000 } satisfies ClusterChanges)),
    // The value undefined replaces an earlier limit, so 0 rounds means no limit.
    ...(rounds !== undefined && ({ maxRounds: rounds === 0 ? undefined : rounds } satisfies ClusterChanges)),
    // A training run spends its budget in one session, so do not spread its rounds over the budget window.
    ...(everyS !== undefined &&
      ({ trigger: { kind: 'interval', everyMs: everyS * 1000, spreadBudget: false } } satisfies ClusterChanges)),
  };
}

type FirstContentOptions = VectorOptions & {
  readonly coordinator?: string;
  readonly models?: readonly string[];
  readonly tasks?: readonly string[];
  readonly unit?: string;
  readonly verifiedInputs?: 'on' | 'off';
};

/** Returns what the first cluster of a new fleet aggregates: the signals of some models, or a vector. */
export function chooseFirstContent(
  options: FirstContentOptions,
  watch?: WatchSettings,
): SignalSettings | VectorSettings {
  const models = options.models ?? watch?.models ?? [];
  if (options.tasks && models.length === 0) throw new UsageError('--tasks requires --models');
  return hasVectorOptions(options) ? createFirstVector(options, models) : createFirstSignals(options, models, watch);
}

function createFirstSignals(
  { tasks, unit, everyS }: FirstContentOptions,
  models: readonly string[],
  watch: WatchSettings | undefined,
): SignalSettings {
  if (unit !== undefined && unit !== 'request')
    throw new UsageError(`--unit ${unit} requires --vector-length and --l2-bound`);
  const settings: SignalSettings = {
    models: [...new Set(models)],
    ...(tasks && ({ tasks: [...new Set(tasks)] } satisfies ClusterChanges)),
    ...(watch && ({ watch } satisfies ClusterChanges)),
  };
  checkCatalogue(settings.models, settings.tasks);
  if (everyS === undefined) return watch ? { ...settings, trigger: DAILY_TRIGGER } : settings;

  checkRange('--every-s', everyS, 1, MAX_INTERVAL_SECONDS);
  const everyMs = everyS * 1000;
  return { ...settings, trigger: { kind: 'interval', everyMs } };
}

function createFirstVector(options: FirstContentOptions, models: readonly string[]): VectorSettings {
  const { coordinator, unit = 'router', verifiedInputs = 'off' } = options;
  const defaults = unit === 'example' ? { maxExamples: DEFAULT_MAX_EXAMPLES } : {};
  const settings = createVectorSettings({ ...defaults, ...options });
  if (coordinator === undefined) throw new UsageError('--vector-length requires --coordinator');
  if (models.length > 0) throw new UsageError('--vector-length and --models are mutually exclusive');
  if (verifiedInputs === 'on')
    throw new UsageError('--verified-inputs on cannot be combined with vectors, because a vector contains no requests');
  if (unit !== 'router' && unit !== 'example')
    throw new UsageError(`a vector cluster requires --unit router or --unit example, got ${unit}`);
  if (unit === 'router' && options.maxExamples !== undefined)
    throw new UsageError('--max-examples requires --unit example');
  return settings;
}

export const checkMaxParticipants = ({ maxParticipants }: VectorOptions, minParticipants: number): void =>
  checkRange('--max-participants', maxParticipants, minParticipants, MAX_PARTICIPANTS);

function checkRange(option: string, value: number | undefined, min: number, max: number): void {
  if (value !== undefined && (value < min || value > max))
    throw new UsageError(`${option} must be from ${min} to ${max}, got ${value}`);
}
