/** Invites routers, and builds the join command for each. */
import { accessSync, constants } from 'node:fs';
import { shellQuote } from '@secagg/host/shell-quote';
import { invitationText, LONGEST_INVITATION_MS } from '@secagg/protocol/internal/core/fleet/enrolment';
import { checkAuthority } from '../../fleet-directory/authority-key';
import { issueInvitations, parsePartyName, locateInvitations } from './invitations';
import { warnAboutMembership } from './membership';
import { coordinatorUrl, onlyCluster, findOperatorDirectory } from '../../fleet-directory/fleet-lookup';
import { addWarnings, UsageError } from '../../base/output';
import { asOperator } from '../signing/operator';
import { assignRoles, warnAboutCertified } from './invitees';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { type ClusterHash } from '@secagg/schema';
import { HOUR_MS } from '@secagg/schema/internal/time-units';

interface InviteOptions {
  readonly cluster?: ClusterHash;
  readonly roles?: ('router' | 'committee')[];
  readonly organisation?: string;
  readonly hours: number;
  readonly preapprove?: true;
  readonly operator?: string;
  readonly coordinator?: string;
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** Returns the JSON result, and the parts from which the command writes its text. */
export async function inviteRouters(directory: FleetDirectory, names: readonly string[], options: InviteOptions) {
  const url = coordinatorUrl(options.coordinator, directory);
  const { cluster = onlyCluster(directory) } = options;
  if (Math.round(options.hours * HOUR_MS) > LONGEST_INVITATION_MS)
    throw new UsageError(`--hours must be at most ${LONGEST_INVITATION_MS / HOUR_MS}`);
  if (options.preapprove) checkAuthority(directory);
  const ids = [...new Set(names)].map(parsePartyName);
  const isReadOnly = !options.preapprove && !isWritable(directory.path);
  const issue = () =>
    asOperator(findOperatorDirectory(options.operator, directory), (operator) =>
      issueInvitations(directory, operator, assignRoles(directory, ids, cluster, options.roles), {
        ...options,
        cluster,
        isReadOnly,
      }),
    );
  const { invited, expires } = await (isReadOnly ? issue() : directory.withLock(issue));
  const file = options.preapprove && locateInvitations(directory, ids.length === 1 ? ids[0] : undefined);
  // The JSON has the long form, which every release accepts.
  const invitations = invited.map(({ token, ...party }) => ({
    ...party,
    join: `secagg join ${shellQuote(url)} ${invitationText(token)}`,
  }));
  const warnings = [...warnAboutCertified(directory, ids), ...warnAboutMembership(directory)];
  const result = addWarnings({ ends_at: expires, invitations, file }, warnings);
  return { result, invited, expires, url, warnings };
}
