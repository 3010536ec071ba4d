/** Creates a node's configuration from an invitation. */
import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { type CoordinatorClient } from '@secagg/client';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { locateGuarantee } from '@secagg/host/accepted-terms';
import { type GatewayLines } from '@secagg/host/gateway-lines';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { SecaggError } from '@secagg/schema';
import { type InvitationToken } from '@secagg/schema/internal/messages/fleet';
import { parseWatchKeys, type WatchList } from '@secagg/schema/internal/signal/watch-keys';
import { isOutcomeUnknown } from '../base/failure';
import { describeSharing } from '../features/sharing/describe-sharing';
import {
  listChangedSharingOptions,
  listSharingOptions,
  type OptIn,
  planOptIn,
  type SharingOptions,
} from '../features/sharing/opt-in';
import { withFileLock } from '../base/files';
import { TakenNameError } from './rejoin';
import { getInvitedId } from '../invitation-format/invitation-file';
import {
  describeCeiling,
  getConfigPath,
  isStandalone,
  type NodeSettings,
  readNodeSettings,
  STANDALONE_DIRECTORY,
  warnAboutNewToken,
  writeNodeSettings,
} from '../node/node-directory';
import { warnAboutLostToken } from '../node/node-token';
import { addWarnings, type WithWarnings } from '../base/output';
import { withCoordinator } from '../requests/clients';
import { warnAboutDataOverride } from '../node/data-override';
import { enrol, type EnrolledNode } from './enrol';
import { recordGatewayLines, updateGatewayLines } from './gateway-lines';
import { type Guarantee, recordGuarantee } from './guarantee';
import { type JoinPlan, type JoinRequest, type MemberOptions, planJoin } from './join-plan';
import { chooseDirectory } from '../target/local-service';
import { hasUsed, type JoinSource } from './join-source';
import { listWarnings } from './join-warnings';
import { recordLostLedger } from './lost-ledger';
import { chooseSettings, pickLocalSettings, saveSettings } from './member-settings';
import { describeSignalTerms } from './signal-declarations';

const RETRY_INTERVAL_MS = 2000;
const START_NODE = 'start or restart the router-node; it is already on the roster';

export type JoinOptions = MemberOptions & SharingOptions;

/** The command's output. The fields that describe the fleet are absent if the command did not contact the coordinator. */
export interface Joined extends Guarantee, Awaited<ReturnType<typeof describeSharing>>, WithWarnings {
  readonly id: string;
  readonly fleet?: string;
  readonly public_key?: string;
  readonly folder: string;
  readonly config: string;
  readonly spending_ceiling?: string;
  readonly connect_gateway?: GatewayLines;
  readonly next?: string;
}

interface JoinOutcome {
  readonly node: EnrolledNode;
  readonly watched: WatchList;
  readonly guarantee: Guarantee;
  readonly gatewayLines: GatewayLines | undefined;
  readonly warnings: string[];
}

/** Makes the checks of the options that need no coordinator. */
export const checkJoinOptions = (directory: string, options: JoinOptions): void =>
  void planOptIn(directory, options, undefined);

/** These steps only read, so a rejected option leaves no files behind. */
export async function prepareJoin(
  client: CoordinatorClient,
  request: JoinRequest & { readonly options: JoinOptions },
): Promise<{ plan: JoinPlan; watched: WatchList; optIn: OptIn | undefined }> {
  const plan = await planJoin(client, request).catch((error: unknown) => {
    // A private fleet's coordinator rejects the read itself, and advises only a replacement.
    const isTaken = error instanceof SecaggError && error.code === 'duplicate';
    throw isTaken ? new TakenNameError(getInvitedId(request.token)) : error;
  });
  const watched = await fetchWatchList(client, plan, request.options);
  return { plan, watched, optIn: planOptIn(request.directory, request.options, watched) };
}

function join(url: string, token: InvitationToken, options: JoinOptions, whenAdmitted: string): Promise<Joined> {
  const directory = chooseDirectory(getInvitedId(token), options);
  return withCoordinator(url, { node: directory, invitation: token }, async (client) => {
    const { plan, watched, optIn } = await prepareJoin(client, { url, token, directory, options });
    const tokenWarnings = [...warnAboutNewToken(directory), ...warnAboutLostToken(directory, plan.before?.tokenFile)];
    const node = await enrol(client, plan);
    const settings = chooseSettings(plan, node, optIn?.save());
    if (!plan.isMember) recordFirstTexts(plan, settings);
    saveSettings(directory, settings);
    // The warnings compare the policy with the previous guarantee, which the next step replaces.
    const warnings = [...tokenWarnings, ...listWarnings(plan, node, settings, optIn?.warnings)];
    const guarantee = recordGuarantee(plan, settings);
    const gatewayLines = recordGatewayLines(directory, plan.policy?.layout, settings);
    return describeJoin(plan, { node, watched, guarantee, gatewayLines, warnings }, whenAdmitted);
  });
}

