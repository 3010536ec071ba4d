/** The resolver's result. Root passes it to a worker as an argument, so it is JSON, and it contains no secret. */
import { type RoleName } from '../system/layout';
import { type Account } from '../system/machine';

export interface InstalledTarget {
  readonly role: RoleName;
  /** The name of the unit, such as `secagg-join.service`. */
  readonly unit: string;
  /** The `ActiveState` of the role's units. Root has read it, because the service's user may be unable to. */
  readonly states: Readonly<Record<string, string | undefined>>;
}

export interface Maintainer {
  readonly unit: string;
  readonly account: Account;
  /** The path of its fleet directory. */
  readonly fleet: string;
  /** The arguments that run the same command in that directory. */
  readonly repetition: readonly string[];
  /** True if those arguments lack the credentials of a URL on the command line. */
  readonly omitsPassword: boolean;
  /** True if the user has run the command through `sudo`, and needs it again to reach that directory. */
  readonly needsSudo: boolean;
}

export interface Selection {
  /** The directory in which the command runs, and in which it looks for a node. */
  readonly directory: string;
  /** The path of the fleet directory, as the user has written it. */
  readonly fleet: string;
  readonly fleetOrigin: 'option' | 'variable' | 'default';
  /** False if the command needs the key of the authority or of an operator. */
  readonly acceptsNode: boolean;
  /** The service on which the command works because nothing else has selected a target. */
  readonly installed?: InstalledTarget;
  /** The installed unit in whose directory the command works, however it was selected. */
  readonly unit?: string;
  /** This machine's maintainer, if the command can change a fleet. */
  readonly maintainer?: Maintainer;
  readonly warnings: readonly string[];
}
