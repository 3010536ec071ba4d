/** The terminal forms of the authority's commands: `fleet`, `cluster` and `routers`. */
import { dirname, resolve } from 'node:path';
import { formatWithVariable, shellQuote } from '@secagg/host/shell-quote';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { type ChangedWatch } from '../../authority/clusters/changes';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { clusterName } from '../../fleet-directory/fleet-lookup';
import { isLoopbackUrl } from '../../fleet-directory/coordinator-url';
import { type InitialisedFleet } from '../../authority/init/init-fleet';
import { type OfflineApproval, type PublishedApproval } from '../../authority/membership/approval-steps';
import { describeContact } from '../../authority/membership/contacts';
import { STATE_LABELS } from '../../authority/membership/overview';
import { type RouterList } from '../../authority/membership/router-list';
import { type Publication } from '../../authority/publishing/publish';
import { hide, type Invocation, ownText, type Step, type TerminalForm, type TerminalForms } from '../form';
import { canInstallServices } from '../../installer/requirements';
import { EXECUTABLE } from '../../system/layout';
import { type Fields } from '../../base/text-layout';
import { repeatLocation, suggest, suggestElsewhere, suggestService } from '../suggestions';

/** The result of any command that changes the fleet. The form shows all other fields as they are. */
type FleetChange = object &
  Partial<Publication> & { readonly cluster?: string; readonly statement?: unknown; readonly next?: string };

/** A directory with only the online key can neither record a URL nor read a private fleet's status. */
const hasOnlyOnlineKey = (directory: FleetDirectory): boolean =>
  !directory.findRecord() && directory.document('freshness-key') !== undefined;

const RENEW_REGULARLY: Step = [
  'send statements to the coordinator regularly with `secagg fleet freshness renew URL --every`',
];

function checkFleet(invocation: Invocation): Step {
  if (hasOnlyOnlineKey(invocation.target.fleet)) return RENEW_REGULARLY;
  const url = repeatLocation(invocation.options.coordinator);
  return url.length > 0 || invocation.target.fleet.findRecord()?.coordinator
    ? ['check the running fleet', suggest(invocation, 'status', ...url)]
    : ["record the coordinator's URL with `secagg fleet coordinator`"];
}

function publishDocuments(invocation: Invocation): Step {
  const directory = invocation.target.fleet;
  if (hasOnlyOnlineKey(directory)) return RENEW_REGULARLY;
  if (!directory.document('roster'))
    return ['sign the roster once every party has a certificate', suggest(invocation, 'fleet roster')];
  return directory.findRecord()?.coordinator
    ? ['send the documents to the running coordinator', suggest(invocation, 'fleet publish')]
    : ["pass the coordinator's URL to `secagg fleet publish`"];
}

/** Replaces the outcome `taken`, which the JSON retains. */
function describePublication({ published }: FleetChange): Fields {
  const outcomes = published ? Object.entries(published) : undefined;
  return { published: outcomes?.map(([url, outcome]) => `${url}: ${outcome === 'taken' ? 'accepted' : outcome}`) };
}

const dryRun: TerminalForm<object> = () => ({
  title: 'This is a dry run, so nothing was changed.',
  next: ['repeat the command without --dry-run'],
});

/** Creates the form of a command that changes the fleet. By default, unpublished changes must be published next. */
const changed =
  (title: string, chooseNext: (invocation: Invocation) => Step = publishDocuments): TerminalForm<FleetChange> =>
  (result, invocation) =>
    invocation.options.dryRun
      ? dryRun(result, invocation)
      : {
          title,
          fields: {
            ...hide<FleetChange>('statement', 'next'),
            ...describePublication(result),
            ...(result.cluster !== undefined && {
              cluster: clusterName(result.cluster, invocation.target.fleet),
            }),
          },
          next: result.published ? checkFleet(invocation) : chooseNext(invocation),
        };

const publishFile = (invocation: Invocation): Step => [
  'copy the file to the online machine, and publish it there',
  suggestElsewhere(invocation, 'fleet publish --signed', invocation.options.out),
];

/** Only an https URL implies a proxy. Without a proxy, trusting one would let clients forge their addresses. */
function suggestServerCommand(config: string, invocation: Invocation, { isCopied = false } = {}): string {
  const url = String(invocation.target.fleet.record().coordinator);
  const hasProxy = new URL(url).protocol === 'https:';
  const isLocal = !hasProxy && isLoopbackUrl(url);
  const variables = {
    ...(hasProxy && { SECAGG_LIMITS_TRUSTED_PROXIES: '1' }),
    ...(!isLocal && { SECAGG_MONITOR_PORT: '9400' }),
  };
  return Object.entries(variables).reduceRight(
    (command, [name, value]) => formatWithVariable(name, value, command),
    isLocal && !isCopied
      ? suggestService(invocation, 'coordinator', config)
      : formatWithVariable('SECAGG_CONFIG', config, 'secagg coordinator'),
  );
}

function startFleet({ invitations, coordinator }: InitialisedFleet, invocation: Invocation): Step {
  if (invitations && invocation.options.dev)
    return ['start the fleet', suggest(invocation, 'fleet up', invocation.args[0])];
  if (invitations && coordinator && canInstallServices())
    return [
      'install the maintainer, and then the coordinator on its server (docs/guide/run-a-fleet.md). For a rehearsal, ' +
        'follow docs/guide/rehearse.md instead',
      `${EXECUTABLE} service install maintainer ${shellQuote(resolve(invocation.target.fleet.path))}`,
    ];
  if (invitations && coordinator)
    return [
      `copy only ${dirname(coordinator)} to a server, keep \`secagg fleet maintain\` running on this ` +
        'machine, and start the coordinator on the server, either as a service (docs/guide/run-a-fleet.md) or in a terminal',
      suggestServerCommand(coordinator, invocation, { isCopied: true }),
    ];
  if (coordinator) return ['start the coordinator', suggestServerCommand(coordinator, invocation)];
  return ['issue a certificate to each party', suggest(invocation, 'fleet issue coordinator --roles coordinator')];
}

