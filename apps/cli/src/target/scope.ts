/** A command's scope states where the resolver looks for a target if no argument selects one. */
import { type Words } from '../base/parameter-roles';
import { type RoleName } from '../system/layout';

export type Source = 'fleet' | 'service';

export interface Scope {
  /** The installed roles that the command can work on, in the order of preference. */
  readonly installed?: readonly RoleName[];
  /** The command reports on each of those roles. */
  readonly coversEach?: true;
  /** The command never falls back on the maintainer, but has the same checks of its coordinator and of copies. */
  readonly guardsMaintainer?: true;
  /** The selections in the environment and the working directory that the command uses, in the order of precedence. */
  readonly sources: readonly Source[];
  /**
   * - A `program` is another executable, which reads only its own settings.
   * - A `database` command works on DATABASE_URL, whatever the working directory contains.
   * - The `installer` needs root's rights, and gives them up itself in the directory of a service.
   * - A command that `restores` needs a service's directory to exist, and only root can create it.
   */
  readonly kind?: 'program' | 'database' | 'installer' | 'restores';
}

export type ScopeDeclaration = Scope | ((words: Words) => Scope);

const EVERY_ROLE = ['maintainer', 'node', 'coordinator'] as const;

/** The scope of a command that declares none, unless it has a fleet directory, which implies `AUTHORITY`. */
export const NO_TARGET: Scope = { sources: [] };
export const AUTHORITY: Scope = { installed: ['maintainer'], sources: ['fleet'] };
/** A command that creates a fleet or keeps running never falls back, so that a trial cannot touch production. */
export const FLEET_RUNNER: Scope = { sources: ['fleet'] };
export const OPERATOR: Scope = { installed: ['maintainer'], sources: ['fleet', 'service'] };
export const READER: Scope = { installed: EVERY_ROLE, sources: ['fleet', 'service'] };
export const NODE_READER: Scope = { installed: ['node'], sources: ['service', 'fleet'] };
