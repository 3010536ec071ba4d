/** Decides which process to kill next, and at which crash point. */
import { type UnsafeDraw } from '@secagg/test-support/random';
import { type CrashPoint, crashPoints } from '../points';
import { getProcessesByRole } from '../create-fixture';
import { type Fixture } from '@secagg/testbed/crashes/fixture';
import { acceptsSignals, type FleetKind, getPairMinimum, isRecommended } from '@secagg/testbed/crashes/terms';

export interface KillOrder {
  /** The name of the process. */
  readonly name: string;
  /** Other processes that are killed and restarted at the same time. */
  readonly others: readonly string[];
  /** Delay before the process is killed, in milliseconds. */
  readonly afterMs: number;
  /** Whether to send SIGTERM instead of SIGKILL. */
  readonly gently: boolean;
  /** After restarting, the process kills itself when it reaches this point for the `occurrence`-th time. */
  readonly at?: CrashPoint;
  readonly occurrence: number;
}

/** A sequence of kill orders. `next` returns undefined if no order is currently available. */
export interface Orders {
  next(fixture: Fixture, busy: ReadonlySet<string>): KillOrder | undefined;
  /** Reports that the process did not reach its crash point. */
  missed(order: KillOrder): void;
  readonly isDone: boolean;
}

/** Returns the crash points that random kills can use, which are those that can be triggered in a running fleet. */
const getRandomPoints = (kind: FleetKind): CrashPoint[] =>
  crashPoints.filter(({ need }) => {
    if (need === 'signal') return acceptsSignals(kind);
    if (need === 'presence') return getPairMinimum(kind) !== undefined;
    // Periods do not allow the low minimum that makes a node decline a round.
    return need === 'observe' ? !isRecommended(kind) : need !== 'birth' && need !== 'undecided';
  });

const LONGEST_INSTANT_MS = 1500;
/** Fractions of orders that kill at an arbitrary time, shut down gracefully, or take down all processes together. */
const INSTANTS = 0.2;
const STOPS = 0.1;
const BLACKOUTS = 0.03;
const MAX_OCCURRENCE = 4;

/**
 * Returns the processes that can reach a crash point. Only the last node rejects rounds, which `observe` points need.
 */
export const candidates = (fixture: Fixture, { role, need }: Pick<CrashPoint, 'role' | 'need'>): readonly string[] => {
  const names = getProcessesByRole(fixture)[role];
  return need === 'observe' ? names.slice(-1) : names;
};

/**
 * Generates random kill orders in a sequence that depends only on the seed. Each order waits until its processes are
 * free, and later orders never overtake it. Machine speed affects only how many rounds run in between.
 */
export function randomOrders(draw: UnsafeDraw, isDone: () => boolean): Orders {
  let waiting: KillOrder | undefined;
  return {
    next(fixture, busy) {
      waiting ??= drawOrder(fixture, draw);
      if ([waiting.name, ...waiting.others].some((name) => busy.has(name))) return undefined;
      const order = waiting;
      waiting = undefined;
      return order;
    },
    missed: () => undefined,
    get isDone() {
      return isDone();
    },
  };
}

function drawOrder(fixture: Fixture, draw: UnsafeDraw): KillOrder {
  const point = draw.pick(getRandomPoints(fixture.fleet.kind));
  const name = draw.pick(candidates(fixture, point));
  const instant = draw.chance(INSTANTS);
  const gently = draw.chance(STOPS);
  const blackout = draw.chance(BLACKOUTS);
  const afterMs = draw.below(LONGEST_INSTANT_MS);
  const occurrence = draw.chance(0.6) ? 1 : 1 + draw.below(MAX_OCCURRENCE);
  const others = blackout ? ['coordinator', ...fixture.fleet.routers].filter((other) => other !== name) : [];
  if (instant || blackout) return { name, others, afterMs, gently, occurrence: 1 };
  // Only the points of an ordinary round are reached several times.
  const isRepeated = point.need === 'round' || point.need === 'presence';
  return { name, others, afterMs, gently, at: point, occurrence: isRepeated ? occurrence : 1 };
}

const MAX_ATTEMPTS = 4;

/** Generates one order per crash point. A missed point is requeued, for up to four attempts in total. */
export function matrixOrders(points: readonly CrashPoint[], onUnreached: (point: CrashPoint) => void): Orders {
  const left = [...points];
  const attempts = new Map<CrashPoint, number>();
  return {
    next(fixture, busy) {
      const index = left.findIndex((point) => candidates(fixture, point).some((name) => !busy.has(name)));
      if (index < 0) return undefined;
      const [point] = left.splice(index, 1);
      attempts.set(point, (attempts.get(point) ?? 0) + 1);
      const free = candidates(fixture, point).filter((name) => !busy.has(name));
      return { name: fixture.draw.pick(free), others: [], afterMs: 0, gently: false, at: point, occurrence: 1 };
    },
    missed({ at }) {
      if (!at) return;
      if ((attempts.get(at) ?? 1) < MAX_ATTEMPTS) left.push(at);
      else onUnreached(at);
    },
    get isDone() {
      return left.length === 0;
    },
  };
}
