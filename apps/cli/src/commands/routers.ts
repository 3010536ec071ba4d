/** The `routers` commands, which invite, approve and revoke parties by name. */
import { basename } from 'node:path';
import { shellQuote } from '@secagg/host/shell-quote';
import { type InvitationToken } from '@secagg/schema/internal/messages/fleet';
import { signNextRoster } from '../authority/signing/documents';
import { EXECUTABLE } from '../system/layout';
import { command, group } from './command';
import { approve } from '../authority/membership/approval-steps';
import { getInvitedId, INVITATION_FILE } from '../invitation-format/invitation-file';
import { createInvitationLocator, DEFAULT_INVITATION_HOURS } from '../authority/membership/invitations';
import { warnAboutMembership } from '../authority/membership/membership';
import { formatShortInvitation } from '../invitation-format/short-invitation';
import { addWarnings, CommandResult } from '../base/output';
import { choiceList, positive, positiveCount } from '../base/parse';
import { signAndPublish } from '../authority/publishing/publish';
import { repeatLocation, suggest } from '../terminal/suggestions';
import { listRouters } from '../authority/membership/router-list';
import { inviteRouters } from '../authority/membership/invitation-steps';
import { FLEET_FORMS } from '../terminal/forms/fleet';
import {
  cluster,
  coordinatorOption,
  createCoordinatorOption,
  fleetDir,
  parseOperator,
  WITH_OR_WITHOUT_KEY,
} from '../fleet-directory/fleet-options';
import { outputFile } from '../base/parameter-roles';

export const routersCommand = () =>
  group(
    'routers',
    'invite, approve, list and revoke routers',
    inviteCommand(),
    command(
      'list',
      "list pending requests and invitations, and each node's certificate and last contact",
      FLEET_FORMS['routers list'],
    )
      .option(...createCoordinatorOption('destination'))
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action(({ coordinator }, _output, { fleet }) => listRouters(fleet, coordinator)),
    command(
      'approve',
      'issue the requested certificates, then sign and publish the roster; without authority.key, write ' +
        "the requests to a file for the authority's machine",
      FLEET_FORMS['routers approve'],
    )
      .argument('[names...]', 'names from `secagg routers list`; use name=key to require a specific public key')
      .option('--all', 'approve every valid pending request')
      .option('--days <n>', 'days until the certificates expire', positiveCount, 365)
      .option('--out <file>', 'file to write the requests to if there is no authority.key', outputFile, 'requests.json')
      .option(...coordinatorOption)
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action((names, { coordinator, ...options }, _output, { fleet }) =>
        approve(fleet, { ...options, names }, coordinator),
      ),
    command(
      'revoke',
      'revoke certificates and unused invitations, then sign and publish the roster',
      FLEET_FORMS['routers revoke'],
    )
      .argument('<names...>')
      .option(...coordinatorOption)
      .addOption(fleetDir())
      .action((names, { coordinator }, _output, { fleet }) => {
        return signAndPublish(fleet, coordinator, () => {
          signNextRoster(fleet, names);
          return addWarnings({ revoked: names }, warnAboutMembership(fleet));
        });
      }),
  );

/** Creates invitations. Each is a secret that entitles one party to one certificate. */
const inviteCommand = () =>
  command(
    'invite',
    'invite routers and print the join command for each; keep the invitations secret',
    FLEET_FORMS['routers invite'],
  )
    .argument('<names...>', 'a-z 0-9 . _ -')
    .option('--cluster <name>', "cluster that the routers will join (default: the fleet's only cluster)", cluster)
    .option(
      '--roles <roles>',
      "router, committee or both (default: router, plus committee for the policy's candidates)",
      choiceList('router', 'committee'),
    )
    .option('--organisation <name>', 'organisation that runs the routers (default: the fleet name)')
    .option('--hours <n>', 'hours until the invitations expire', positive, DEFAULT_INVITATION_HOURS)
    .option(
      '--preapprove',
      `let \`fleet maintain\` admit the routers, and write each router's invitation file, or its line in ${INVITATION_FILE} with --owners one`,
    )
    .option(
      '--operator <name>',
      'operator that signs the invitations (default: the only operator with a local key)',
      parseOperator,
    )
    .option(...coordinatorOption)
    .addOption(fleetDir())
    .action(async (names, options, output, target) => {
      const { fleet } = target;
      const { unit } = target.selection;
      const { result, invited, expires, url, warnings } = await inviteRouters(fleet, names, options);
      const coordinator = repeatLocation(options.coordinator).flatMap((shown) => ['--coordinator', shown]);
      const locate = options.preapprove && createInvitationLocator(fleet);
      const paragraphs = [
        `Send each node's owner the invitation file, as you would send a password. It expires at ${expires}.`,
        ...invited.map(({ token }) => describeInvitation(token, url, locate, unit !== undefined)),
        unit
          ? 'docs/guide/join-a-fleet.md describes that command, the option --ca, and other ways to run a node.'
          : 'That command runs the node in a terminal. For a service, the owner follows docs/guide/join-a-fleet.md instead.',
        options.preapprove
          ? `${unit ?? 'secagg fleet maintain'} admits the routers.`
          : `When they have run it, admit them with: ${suggest({ args: [], options, target }, 'routers approve --all', ...coordinator)}`,
        ...warnings.map((warning) => `Warning: ${warning}.`),
      ];
      // Scripts read the JSON without passing --json, so only a terminal gets the text.
      return output.isReadable ? new CommandResult(result, paragraphs.join('\n\n')) : result;
    });

/**
 * Advises a file, because an argument would appear in the process list and in npm's log.
 * @param locate returns the invitation's file, if the fleet directory has one
 */
function describeInvitation(
  token: InvitationToken,
  url: string,
  locate: ((id: string) => string) | undefined,
  isInstalled: boolean,
): string {
  const id = getInvitedId(token);
  const path = locate?.(id);
  const file = path ? basename(path) : `${id}.txt`;
  const source = path ? `send ${path}` : `save this line as ${file}\n  ${formatShortInvitation(token)}`;
  // The name of the directory selects a line of the shared file.
  const selection = file === INVITATION_FILE ? ` --dir ${id}` : '';
  const args = `${shellQuote(url)} ${shellQuote(`@${file}`)}`;
  const line = isInstalled
    ? `${selection && `SECAGG_ID=${id} `}${EXECUTABLE} service install node ${args}`
    : `secagg join ${args} --start${selection}`;
  return `${id}: ${source}\nNext to the file, its owner runs:\n  ${line}`;
}