const created: TerminalForm<InitialisedFleet> = (result, invocation) =>
  invocation.options.dryRun
    ? dryRun(result, invocation)
    : {
        title: `Created the fleet ${String(invocation.args[0])} in the directory ${invocation.target.fleet.path}.`,
        fields: hide<InitialisedFleet>('file', 'version', 'cluster', 'statement', 'colluders'),
        verbatim: 'To see all terms, repeat the command with --dry-run.',
        next: startFleet(result, invocation),
      };

const watched: TerminalForm<ChangedWatch> = ({ trigger }, invocation) => {
  const { kind, everyMs } = trigger ?? {};
  return {
    title: 'Set the watched models. Each member opts in with `secagg watch`.',
    fields:
      kind === 'interval' && everyMs
        ? { ...hide<ChangedWatch>('trigger'), schedule: `a round every ${formatDuration(everyMs)}` }
        : {},
    next: checkFleet(invocation),
  };
};

const routerList: TerminalForm<RouterList> = (result, invocation) => {
  const contacts = result.contacts ?? [];
  const lastContacts = new Map<string, string>(contacts.map((contact) => [contact.party, describeContact(contact)]));
  const routers = result.routers.map(({ id, roles, state, not_after: expires }) => ({
    id,
    roles,
    certificate: STATE_LABELS[state],
    expires,
    contact: lastContacts.get(id),
  }));
  return {
    fields: { ...hide<RouterList>('contacts', 'refused'), rejected: result.refused, routers },
    next:
      result.waiting.length > 0
        ? ['admit the routers that you expect, by passing their names to `secagg routers approve`']
        : checkFleet(invocation),
  };
};

export const FLEET_FORMS = {
  // Only a dry run returns a result. Otherwise, the command logs until it is stopped.
  'fleet up': dryRun,
  'fleet init': created,
  'fleet maintain': (_: object, invocation) => ({ next: checkFleet(invocation) }),
  'fleet policy': changed('Signed the next policy.'),
  'fleet issue': changed('Issued the certificate.', (invocation) => [
    'add it to the roster',
    suggest(invocation, 'fleet roster'),
  ]),
  'fleet roster': changed('Signed the next roster.'),
  'fleet publish': changed("Published the fleet's documents."),
  'fleet sign': (result: OfflineApproval, invocation) => {
    const title =
      result.approved.length > 0 ? 'Issued the certificates and signed the roster.' : 'Wrote the documents.';
    return changed(title, publishFile)(result, invocation);
  },
  'fleet coordinator': changed("Recorded the coordinator's URL.", checkFleet),
  'fleet renew': changed('Renewed the certificates.'),
  'fleet upgrade': changed("Upgraded the fleet's policy."),
  'fleet hand-over': changed("Rotated the authority's key.", publishFile),
  'fleet show': (_: object, invocation) => ({ next: checkFleet(invocation) }),
  'fleet freshness sign': changed('Signed a freshness statement.'),
  'fleet freshness lend': changed('Authorised the online key.', (invocation) => [
    'copy these files to the online machine, and sign a statement there',
    suggestElsewhere(invocation, 'fleet freshness renew'),
  ]),
  'fleet freshness renew': (result: FleetChange, invocation) => ({
    ...changed('Signed a freshness statement with the online key.')(result, invocation),
    ...(result.published !== undefined && {
      next: ['repeat the command before the statement expires, or add --every'],
    }),
    ...(invocation.options.every !== undefined && { next: undefined }),
  }),
  'fleet freshness revoke': changed('Revoked the online key.'),
  'fleet freshness show': (_: object, invocation) => ({ next: checkFleet(invocation) }),
  'cluster add-model': changed('Added the models to future rounds.', checkFleet),
  'cluster remove-model': changed('Removed the models from future rounds.', checkFleet),
  'cluster add-task': changed('Added the tasks to future rounds.', checkFleet),
  'cluster remove-task': changed('Removed the tasks from future rounds.', checkFleet),
  'cluster watch': watched,
  'cluster unwatch': changed('Stopped the shared comparisons. The schedule is unchanged.', checkFleet),
  'cluster set-vector': changed("Set the cluster's vector.", checkFleet),
  'cluster stop-schedule': changed('Stopped the schedule.', checkFleet),
  'cluster apply': changed("Replaced the coordinator's clusters.", checkFleet),
  'routers invite': ownText,
  'routers list': routerList,
  'routers approve': (result: PublishedApproval | OfflineApproval, invocation) =>
    'published' in result
      ? changed('Admitted the routers.')(result, invocation)
      : {
          title: "Wrote the requests to a file, because this directory lacks the authority's key.",
          fields: { ...hide<OfflineApproval>('approved', 'next'), requests: result.approved },
          next: [
            "copy the file to the authority's machine, and sign it there",
            suggestElsewhere(invocation, 'fleet sign', result.file, '--all'),
          ],
        },
  'routers revoke': changed('Revoked the certificates and unused invitations.'),
} satisfies TerminalForms;
