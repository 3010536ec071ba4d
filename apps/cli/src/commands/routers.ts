/** The `routers` commands, which invite, approve and revoke parties by name. */
import { accessSync, constants } from 'node:fs';
import { shellQuote } from '@secagg/host';
import { invitationText, LONGEST_INVITATION_MS } from '@secagg/protocol';
import { HOUR_MS, signNextRoster } from '../authority/signing/documents';
import { command, group } from '../command';
import { describeContact, listInvited } from '../authority/membership/contacts';
import { classifyRequests } from '../authority/membership/approve';
import {
  approve,
  describeRequest,
  fetchRequests,
  formatProblem,
  warnAboutForeign,
} from '../authority/membership/approval-steps';
import { INVITATION_FILE } from '../invitation-format/invitation-file';
import {
  DEFAULT_INVITATION_HOURS,
  issueInvitations,
  parsePartyName,
  locateInvitations,
} from '../authority/membership/invitations';
import { warnAboutMembership } from '../authority/membership/membership';
import { formatShortInvitation } from '../invitation-format/short-invitation';
import {
  cluster,
  coordinatorOption,
  coordinatorUrl,
  fleetDir,
  onlyCluster,
  findOperatorDirectory,
  WITH_OR_WITHOUT_KEY,
} from '../authority/directory/fleet-lookup';
import { addWarnings, CommandResult, UsageError } from '../output';
import { list, oneOf, positive, positiveCount, parseText } from '../parse';
import { signAndPublish } from '../authority/publishing/publish';
import { withCoordinator } from '../services';
import { checkAuthority } from '../authority/maintainer/loop';
import { fleetOverview, formatCertificate } from '../authority/membership/overview';
import { asOperator } from '../authority/signing/operator';
import { assignRoles, warnAboutCertified } from '../authority/membership/invitees';
import { repeatLocation, suggest } from '../terminal/suggestions';

export const routersCommand = () =>
  group(
    'routers',
    'invite, approve, list and revoke routers',
    inviteCommand(),
    command('list', "list pending requests and invitations, and each node's certificate and last contact")
      .option(...coordinatorOption)
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action(async ({ dir: directory, coordinator }) => {
        const url = coordinatorUrl(coordinator, directory);
        const found = classifyRequests(directory, await fetchRequests(directory, url));
        const overview = await withCoordinator(url, { directory }, (client) => client.overview());
        const contacts = new Map(overview.contacts?.map((contact) => [contact.party, contact]));
        const invited = listInvited(directory.findRecord(), overview).filter(
          (name) => !found.waiting.some(({ id }) => id === name),
        );
        const { certificates } = fleetOverview(directory, Date.now());
        const routers = certificates.filter(({ roles }) => roles.includes('router') || roles.includes('committee'));
        const waiting = found.waiting.map((each) => ({
          ...describeRequest(each),
          kind: each.invitation ? 'join' : 'renew',
        }));
        const warnings = warnAboutForeign(directory, found.waiting);
        const lines = [
          ...waiting.map(({ id, kind, invited_by, roles, public_key }) => {
            const why = kind === 'renew' ? 'requests a renewal' : `invited by ${invited_by} as ${roles?.join(' and ')}`;
            return `waiting      ${id}: ${why}, key ${public_key}`;
          }),
          ...found.refused.map((each) => `rejected     ${formatProblem(each)}`),
          ...warnings.map((warning) => `warning      ${warning}`),
          ...invited.map((id) => `invited      ${id}: has not joined yet`),
          ...routers.map((router) => {
            const contact = contacts.get(router.id);
            return formatCertificate(router) + (contact ? `; ${describeContact(contact)}` : '');
          }),
          ...(waiting.length > 0 ? ['to admit them, run secagg routers approve <names...>'] : []),
        ];
        const json = { waiting, refused: found.refused, routers, invited, contacts: overview.contacts };
        return new CommandResult(addWarnings(json, warnings), lines.join('\n'));
      }),
    command(
      'approve',
      'issue the requested certificates, then sign and publish the roster; without authority.key, write ' +
        "the requests to a file for the authority's machine",
    )
      .argument('[names...]', 'names from `secagg routers list`; use name=key to require a specific public key')
      .option('--all', 'approve every valid pending request')
      .option('--days <n>', 'days until the certificates expire', positiveCount, 365)
      .option('--out <file>', 'file to write the requests to if there is no authority.key', parseText, 'requests.json')
      .option(...coordinatorOption)
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action((names, { coordinator, ...options }) => approve({ ...options, names }, coordinator)),
    command('revoke', 'revoke certificates and unused invitations, then sign and publish the roster')
      .argument('<names...>')
      .option(...coordinatorOption)
      .addOption(fleetDir())
      .action((names, { dir: directory, coordinator }) => {
        return signAndPublish(directory, coordinator, () => {
          signNextRoster(directory, names);
          return addWarnings({ revoked: names }, warnAboutMembership(directory));
        });
      }),
  );

/** Creates invitations. Each is a secret that entitles one party to one certificate. */
const inviteCommand = () =>
  command('invite', 'invite routers and print the join command for each; keep these commands secret')
    .argument('<names...>', 'a-z 0-9 . _ -')
    .option('--cluster <name>', "cluster that the routers will join (default: the fleet's only cluster)", cluster)
    .option(
      '--roles <roles>',
      "router, committee or both (default: router, plus committee for the policy's candidates)",
      (text) => list(text).map(oneOf('router', 'committee')),
    )
    .option('--organisation <name>', 'organisation that runs the routers (default: the fleet name)')
    .option('--hours <n>', 'hours until the invitations expire', positive, DEFAULT_INVITATION_HOURS)
    .option(
      '--preapprove',
      `let \`fleet maintain\` admit the routers, and add or replace their lines in ${INVITATION_FILE}, or their own files with --owners several`,
    )
    .option('--operator <name>', 'operator that signs the invitations (default: the only operator with a local key)')
    .option(...coordinatorOption)
    .addOption(fleetDir())
    .action(async (names, options, output) => {
      const { dir: directory } = options;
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
      const join = `secagg join ${shellQuote(url)}`;
      const file = options.preapprove && locateInvitations(directory, ids.length === 1 ? ids[0] : undefined);
      // The JSON has the long form, which every release accepts.
      const invitations = invited.map(({ token, ...party }) => ({
        ...party,
        join: `${join} ${invitationText(token)}`,
      }));
      const warnings = [...warnAboutCertified(directory, ids), ...warnAboutMembership(directory)];
      const result = addWarnings({ ends_at: expires, invitations, file }, warnings);
      const coordinator = repeatLocation(options.coordinator).flatMap((shown) => ['--coordinator', shown]);
      const paragraphs = [
        `Send each operator their command, as you would send a password. The invitations expire at ${expires}.`,
        ...invited.map(({ id, token }) => `${id}:\nnpx ${join} ${formatShortInvitation(token)} --start`),
        file
          ? `The invitations are also in ${file}, and secagg fleet maintain admits the routers.`
          : `When they have run it, admit them with: ${suggest({ args: [], options }, 'routers approve --all', ...coordinator)}`,
        ...warnings.map((warning) => `Warning: ${warning}.`),
      ];
      // Scripts read the JSON without passing --json, so only a terminal gets the text.
      return output.isReadable ? new CommandResult(result, paragraphs.join('\n\n')) : result;
    });

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
