/** The first step of `join`, which checks the invitation and the options against the fleet. It writes nothing. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type CoordinatorClient } from '@secagg/client';
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { authorityKeysOf, type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type ClusterPolicy, type Invitation, SecaggError } from '@secagg/schema';
import { invitationMessage, type InvitationToken } from '@secagg/schema/internal/messages/fleet';
import { type SignalDeclarations } from '@secagg/schema/internal/signal/declarations';
import { readAuthorityKey } from '../fleet-directory/fleet-directory';
import { DirectoryConflict } from '../node/directory-conflict';
import {
  isNodeRunning,
  isStandalone,
  type NodeSettings,
  readLocalSetUp,
  readNodeSettings,
} from '../node/node-directory';
import { CommandError } from '../base/output';
import { declareMeasures } from './signal-declarations';
import { type NodeChanges } from '../base/configuration-types';

export interface MemberOptions extends SignalDeclarations {
  readonly dir?: string;
  readonly port?: number;
  /** Overrides the settings that joining would choose. */
  readonly settings?: NodeChanges;
  readonly assumeSpentRho?: number;
  readonly unit?: 'example' | 'request';
  readonly signalMeasures?: readonly string[];
}

export interface JoinRequest {
  readonly url: string;
  readonly token: InvitationToken;
  readonly directory: string;
  readonly options: MemberOptions;
}

export interface JoinPlan extends JoinRequest {
  readonly invitation: Invitation;
  readonly view: FleetView;
  /** Undefined if the fleet's policy does not list the invitation's cluster. */
  readonly policy: ClusterPolicy | undefined;
  /** The directory's configuration before the command. */
  readonly before: NodeSettings | undefined;
  /** Whether the directory was already configured for a fleet. */
  readonly isMember: boolean;
  readonly isStandaloneRunning: boolean;
  /** The settings for the privacy unit and the declared measures. */
  readonly declared: NodeSettings;
}

/** @throws CommandError if the coordinator or the directory belongs to another fleet, or the policy forbids an option */
export async function planJoin(client: CoordinatorClient, request: JoinRequest): Promise<JoinPlan> {
  const { url, token, directory, options } = request;
  const invitation = invitationMessage.decode(token.invitation.body);
  const view = await fetchVerifiedFleet(client, url, token.authority);
  checkSameFleet(directory, view);
  const policy = view.policy.clusters.find(({ cluster }) => cluster === invitation.cluster);
  const before = readNodeSettings(directory);
  const isMember = before !== undefined && !isStandalone(before);
  const unit = isMember && !options.unit ? {} : chooseUnit(policy, options.unit);
  const declared = { ...unit, ...declareMeasures(policy, options, before) };
  const isStandaloneRunning = isStandalone(before) && isNodeRunning(readLocalSetUp(directory)) === true;
  return { ...request, invitation, view, policy, before, isMember, isStandaloneRunning, declared };
}

/** Fetches the coordinator's fleet documents and verifies them against a known authority key. */
async function fetchVerifiedFleet(client: CoordinatorClient, url: string, known: Uint8Array): Promise<FleetView> {
  const documents = await client.fleet();
  try {
    return verifyFleet(known, documents);
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    const { shown } = parseServiceUrl(url);
    throw new CommandError(`the coordinator at ${shown} does not belong to the invitation's fleet: ${error.message}`);
  }
}

/** Accepts a new directory, and one that was set up under the fleet's current or a former authority key. */
function checkSameFleet(directory: string, view: FleetView): void {
  const file = join(directory, 'authority.pub');
  if (!existsSync(file)) return;
  const known = readAuthorityKey(file);
  if (authorityKeysOf(view).some((key) => sameBytes(key, known))) return;
  throw new DirectoryConflict(
    (remedy) =>
      `${directory} belongs to another fleet, or to an earlier one with the same name; ${remedy}, ` +
      'or stop that node and move its directory away',
  );
}

/** Returns the node's setting for the privacy unit. The unit `example` needs the operator's consent. */
function chooseUnit(policy: ClusterPolicy | undefined, accepted: MemberOptions['unit']): { privacyUnit?: string } {
  const units = policy?.privacy_units ?? ['request'];
  if (accepted && !units.includes(accepted))
    throw new CommandError(`the fleet's policy does not allow the privacy unit ${accepted}; omit --unit`);
  if (accepted) return { privacyUnit: accepted };
  if (units.includes('request')) return {};
  if (units.includes('router')) return { privacyUnit: 'router' };
  throw new CommandError(
    'this fleet protects individual training examples, not your whole data set, and only if your trainer clips ' +
      'each example, which the node cannot check; pass --unit example to accept this',
  );
}
