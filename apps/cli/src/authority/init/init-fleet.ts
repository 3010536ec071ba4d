/**
 * Creates a fleet directory, for `secagg fleet init` and `secagg fleet up`.
 *
 * The command works in three steps. Only the last one writes, so a rejected option leaves no files behind.
 * 1. Complete the options with their defaults, and sign the first policy in memory (fleet-draft.ts).
 * 2. Describe the fleet for the command's output (fleet-summary.ts). A dry run stops here.
 * 3. Write the authority's key, the policy, the coordinator's configuration and the invitations.
 */
import { partyId } from '@secagg/schema/internal/messages/fields';
import { makeDirectory, readSecret } from '../../base/files';
import { checkEncrypted } from '../../fleet-directory/coordinator-url';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { issueInvitations, locateInvitations } from '../membership/invitations';
import { type SavedPolicy, savePolicy } from '../policy/next-policy';
import { addCoordinator } from './first-coordinator';
import { LOCAL_DEFAULTS } from './fleet-definition';
import { draftFleet, type FleetDraft } from './fleet-draft';
import { type FleetSummary, summariseFleet } from './fleet-summary';
import { type InitOptions, listGivenOptions } from './init-options';
import { listInvitees } from './node-defaults';

interface FirstInvitations {
  /** The path of the file or the directory that contains the invitations. */
  readonly invitations: string;
  readonly invitations_end_at: string;
}

/** The command's output. A dry run has only the fields of the summary. */
export interface InitialisedFleet
  extends FleetSummary, Partial<Pick<SavedPolicy, 'file' | 'statement'>>, Partial<FirstInvitations> {
  /** The path of the coordinator's configuration. */
  readonly coordinator?: string;
}

/**
 * @param given only the options that the operator passed
 * @param isMaintained true for `fleet up`, and for `fleet init --nodes`. Such a fleet gets {@link LOCAL_DEFAULTS} and
 * preapproved invitations, so that the maintainer can admit its nodes without the operator.
 * @throws UsageError if the options are incomplete, or contradict each other
 */
export async function initFleet(
  directory: FleetDirectory,
  name: string,
  given: InitOptions,
  isMaintained: boolean,
): Promise<InitialisedFleet> {
  const { dryRun, json: _json, allowHttp, ...definition } = given;
  if (definition.coordinator !== undefined) checkEncrypted(definition.coordinator, { allowHttp });
  const draft = draftFleet(name, definition, isMaintained);
  const summary = summariseFleet(draft);
  if (dryRun) return summary;

  makeDirectory(directory.path);
  return directory.withLock(() => {
    // On a restart, `fleet up` compares its options with the recorded ones.
    const recordedOptions = isMaintained ? listGivenOptions({ ...LOCAL_DEFAULTS, ...given }) : undefined;
    directory.create(draft.authority, recordedOptions);
    const saved = { ...savePolicy(directory, draft.policy), ...summary };
    const url = draft.options.coordinator;
    if (url === undefined) return saved;
    const coordinator = addCoordinator(directory, draft, url);
    if (!isMaintained) return { ...saved, coordinator };
    // Invite the nodes last, because a directory with recorded invitations counts as initialised.
    return { ...saved, coordinator, ...inviteNodes(directory, draft) };
  });
}

function inviteNodes(directory: FleetDirectory, { options, policy }: FleetDraft): FirstInvitations {
  const operator = {
    id: partyId.parse('operator'),
    secretKey: readSecret(directory.at('parties', 'operator', 'identity.key')),
  };
  const invitees = options.nodes ? listInvitees(options.nodes, policy.terms.committee.candidates) : [];
  const [{ cluster }] = policy.terms.clusters;
  const { expires } = issueInvitations(directory, operator, invitees, { cluster, preapprove: true });
  return { invitations: locateInvitations(directory), invitations_end_at: expires };
}
