/** Checks the coordinator, and this party against the fleet's documents. */
import { CoordinatorClient, type Overview } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { CONTACT_CONDITIONS } from '@secagg/host/contact-conditions';
import { contactProblem } from '@secagg/host/contact-problem';
import { toFleetCondition } from '@secagg/host/fleet-conditions';
import { readCoordinatorTrust } from '@secagg/host/installed-ca';
import { readCertificates } from '@secagg/host/public-files';
import { settingName } from '@secagg/host/settings/setting';
import { ReceivedCertificates } from '@secagg/host/tls/tls-expiry';
import {
  certificateProblem,
  clusterUnknown,
  documentProblems,
  nameProblems,
} from '@secagg/protocol/internal/core/fleet/fleet-problems';
import { type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { freshnessOf } from '@secagg/protocol/internal/core/fleet/freshness';
import { signRead } from '@secagg/protocol/internal/core/fleet/signed-read';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { SecaggError } from '@secagg/schema';
import { isReadDenied } from '@secagg/schema/internal/messages/read-proof';
import { listFleetProblems, listFleetRoles } from '../status/problems';
import { findReaderKeys } from '../requests/reader-keys';
import { type SetUp as ServiceSetUp } from '../node/local-set-up';
import { withClient } from '../requests/clients';
import { type Target } from '../target/target';
import { clockOff, noSpareRouter, type Owner, scheduleDoesNotFit } from './conditions';
import { type Finding, ok, report, toOwnFinding, toReportedFindings } from './finding';
import { checkTls } from './tls';

export const COORDINATOR_TITLE = 'Secagg coordinator';
const once = { attempts: 1 };

/** The settings of the service that is being checked. Only a node has a cluster. */
type SetUp = Pick<ServiceSetUp, 'id' | 'cluster' | 'coordinatorCaFile'> & { readonly owner: Owner };

interface Keys {
  readonly identity: Identity | undefined;
  readonly authorityKey: Uint8Array | undefined;
}

/** The service's settings, and the fleet's verified documents. */
interface Context extends SetUp {
  readonly view: FleetView;
  readonly target: Target;
}

const reportInFleet = (condition: Condition, { owner, view, target }: Context): Finding =>
  report(condition, owner, ...listFleetRoles(target, view.fleet));

function reportDocuments(problem: Parameters<typeof toFleetCondition>[0], context: Context): Finding {
  const { id = 'coordinator', owner } = context;
  const party = { id, owner, clusterSetting: settingName('cluster') };
  return reportInFleet(toFleetCondition(problem, party), context);
}

/** Queries the coordinator and checks this party against its responses. */
export async function checkCoordinator(
  target: Target,
  url: string,
  setUp: SetUp,
  { identity, authorityKey }: Keys,
): Promise<Finding[]> {
  const { coordinatorCaFile: file } = setUp;
  const ca = file === undefined ? readCoordinatorTrust() : readCertificates(settingName('coordinatorCaFile'), file);
  let datedMs: number | undefined;
  const keys =
    identity && authorityKey
      ? { authorityKey, party: identity.id, secretKeys: [identity.secretKey, identity.nextKey] }
      : findReaderKeys({ directory: target.fleet }).keys;
  const certificates = new ReceivedCertificates();
  const client = new CoordinatorClient({
    url,
    ca,
    onCertificates: certificates.record,
    onDate: (ms) => (datedMs = ms),
    signRead: keys && ((target, atMs) => signRead(keys, target, atMs)),
  });
  const findings = await withClient(client, async () => {
    const askedMs = Date.now();
    const { title, version } = await client.service(once);
    const clock = { datedMs, askedMs, answeredMs: Date.now() };
    if (title !== COORDINATOR_TITLE) {
      const detail = `expected a coordinator at this URL, found a ${title}`;
      return [report(CONTACT_CONDITIONS.coordinator_not_secagg(detail))];
    }
    const reached = ok('coordinator', `responds with API version ${version}`);
    const documents = await client.fleet();
    // A pending or expired party can read only the documents, which explain its problem.
    const overview = await client.overview().catch((error: unknown) => {
      if (identity && authorityKey && error instanceof SecaggError && isReadDenied(error)) return undefined;
      throw error;
    });
    // A node's operator gets the node's problems instead of the fleet's.
    const problems =
      overview && setUp.cluster === undefined
        ? toReportedFindings(listFleetProblems(target, overview, setUp.owner))
        : [];
    if (!authorityKey) return [reached, ...problems];
    const context = { ...setUp, target, view: verifyFleet(authorityKey, documents) };
    return [
      reached,
      ...checkClock(clock, context),
      ...checkDocuments(context),
      ...(identity ? checkMembership(identity, context) : []),
      ...(overview && hasEnoughRouters(overview) ? await checkSchedule(client, context) : []),
      ...(overview ? checkFleet(overview, context) : []),
      ...problems,
    ];
  }).catch((error: unknown) => {
    if (!(error instanceof SecaggError)) throw error;
    return [report(contactProblem(error), setUp.owner)];
  });
  return [...findings, ...checkTls(certificates.list(), setUp.owner)];
}

/** The resolution of the Date header. */
const DATE_RESOLUTION_MS = 1000;

/** @param clock the Date header of the coordinator's response, and the local times of the request and the response */
function checkClock(clock: { datedMs?: number; askedMs: number; answeredMs: number }, context: Context): Finding[] {
  const { policy } = context.view;
  const { datedMs, askedMs, answeredMs } = clock;
  if (datedMs === undefined) return [];
  const offsetMs = datedMs + DATE_RESOLUTION_MS / 2 - (askedMs + answeredMs) / 2;
  const errorMs = (DATE_RESOLUTION_MS + answeredMs - askedMs) / 2;
  const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`;
  const ahead = offsetMs < 0 ? 'ahead of' : 'behind';
  const detail = `this clock is ${seconds(Math.abs(offsetMs))} ${ahead} the coordinator's, give or take ${seconds(errorMs)}; the policy tolerates ${seconds(policy.clock_tolerance_ms)}`;
  return Math.abs(offsetMs) - errorMs > policy.clock_tolerance_ms
    ? [reportInFleet(clockOff({ owner: context.owner, detail }), context)]
    : [ok('clock', detail)];
}

function checkDocuments(context: Context): Finding[] {
  const { view } = context;
  // Check only for expiry. The services check the freshness statement, because they store the latest one.
  const ended = documentProblems(view, freshnessOf({ view }, Date.now()), Date.now()).filter(
    ({ reason }) => reason === 'documents_expired',
  );
  if (ended.length > 0) return ended.map((problem) => reportDocuments(problem, context));
  const until = ({ version, not_after_ms: ms }: { version: number; not_after_ms: number }) =>
    `${version} until ${new Date(ms).toISOString().slice(0, 10)}`;
  return [ok('documents', `policy ${until(view.policy)}, roster ${until(view.roster)}`)];
}

function checkMembership(identity: Identity, context: Context): Finding[] {
  const { view, cluster } = context;
  const role = cluster === undefined ? 'coordinator' : 'router';
  const problem = certificateProblem(view, identity, role, Date.now());
  const certificate = view.certificates.get(identity.id);
  const dates = certificate
    ? `from ${new Date(certificate.not_before_ms).toISOString()} until ${new Date(certificate.not_after_ms).toISOString()}`
    : '';
  if (problem)
    return [
      reportDocuments(dates ? { ...problem, detail: `${problem.detail}; it is valid ${dates}` } : problem, context),
    ];
  const certificateFinding = ok('certificate', `${identity.id} is on the roster with this key, ${dates}`);
  if (cluster === undefined) return [certificateFinding];
  const policy = view.policy.clusters.find((each) => each.cluster === cluster);
  if (!policy)
    return [certificateFinding, reportDocuments(clusterUnknown(view, cluster, settingName('cluster')), context)];
  return [
    certificateFinding,
    ok('cluster', 'is listed in the policy'),
    ...nameProblems(view, policy, Date.now()).map((problem) => reportDocuments(problem, context)),
  ];
}

/** A small roster also causes a warning about the schedule, but it needs more nodes and not another plan. */
const hasEnoughRouters = ({ clusters }: Overview): boolean => clusters.some(({ routers, needed }) => routers >= needed);

/** Reports problems that the coordinator sees as blocking rounds. Documents and plans are checked separately. */
function checkFleet(overview: Overview, context: Context): Finding[] {
  const blocking = listFleetProblems(context.target, overview, context.owner).filter(
    ({ reason, severity }) => reason === 'routers_decline' || (reason === 'members_idle' && severity === 'broken'),
  );
  const withoutSpare = overview.clusters.filter(
    ({ cluster, routers, needed }) => routers === needed && (context.cluster ?? cluster) === cluster,
  );
  return [
    ...blocking.map((problem): Finding => ({ ...toOwnFinding(problem), state: 'fault' })),
    ...withoutSpare.map(({ needed }) => reportInFleet(noSpareRouter({ needed }), context)),
  ];
}

/** Reports whether the coordinator expects the budget to cover the schedule. */
async function checkSchedule(client: CoordinatorClient, context: Context): Promise<Finding[]> {
  const { view, cluster } = context;
  const clusters = view.policy.clusters.filter((each) => cluster === undefined || each.cluster === cluster);
  const budgets = await Promise.all(clusters.map((each) => client.budget(each.cluster)));
  return budgets.flatMap((budget) => {
    if (!budget) return [];
    const { warnings, refusal, rho, outlook } = budget;
    if (warnings.length > 0) return warnings.map((detail) => reportInFleet(scheduleDoesNotFit({ detail }), context));
    if (refusal) {
      const detail = `no round before ${refusal.available_at ?? 'the policy changes'}`;
      return [reportInFleet({ ...scheduleDoesNotFit({ detail }), reason: refusal.code }, context)];
    }
    const left =
      budget.protects === 'event'
        ? 'it applies to each request separately'
        : `${Math.round((100 * rho.remaining) / rho.budget)}% is left`;
    const until = outlook?.runs_out ? `, projected to last until ${outlook.runs_out}` : '';
    // A node has its own ledger, and its status reports when that ledger will block a round.
    const detail =
      cluster === undefined
        ? `the budget lasts for the configured rounds; ${left}${until}`
        : `the fleet's budget covers its next round${until}; secagg budget show has this node's own ledger`;
    return [ok('schedule', detail)];
  });
}
