/**
 * The `fleet` commands, run by the fleet authority. Signing works offline; `publish` needs the network but no private
 * key.
 */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { parseServiceUrl } from '@secagg/client';
import { tolerance } from '@secagg/crypto';
import { formatSuggestion, lookAlike, systemRandom } from '@secagg/host';
import { type Authority, createAuthority, type PolicyTerms, signPolicy } from '@secagg/protocol';
import { type ClusterHash, createClusterHash, DEFAULT_TASKS, policyMessage, type Role } from '@secagg/schema';
import { certify, changePolicy, DAY_MS, refreshStatement, signNextRoster } from '../authority';
import { command, group } from '../command';
import { collectModels, groupedCount } from '../compare/options';
import { signRequests } from '../enrolment/approve-command';
import { importSigned } from '../enrolment/offline-transfer';
import { addCoordinator } from '../enrolment/first-coordinator';
import { warnAboutInterval } from '../enrolment/first-plan';
import { makeDirectory } from '../files';
import { type FleetDirectory, type FleetRecord } from '../fleet-directory';
import { coordinatorOption, coordinatorUrl, fleetDir } from '../fleet-lookup';
import { CommandError, UsageError } from '../output';
import { list, oneOf, positiveCount, publicKey, serviceUrl, parseText } from '../parse';
import { published, publishDirectory, signAndPublish } from '../publish';
import { listDropped, fetchPublishedFleet, mergePublished } from '../published-fleet';
import { tokenFile } from '../services';
import { describeDetectableLoss } from '../watch/detection-advice';
import { chooseFirstWatch, describeWatch, fleetJudgeOption } from '../watch/fleet-watch';
import { checkColluders, describeColluders } from './colluders';
import { checkDecay, describeDecay, parseDecay } from './decay-option';
import { fleetHandOverCommand } from './fleet-hand-over';
import {
  checkSampledDelta,
  chooseVersions,
  describeRoutingGain,
  describeSampledRounds,
  fleetSamplingCommand,
} from './fleet-sampling';
import { fleetShowCommand } from './fleet-show';
import { freshnessCommand } from './freshness';
import { addPolicyOptions, nextPolicy, type PolicyOptions, policyWarnings } from './policy-options';
import { addVectorOptions, checkMaxParticipants, chooseFirstContent } from './vector-options';
import { addVectorPlan } from './vector-plan';

