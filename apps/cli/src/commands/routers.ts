/** The `routers` commands, which invite, approve and revoke parties by name. */
import { shellQuote, systemRandom } from '@secagg/host';
import { invitationText, invite, LONGEST_INVITATION_MS } from '@secagg/protocol';
import { partyId } from '@secagg/schema';
import { HOUR_MS, signNextRoster } from '../authority';
import { command, group } from '../command';
import { classifyRequests } from '../enrolment/approve';
import { approve, describeRequest, fetchRequests, formatProblem } from '../enrolment/approve-command';
import { formatShortInvitation } from '../enrolment/short-invitation';
import {
  cluster,
  clusterName,
  coordinatorOption,
  coordinatorUrl,
  fleetDir,
  onlyCluster,
  findOperatorDirectory,
  WITH_OR_WITHOUT_KEY,
} from '../fleet-lookup';
import { CommandResult, UsageError } from '../output';
import { list, oneOf, positive, positiveCount, parseText } from '../parse';
import { signAndPublish } from '../publish';
import { fleetOverview, formatCertificate } from './fleet-show';
import { asOperator } from './operator';

export const routersCommand = () =>
  group(
    'routers',
    'invite, approve, list and revoke routers',
    inviteCommand(),
    command('list', 'list pending certificate requests and issued certificates')
      .option(...coordinatorOption)
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action(async ({ dir: directory, coordinator }) => {
        const found = classifyRequests(directory, await fetchRequests(coordinatorUrl(coordinator, directory)));
        const { certificates } = fleetOverview(directory, Date.now());
        const routers = certificates.filter(({ roles }) => roles.includes('router') || roles.includes('committee'));
        const waiting = found.waiting.map((each) => ({
          ...describeRequest(each),
          kind: each.invitation ? 'join' : 'renew',
        }));
        const lines = [
          ...waiting.map(({ id, kind, invited_by, roles, public_key }) => {
            const why = kind === 'renew' ? 'requests a renewal' : `invited by ${invited_by} as ${roles?.join(' and ')}`;
            return `waiting      ${id}: ${why}, key ${public_key}`;
          }),
          ...found.refused.map((each) => `rejected     ${formatProblem(each)}`),
          ...routers.map(formatCertificate),
          ...(waiting.length > 0 ? ['to admit them, run secagg routers approve <names...>'] : []),
        ];
        return new CommandResult({ waiting, refused: found.refused, routers }, lines.join('\n'));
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
    command('revoke', 'revoke certificates, then sign and publish the roster')
      .argument('<names...>')
      .option(...coordinatorOption)
      .addOption(fleetDir())
      .action((names, { dir: directory, coordinator }) => {
        return signAndPublish(directory, coordinator, () => {
          signNextRoster(directory, names);
          return { revoked: names };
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
    .option('--hours <n>', 'hours until the invitations expire', positive, 72)
    .option('--operator <name>', 'operator that signs the invitations (default: the only operator with a local key)')
    .option(...coordinatorOption)
    .addOption(fleetDir())
    .action(async (names, options) => {
      const { dir: directory } = options;
      const url = coordinatorUrl(options.coordinator, directory);
      const { cluster = onlyCluster(directory) } = options;
      const name = clusterName(cluster, directory);
      const called = name === cluster ? {} : { cluster_name: name };
      const { candidates } = directory.policy().committee;
      const issuedAtMs = Date.now();
      const notAfterMs = issuedAtMs + Math.round(options.hours * HOUR_MS);
      if (notAfterMs - issuedAtMs > LONGEST_INVITATION_MS)
        throw new UsageError(`--hours must be at most ${LONGEST_INVITATION_MS / HOUR_MS}`);
      const invited = await asOperator(findOperatorDirectory(options.operator, directory), (operator, fleet) =>
        names.map((given) => {
          const { success, data: id } = partyId.safeParse(given);
          if (!success)
            throw new UsageError(`${given} is not a valid party name; use 1 to 64 characters from a-z 0-9 . _ -`);
          const byRole = candidates.includes(id) ? (['committee', 'router'] as const) : (['router'] as const);
          const roles = [...new Set(options.roles ?? byRole)].sort();
          const { organisation = fleet } = options;
          const authorityKey = directory.publicKey();
          const terms = { fleet, authorityKey, id, roles, organisation, cluster, issuedAtMs, notAfterMs };
          return { id, roles, token: { ...invite(operator, terms, systemRandom), ...called } };
        }),
      );
      const [join, expires] = [`secagg join ${shellQuote(url)}`, new Date(notAfterMs).toISOString()];
      // The JSON has the long form, which every release accepts.
      const invitations = invited.map(({ token, ...party }) => ({
        ...party,
        join: `${join} ${invitationText(token)}`,
      }));
      const result = { ends_at: expires, invitations };
      const paragraphs = [
        `Send each operator their command, as you would send a password. The invitations expire at ${expires}.`,
        ...invited.map(({ id, token }) => `${id}:\nnpx ${join} ${formatShortInvitation(token)} --start`),
        'When they have run it, admit them with: npx secagg routers approve --all',
      ];
      // Scripts read the JSON without passing --json, so only a terminal gets the text.
      return process.stdout.isTTY ? new CommandResult(result, paragraphs.join('\n\n')) : result;
    });
