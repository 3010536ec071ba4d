/** A crash point is a named location in the code at which a process can be made to kill itself. */
export type Role = 'coordinator' | 'router' | 'member';

/** The event that makes a process reach a crash point. */
export type Need =
  | 'birth' // the first start of the process
  | 'start' // any start
  | 'round' // an ordinary round
  | 'presence' // an ordinary round with a minimum of routers per pair
  | 'abort' // a round with too few contributions
  | 'undecided' // a round whose committee is unreachable
  | 'transfer' // a round with a box that a member cannot decrypt
  | 'observe' // a round that the node rejects
  | 'epoch' // a new epoch
  | 'fleet' // a new policy and roster
  | 'signal' // an uploaded signal
  | 'probe'; // a monitoring or operator request

export interface CrashPoint {
  readonly role: Role;
  /** The failpoint name used in the service. */
  readonly name: string;
  readonly need: Need;
}

/** Returns the crash points before, inside and after the transaction of a durable write. */
export const around = (write: string): string[] => ['before', 'in', 'after'].map((when) => `${when}-durable:${write}`);

/** Returns the crash points of an HTTP operation that the process serves. */
export const serving = (operation: string): string[] =>
  ['received', 'before-reply', 'after-reply'].map((when) => `${when}:${operation}`);

export const points = (role: Role, needs: Record<string, Need>, names: (what: string) => string[]): CrashPoint[] =>
  Object.entries(needs).flatMap(([what, need]) => names(what).map((name) => ({ role, name, need })));