/** Call this before saving a new member's configuration, because a node that has one starts without joining again. */
function recordFirstTexts(plan: JoinPlan, settings: NodeSettings): void {
  recordGatewayLines(plan.directory, plan.policy?.layout, settings);
  // A member that has lost only its configuration must still be warned about changed terms.
  if (!existsSync(locateGuarantee(plan.directory))) recordGuarantee(plan, settings);
}

/** @param whenAdmitted the output's `next` if the node is already on the roster */
export async function joinOnce(
  url: string,
  source: JoinSource,
  options: JoinOptions,
  whenAdmitted: string = START_NODE,
): Promise<Joined> {
  if (!source.token) return updateMember(url, source.joined, options);
  // Only one of several concurrent commands may take over a standalone node.
  const mayTakeOver = options.dir === undefined && isStandalone(readNodeSettings(STANDALONE_DIRECTORY));
  const run = () => join(url, source.token, options, whenAdmitted);
  return mayTakeOver ? withFileLock(STANDALONE_DIRECTORY, run) : run();
}

/** A new node waits for the coordinator, whereas a joined node starts without it. */
export async function joinToStart(
  url: string,
  source: JoinSource,
  options: JoinOptions,
  warn: (text: string) => void,
): Promise<Joined> {
  const { token, joined } = source;
  // With a single invitation, the command also prints the fleet's current guarantee if the coordinator responds.
  if (source.isStored && joined && token && hasUsed(joined, token) && !needsFleet(joined, options))
    return updateMember(url, joined, options);
  for (let reported: string | undefined; ; await pause(RETRY_INTERVAL_MS)) {
    try {
      return await joinOnce(url, source, options);
    } catch (error) {
      if (!(error instanceof SecaggError) || !isOutcomeUnknown(error.code)) throw error;
      if (joined) {
        warn(
          `starting with the existing membership; to use a new invitation, repeat the command later: ${error.message}`,
        );
        return updateMember(url, joined, options);
      }
      if (error.message !== reported) warn(`waiting for the coordinator: ${error.message}`);
      reported = error.message;
    }
  }
}

/** Returns true if an option has to be checked against the fleet's policy or catalogue. */
const needsFleet = (directory: string, options: JoinOptions): boolean =>
  (options.signalMeasures !== undefined &&
    !isDeepStrictEqual(options.signalMeasures, readNodeSettings(directory)?.signalMeasures)) ||
  options.unit === 'example' ||
  listSharingOptions(options).length > 0;

/** Lists the options that would change a setting, and that have to be checked against the fleet first. */
export const listOptionsForFleet = (settings: NodeSettings | undefined, options: JoinOptions): string[] => [
  ...(options.signalMeasures === undefined || isDeepStrictEqual(options.signalMeasures, settings?.signalMeasures)
    ? []
    : ['signalMeasures']),
  ...(options.unit !== 'example' || options.unit === settings?.privacyUnit ? [] : ['unit']),
  ...listChangedSharingOptions(options, settings),
];

/** Applies the options to a node that has already joined, without contacting the coordinator. */
function updateMember(url: string, directory: string, options: JoinOptions): Joined {
  const before = readNodeSettings(directory);
  const settings = { ...before, ...pickLocalSettings(url, options) };
  if (JSON.stringify(settings) !== JSON.stringify(before)) writeNodeSettings(directory, settings);
  updateGatewayLines(directory, settings);
  const config = getConfigPath(directory);
  const warning =
    '--signal-measures, --unit example, --watch and its options need the invitation and the coordinator, so their settings are unchanged';
  return {
    id: String(settings.id),
    folder: directory,
    config,
    signals: describeSignalTerms(settings),
    ...addWarnings({}, [
      ...recordLostLedger(directory, options.assumeSpentRho),
      ...warnAboutDataOverride(directory),
      ...(needsFleet(directory, options) ? [warning] : []),
    ]),
  };
}

async function fetchWatchList(client: CoordinatorClient, plan: JoinPlan, { watch }: JoinOptions): Promise<WatchList> {
  const catalogue = await client.catalogue(plan.invitation.cluster).catch((error: unknown) => {
    // Without --watch, the catalogue only supplies a hint.
    if (watch || !(error instanceof SecaggError)) throw error;
  });
  return parseWatchKeys(catalogue?.keys ?? []);
}

async function describeJoin(
  { directory, invitation, policy }: JoinPlan,
  { node, watched, guarantee, gatewayLines, warnings }: JoinOutcome,
  whenAdmitted: string,
): Promise<Joined> {
  const config = getConfigPath(directory);
  return {
    id: invitation.id,
    fleet: invitation.fleet,
    public_key: hex(node.publicKey),
    folder: directory,
    config,
    ...guarantee,
    ...(policy?.layout?.input !== 'signals' && { spending_ceiling: describeCeiling(config) }),
    ...(await describeSharing(directory, watched)),
    connect_gateway: gatewayLines,
    next: node.isAdmitted
      ? whenAdmitted
      : 'if secagg status keeps showing not_on_roster, ask the operator to run secagg routers approve',
    ...(warnings.length > 0 && { warnings }),
  };
}