export const fleetCommand = () =>
  group(
    'fleet',
    "manage the fleet's certificates, roster and policy as its authority",
    addPolicyOptions(
      addVectorOptions(
        command('init', 'create a fleet authority and sign its first policy')
          .argument('<name>', 'a-z 0-9 . _ -')
          .option(
            '--coordinator <url>',
            'also create an operator and a configured coordinator for this URL, so that you can invite routers',
            serviceUrl,
          )
          .option(
            '--models <names>',
            'models to aggregate signals for (default: the watched ones); requires --coordinator',
            list,
          )
          .option(
            '--watch <models>',
            'compare these models in daily rounds to detect regressions; recommended for LiteLLM fleets',
            collectModels,
          )
          .option(...fleetJudgeOption)
          .option(
            '--routers <n>',
            'expected number of gateways, used only to estimate the detectable loss',
            groupedCount,
          )
          .option('--tasks <names>', `tasks to aggregate for each model (default: ${DEFAULT_TASKS.join(', ')})`, list)
          .option(
            '--sampled',
            'use sampled rounds, which contain only requests that nodes route; for LiteLLM fleets, prefer --watch',
          )
          .option(
            '--decay <fraction>',
            'spend this fraction of the remaining budget per round, such as 2%, so that the noise adapts',
            parseDecay,
          )
          .addOption(fleetDir()),
      ),
      'first',
    ).action((name, options) => {
      const { coordinator: url, dir: directory, decay } = options;
      checkDecay(options);
      const content = chooseFirstContent(options, chooseFirstWatch(options));
      const unit = options.unit ?? ('vector' in content ? 'router' : undefined);
      const authority = createAuthority(name, systemRandom);
      // Validate the policy first, so that nothing is written if it is rejected.
      const next = preparePolicy(authority, {}, undefined, { ...options, unit });
      checkMaxParticipants(options, next.terms.clusters[0].min_participants_per_group);
      // With --rounds, the policy's limit per round applies, and it never exceeds the budget.
      const epsilon = (options.rounds === undefined ? options.epsilon : (options.budgetEpsilon ?? 8)) ?? 1;
      const [policy] = next.terms.clusters;
      const hasEstimate =
        'models' in content && url !== undefined && !options.sampled && policy.privacy_units.includes('request');
      if (!hasEstimate && options.routers !== undefined)
        throw new UsageError('--routers requires --coordinator, and ordinary rounds with --unit request');
      const detection = hasEstimate && {
        ...(content.watch && { routing: undefined, watch: describeWatch(content.watch) }),
        detection: describeDetectableLoss(policy, content, { epsilon, decay }, options.routers),
      };
      const withAdvice = (summary: { readonly warnings?: string[] }): object => {
        const description = {
          ...summary,
          ...detection,
          ...(decay && { decay: describeDecay(policy, decay, options.delta) }),
        };
        if ('vector' in content) return addVectorPlan(description, next.terms, content, options);
        const late =
          !content.trigger || decay ? [] : warnAboutInterval(policy, epsilon, content.trigger.everyMs / 1000);
        return late.length === 0
          ? description
          : { ...description, warnings: [...(description.warnings ?? []), ...late] };
      };
      if (options.dryRun) return withAdvice(describePolicy(next));
      makeDirectory(directory.path);
      return directory.withLock(() => {
        directory.create(authority);
        const saved = withAdvice(savePolicy(directory, next));
        if (url === undefined) return saved;
        return {
          ...saved,
          coordinator: addCoordinator(directory, authority, next.terms, url, content, { epsilon, decay }),
        };
      });
    }),
    addPolicyOptions(
      command('policy', 'sign the next version of the policy; settings that you omit stay unchanged')
        .option('--new', 'add --cluster as a new cluster even if it may duplicate an existing one')
        .addOption(fleetDir()),
      'next',
    ).action((options) => {
      const { dir: directory } = options;
      const prepare = () => {
        const signed = directory.document('policy');
        const before = signed && policyMessage.decode(signed.body);
        return preparePolicy(directory.authority(), directory.record().clusters, before, options);
      };
      return options.dryRun ? describePolicy(prepare()) : directory.withLock(() => savePolicy(directory, prepare()));
    }),
    command('issue', 'issue a certificate to a party')
      .argument('<id>', 'a-z 0-9 . _ -')
      .requiredOption('--roles <roles>', 'one or more of router, committee, coordinator, operator', (text) =>
        list(text).map(oneOf<Role>('router', 'committee', 'coordinator', 'operator')),
      )
      .option(
        '--public-key <hex>',
        'public key that the party generated with secagg identity (default: generate a key here)',
        publicKey,
      )
      .option('--organisation <name>', 'organisation that runs the party (default: the fleet name)')
      .option('--days <n>', 'days until the certificate expires', positiveCount, 365)
      .addOption(fleetDir())
      .action((id, { dir: directory, roles, days, ...given }) =>
        directory.withLock(() => {
          if (listUnrevoked(directory).some((certificate) => certificate.id === id))
            throw new CommandError(
              `${id} already has a certificate; revoke it first: secagg fleet roster --revoke ${id}`,
            );
          const authority = directory.authority();
          const { organisation = authority.fleet } = given;
          const key = given.publicKey ? { publicKey: given.publicKey, secretKey: undefined } : directory.partyKey(id);
          const subject = { id, roles, publicKey: key.publicKey, organisation };
          const { serial, path } = certify(directory, authority, subject, days, key.secretKey);
          return { id, serial, folder: path };
        }),
      ),
    command('roster', 'sign the next version of the roster, with all certificates issued so far')
      .option('--revoke <ids>', 'parties whose certificates to revoke', list)
      .option('--days <n>', 'days until the roster expires', positiveCount, 365)
      .addOption(fleetDir())
      .action(({ dir: directory, days, revoke }) => directory.withLock(() => signNextRoster(directory, revoke, days))),
    command('publish', 'send the policy, roster and freshness statement to coordinators and router-nodes')
      .argument('[urls...]', "URLs of coordinators and router-nodes (default: the fleet's coordinator)")
      .option('--signed <file>', 'first import the documents in this file, written by `secagg fleet sign`')
      .addOption(fleetDir())
      .addOption(tokenFile())
      .action((urls, { dir: directory, signed, tokenFile: token }) => {
        const wanted = urls.length > 0 ? urls.map(serviceUrl) : [coordinatorUrl(undefined, directory)];
        return directory.withLock(async () => {
          if (signed !== undefined) importSigned(signed, directory);
          checkColluders(directory.policy());
          // A token implies that the target is a node, which follows the coordinator's documents, so no check is
          // needed.
          if (token === undefined) await Promise.all(wanted.map((url) => keepAdmitted(directory, url)));
          return published(await publishDirectory(directory, wanted, token));
        });
      }),
    command(
      'sign',
      "issue certificates from a file of requests and sign the roster; run this on the authority's machine",
    )
      .argument('<file>', 'requests file, written by `secagg routers approve` on a machine without authority.key')
      .argument('[names...]', 'parties to approve; use name=key to require a specific public key')
      .option('--all', 'approve every valid request in the file')
      .option('--days <n>', 'days until the certificates expire', positiveCount, 365)
      .option('--out <file>', 'file to write the signed documents to', parseText, 'signed.json')
      .addOption(fleetDir())
      .action((file, names, options) => signRequests(file, { ...options, names })),
    command('coordinator', 'set the coordinator URL that invitations and other commands use by default')
      .argument('<url>', 'URL of the coordinator', serviceUrl)
      .addOption(fleetDir())
      .action(async (url, { dir: directory }) => {
        await directory.withLock(() => directory.writeRecord({ ...directory.record(), coordinator: url }));
        return { coordinator: parseServiceUrl(url).shown };
      }),
    command('renew', 'renew and publish certificates, policy and roster, valid from today; revokes nothing')
      .argument('[names...]', 'parties to renew (default: all unrevoked certificates, and the policy)')
      .option('--public-key <hex>', 'new public key for a single party, from secagg identity next', publicKey)
      .option('--days <n>', 'days until the renewed documents expire', positiveCount, 365)
      .option(...coordinatorOption)
      .option('--no-publish', 'sign without publishing')
      .addOption(fleetDir())
      .action((names, { dir: directory, days, coordinator, publish, publicKey: next }) => {
        if (next && names.length !== 1) throw new UsageError('--public-key requires exactly one party name');
        const sign = () => signRenewals(directory, names, days, next);
        return publish ? signAndPublish(directory, coordinator, sign) : directory.withLock(sign);
      }),
    fleetSamplingCommand(),
    fleetHandOverCommand(),
    fleetShowCommand(),
    freshnessCommand(),
  );

