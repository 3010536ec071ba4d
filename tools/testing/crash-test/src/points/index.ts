import { coordinatorPoints } from './coordinator-points';
import { type CrashPoint } from './crash-point';
import { memberPoints, routerPoints } from './node-points';

export { coordinatorOperations } from './coordinator-points';
export { type CrashPoint, type Need, type Role } from './crash-point';

/**
 * All crash points, in the order in which a node creates its databases: `committee.db`, `router.db`, `observations.db`.
 * Each database is created only once.
 */
export const crashPoints: readonly CrashPoint[] = [...coordinatorPoints, ...memberPoints, ...routerPoints];

/**
 * Covered by `apps/router-node/test/storage/at-rest.spec.ts`. Here, only the soak test rotates store keys, and it injects no
 * crashes.
 */
const killedElsewhere = ['in-durable:secrets-sealed-anew'];

const known = new Set([...crashPoints.map(({ name }) => name), ...killedElsewhere]);
/** A node also reports its journal events without the journal prefix. */
const unqualified = new Set(crashPoints.map(({ name }) => name.replace(/:(router|committee)\//, ':')));

/** Returns the traced crash points that are missing from these lists and would therefore never be tested. */
export const unknownPoints = (traced: Iterable<string>): string[] =>
  [...new Set(traced)].filter((name) => !known.has(name) && !unqualified.has(name)).sort();
