/** Checks that the coordinator can still log in to PostgreSQL as its new user, and that the node's user cannot. */
import { CommandError } from '../../base/output';
import { FORMER_USER, ROLES } from '../../system/layout';
import { type Plan } from '../plan';
import { type Installation, readDatabaseUrl } from './installation';

/** Captures the user, the password, the address and the parameters. `URL` rejects a user without a host. */
const URL_PARTS = /^[^/]*\/\/(?:([^:/?#]*)(?::([^/?#]*))?@)?([^/?#]*)[^?#]*(?:\?([^#]*))?/;
const REPEAT = 'run systemctl daemon-reload if you have edited a unit, and repeat this command';

/**
 * Peer authentication identifies a client by its system user. The installer does not change the database's server,
 * which other applications may use.
 * @throws CommandError if the login relies on the former user's name
 */
export function checkDatabaseUser(plan: Plan, { coordinator, user }: Installation): void {
  const url = readDatabaseUrl(coordinator);
  if (typeof url !== 'string' || user !== ROLES.coordinator.user) return;
  const [, urlUser, urlPassword, address, query] = URL_PARTS.exec(url.trim()) ?? [];
  const parameters = new URLSearchParams(query);
  const { PGUSER, PGPASSWORD, PGHOST = '' } = coordinator.variables;
  const role = parameters.get('user') || urlUser || PGUSER;
  const usesSocket = /^(\/|%2f)/i.test(parameters.get('host') || address?.replace(/:\d*$/, '') || PGHOST);
  const mayUsePeer = usesSocket && !(parameters.get('password') || urlPassword || PGPASSWORD);
  if (mayUsePeer && (role || FORMER_USER) === FORMER_USER)
    throw new CommandError(
      `nothing has changed, because PostgreSQL identifies the coordinator by the user ${FORMER_USER}, which is now ` +
        `only the node's; run runuser -u postgres -- psql -c 'ALTER ROLE ${FORMER_USER} RENAME TO "${user}"', put ` +
        `the user ${user} and the database's name in the coordinator's database URL, ${REPEAT}`,
    );
  if (!role)
    throw new CommandError(
      `nothing has changed, because the coordinator's database URL relies on the name of its former user; put the ` +
        `user ${FORMER_USER} in that URL, ${REPEAT}`,
    );
  if (mayUsePeer && role !== user)
    plan.warnings.push(
      `if pg_ident.conf maps ${FORMER_USER} to the coordinator's role, replace that name with ${user}`,
    );
}