function preparePolicy(
  authority: Authority,
  known: FleetRecord['clusters'],
  before: PolicyTerms | undefined,
  options: PolicyOptions & { readonly new?: true; readonly sampled?: true },
) {
  const { cluster: id, salt } = options;
  if (id !== undefined && !options.new) rejectAmbiguousCluster(known, before, id, salt);
  // The cluster that the options apply to.
  const cluster = id === undefined ? undefined : { id, ...resolveCluster(known, id, salt) };
  if (options.sampled) checkSampledDelta(options.delta);
  const next = nextPolicy(before, cluster?.hash, options, Date.now());
  const terms = options.sampled ? { ...next, protocol_versions: chooseVersions(next, true) } : next;
  return { policy: signPolicy(authority, terms), terms, cluster };
}
type NextPolicy = ReturnType<typeof preparePolicy>;

/** @throws CommandError if a new cluster name may refer to an existing cluster */
function rejectAmbiguousCluster(
  known: FleetRecord['clusters'],
  before: PolicyTerms | undefined,
  id: string,
  salt: string | undefined,
): void {
  if (Object.hasOwn(known, id)) return;
  const alike = lookAlike(id, Object.keys(known));
  if (alike !== undefined)
    throw new CommandError(`a cluster named ${alike} already exists; pass --new to add ${id} as a separate cluster`);
  const named = new Set<string>(Object.values(known).map(({ hash }) => hash));
  const nameless = (before?.clusters ?? []).filter(({ cluster }) => !named.has(cluster));
  const isNamed = salt !== undefined && nameless.some(({ cluster }) => cluster === createClusterHash(id, salt));
  if (nameless.length > 0 && !isNamed)
    throw new CommandError(
      `the policy has a cluster whose name is not known here. If it is ${id}, pass the --salt from its ` +
        'original fleet.json; otherwise pass --new to add a separate cluster',
    );
}

