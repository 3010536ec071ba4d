/** The option `--owners`, which selects the recommended fleet (docs/reference/fleet.md, "The recommended fleet"). */
import { DEFAULT_ROUND_PLAN } from '@secagg/schema';
import { GENERAL_TASK, MAX_REQUESTS_PER_PAIR, REQUESTS_PER_PAIR } from '@secagg/schema/internal';
import { groupedCount } from '../../../compare/options';
import { UsageError } from '../../../output';
import { oneOf, rejectValue } from '../../../parse';
import { rejectConflicts } from '../signed-terms/conflicts';
import { type Readers } from '../signed-terms/readers';

export type Owners = keyof typeof REQUESTS_PER_PAIR;

export const ownersOption = [
  '--owners <number>',
  'one or several: how many organisations own the routers; selects the recommended limits and proofs',
  oneOf<Owners>('one', 'several'),
] as const;

export const requestsPerPairOption = [
  '--requests-per-pair <n>',
  'with --owners, the most requests that a router counts for one model–task pair in a round ' +
    `(initially ${REQUESTS_PER_PAIR.one} for one, and ${REQUESTS_PER_PAIR.several} for several)`,
  (text: string): number => {
    const limit = groupedCount(text);
    return limit <= MAX_REQUESTS_PER_PAIR ? limit : rejectValue(`at most ${MAX_REQUESTS_PER_PAIR}`);
  },
] as const;

export const OWNERS_HINT =
  'we recommend --owners one|several, which limits each model–task pair and excludes routers with invalid ' +
  'contributions; secagg fleet upgrade accepts it for an existing fleet';

const LARGE_FLEET = { nodes: 20, committee: 7, threshold: 3 };

interface OwnerDefaults {
  readonly tasks?: string[];
  readonly epsilon?: number;
  readonly threshold?: number;
  readonly readers?: Readers;
}

interface NewFleetOptions extends OwnerDefaults {
  readonly owners?: Owners;
  readonly nodes?: readonly string[];
  readonly candidates?: readonly string[];
  readonly committee?: number;
  readonly rounds?: number;
  readonly sampled?: true;
  readonly vectorLength?: number;
}

/** Returns the options that `--owners` implies for a new fleet. It retains every explicit value. */
export function chooseOwnerDefaults(options: NewFleetOptions): OwnerDefaults {
  const { owners, nodes, tasks = [], sampled, epsilon = DEFAULT_ROUND_PLAN.epsilon } = options;
  if (!owners) return {};
  if (!nodes) throw new UsageError('--owners requires --nodes, the names of the first nodes');
  rejectConflicts({ layout: true, pairs: true, sampled, vectors: options.vectorLength !== undefined });
  const seats = options.committee ?? (options.candidates ?? nodes).length;
  const isLarge = nodes.length >= LARGE_FLEET.nodes && seats >= LARGE_FLEET.committee;
  return {
    tasks: [...new Set([...tasks, GENERAL_TASK])],
    readers: options.readers ?? 'members',
    ...(options.rounds === undefined && { epsilon }),
    ...(isLarge && { threshold: options.threshold ?? LARGE_FLEET.threshold }),
  };
}
