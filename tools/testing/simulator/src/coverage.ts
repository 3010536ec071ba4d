/** Tracks the state transitions, network faults and crash points that the simulations covered. */
import { addCounts, type Counts } from '@secagg/sandbox/report';
import { type Phases, type Programs } from './platform/programs';

export interface Coverage {
  /** State transitions, with keys such as `coordinator round: collecting -> checking`. */
  readonly transitions: Counts;
  /** Network faults per message type, with keys such as `POST votes reply-lost`. */
  readonly troubles: Counts;
  /** Crash points at which a process was killed, with keys such as `router-node before-durable:prepared`. */
  readonly deaths: Counts;
  /** Crash points that were reached. */
  readonly points: Counts;
  /** Attacks on verified inputs, with keys such as `invalid-proof bad_proof` and `confirm-false-share`. */
  readonly attacks: Counts;
}

/**
 * Transitions that a simulated fleet cannot reach, with the reason. Other users of the library may reach the member and
 * router transitions.
 */
export const NEVER: Readonly<Record<string, string>> = {
  'coordinator round: collecting -> undecided': 'passes through checking and aborting in the same step',
  'member round: nothing -> answered': 'a node always reports before it answers',
  'router participation: undecided -> included': 'the secrets of the round have been deleted by then',
  'router participation: undecided -> left_out': 'the secrets of the round have been deleted by then',
  'router participation: undecided -> aborted':
    'the simulated coordinator never hides an abort, and no other party reports one',
};

/** @param tables the allowed transitions, so that uncovered transitions are listed with a count of zero */
export function emptyCoverage(tables: ReadonlyMap<Phases, string> = new Map()): Coverage {
  const transitions: Counts = {};
  for (const [table, name] of tables)
    for (const [from, next] of Object.entries(table))
      for (const to of next) transitions[`${name}: ${from} -> ${to}`] = 0;
  return { transitions, troubles: {}, deaths: {}, points: {}, attacks: {} };
}

export function addCoverage(sum: Coverage, more: Coverage): void {
  for (const kind of ['transitions', 'troubles', 'deaths', 'points', 'attacks'] as const)
    addCounts(sum[kind], more[kind]);
}

/** Maps each role's transition table to a display name. */
export function tableNames({ phases }: Pick<Programs<unknown>, 'phases'>): ReadonlyMap<Phases, string> {
  return new Map(
    Object.entries(phases).flatMap(([role, tables]) =>
      Object.entries(tables).map(([what, table]) => [table, `${role} ${what}`] as const),
    ),
  );
}

/** Reduces a request to its message type, for example `POST /v1/clusters/…/rounds/7/votes?x=1` to `POST votes`. */
export function messageKind(method: string, path: string): string {
  const segments = path.split('?')[0].split('/');
  return `${method} ${segments.filter((part) => /^[a-z-]+$/.test(part)).at(-1) ?? path}`;
}