/** Summarises the policy's fault tolerance and collusion assumptions. */
function describePolicy({ terms, cluster }: NextPolicy): object {
  const { size, threshold } = terms.committee;
  const warnings = policyWarnings(terms, cluster?.hash);
  const meant = terms.clusters.find((entry) => entry.cluster === cluster?.hash);
  return {
    version: terms.version,
    cluster: cluster?.hash,
    committee: tolerance(size, threshold).statement,
    colluders: meant && describeColluders(terms.committee, meant),
    routers: meant && describeMinimum(meant.min_participants_per_group),
    sampling: meant && describeSampledRounds(terms, meant),
    routing: meant?.privacy_units.includes('request') ? describeRoutingGain(terms, meant) : undefined,
    warnings: warnings.length > 0 ? warnings : undefined,
  };
}

const describeMinimum = (minimum: number): string =>
  `a round aborts with fewer than ${minimum} routers, so a fleet of exactly ${minimum} has no result while one node is down; run at least ${minimum + 1} (--min-participants sets the minimum)`;

function savePolicy(directory: FleetDirectory, next: NextPolicy): object {
  const { policy, cluster } = next;
  const record = directory.record();
  if (cluster) {
    const { id, hash, salt } = cluster;
    directory.writeRecord({ ...record, clusters: { ...record.clusters, [id]: { hash, salt } } });
  }
  const file = directory.writeDocument('policy', policy);
  return { file, ...describePolicy(next), statement: refreshStatement(directory) };
}

function resolveCluster(
  clusters: FleetRecord['clusters'],
  id: string,
  salt?: string,
): { hash: ClusterHash; salt: string } {
  const known = Object.hasOwn(clusters, id) ? clusters[id] : undefined;
  const chosen = salt ?? known?.salt ?? randomBytes(16).toString('hex');
  if (known && known.salt !== chosen) throw new CommandError(`the cluster ${id} already has a different salt`);
  return { hash: createClusterHash(id, chosen), salt: chosen };
}

function listUnrevoked(directory: FleetDirectory) {
  const { revoked_serials: revoked } = directory.record();
  const issued = directory.certificates().map(({ certificate }) => certificate);
  return issued.filter(({ serial }) => !revoked.includes(serial));
}

/** Ensures that the roster does not drop a party that was admitted from another copy of the fleet directory. */
async function keepAdmitted(directory: FleetDirectory, url: string): Promise<void> {
  const found = await fetchPublishedFleet(directory, url);
  const dropped = found ? listDropped(directory, found, Date.now()) : [];
  if (!found || dropped.length === 0) return;
  if (!existsSync(directory.at('authority.key')))
    throw new CommandError(
      `${dropped.join(', ')}: on the published roster, but missing from this one and not revoked; add ` +
        'their certificates to parties/ and sign the roster again, or revoke them',
    );
  mergePublished(directory, found);
  signNextRoster(directory);
}

/**
 * Reissues certificates with new serial numbers and later expiry dates, without revoking the old ones. The keys stay
 * the same unless `next` is given.
 */
function signRenewals(directory: FleetDirectory, names: readonly string[], days: number, next?: Uint8Array) {
  const authority = directory.authority();
  const renewable = listUnrevoked(directory);
  const ids = renewable.map(({ id }) => id);
  const unknown = names.find((name) => !ids.some((id) => id === name));
  if (unknown !== undefined)
    throw new CommandError(`${unknown} has no certificate to renew${formatSuggestion(unknown, ids)}`);
  const chosen = renewable.filter(({ id }) => names.length === 0 || names.includes(id));
  for (const { id, roles, organisation, public_key } of chosen)
    certify(directory, authority, { id, roles, organisation, publicKey: next ?? public_key }, days);
  const untilMs = Date.now() + days * DAY_MS;
  if (names.length === 0) changePolicy(directory, authority, { not_after_ms: untilMs });
  signNextRoster(directory);
  return { renewed: chosen.map(({ id }) => id), until: new Date(untilMs).toISOString() };
}
