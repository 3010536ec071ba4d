/** Plans `secagg service install node`. */
import { existsSync, realpathSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { type Environment } from '@secagg/host/settings/read-settings';
import { toVariableName } from '@secagg/host/settings/setting';
import { type InvitationToken } from '@secagg/schema/internal/messages/fleet';
import { parseAnyInvitation } from '../../invitation-format/short-invitation';
import { type JoinOptions } from '../../joining/join';
import { CommandError, UsageError } from '../../base/output';
import { serviceUrl, toFlag } from '../../base/parse';
import { isHiddenFromServices, JOIN_VARIABLES, ROLES, ROUTER_NODE_UNIT, SETTINGS_DIRECTORY } from '../../system/layout';
import { type Plan } from '../plan';
import { type CommonRequest, planPreparation } from '../preparation';
import { CA_FILE, hasCa } from '../private-ca';
import { locateProxyFile, planProxy } from '../proxy-variables';
import { parseVariables, setVariables } from '../../system/environment-file';
import { isEnabled, isStarted, readUnitVariables } from '../../system/systemd';
import { checkSeparation } from '../separation/separation';
import { planStart } from '../units';
import { planMembership, SHARED_INVITATIONS } from './membership';
import { checkChosenName, checkInvitation, type NodeState, readNodeState, selectInvitation } from './node-state';

const ROLE = ROLES.node;

export interface NodeRequest extends CommonRequest {
  /** Defaults to the URL that the service already uses. */
  readonly url?: string;
  readonly invitationFile?: string;
  readonly options: JoinOptions;
}

export function planNode(plan: Plan, request: NodeRequest): void {
  const { machine } = plan;
  const text = plan.read(JOIN_VARIABLES);
  const configured: Environment = {
    ...(plan.exists(CA_FILE) && { NODE_EXTRA_CA_CERTS: machine.at(CA_FILE) }),
    ...readUnitVariables(machine, ROLE.service, locateProxyFile(ROLE)),
    ...parseVariables(text ?? ''),
  };
  checkSeparation(plan);
  planPreparation(plan, ROLE, request);
  const proxy = planProxy(plan, ROLE, configured);
  // A restore never overwrites files, so a machine without a fleet must not receive a token or settings.
  if (
    !request.start &&
    (request.url ?? request.invitationFile) === undefined &&
    Object.keys(request.options).length === 0
  )
    return;
  if (isStarted(machine, ROUTER_NODE_UNIT) || isEnabled(machine, ROUTER_NODE_UNIT))
    throw new CommandError(`${ROUTER_NODE_UNIT} already runs this machine's node; to upgrade it, omit the role`);

  const state = readNodeState(machine);
  checkChosenName(state, machine.variables.SECAGG_ID);
  const previousUrl = configured.COORDINATOR_URL || (state.settings?.coordinatorUrl as string | undefined);
  const url = request.url ?? previousUrl;
  const token = findInvitation(plan, request, state, configured);
  if (url === undefined || (state.id === undefined && !token))
    throw new UsageError(
      "this machine has no node; pass the coordinator's URL and your invitation file, or --no-start",
    );
  if (token) checkInvitation(state, token, machine.variables.SECAGG_ID);
  const options = { ...findSavedOptions(plan, request, state), ...checkOptions(request.options, configured) };

  // An existing monitor port stays open, because a remote Prometheus may rely on it.
  const isNewPort =
    text === undefined || (state.id === undefined && !state.pending && !isEnabled(machine, ROLE.service));
  const hasHost = configured.SECAGG_MONITOR_HOST !== undefined || state.settings?.monitorHost !== undefined;
  const changes = {
    COORDINATOR_URL: serviceUrl(url),
    ...(isNewPort && !hasHost && { SECAGG_MONITOR_HOST: '127.0.0.1' }),
  };
  const planVariables = (): void => {
    plan.edit(JOIN_VARIABLES, setVariables(text ?? '', changes), `set ${Object.keys(changes).join(' and ')}`, 0o600);
    if (parseServiceUrl(url).authorization && text !== undefined && statSync(machine.at(JOIN_VARIABLES)).mode & 0o004)
      plan.run('chmod', '600', JOIN_VARIABLES);
  };
  const variables = { ...proxy, ...configured };
  // After an interrupted join, a new node would look like an existing one. A member moves only once `join` has succeeded.
  if (state.id === undefined) planVariables();
  const hasJoined = planMembership(plan, {
    state,
    url,
    isMoved: url !== previousUrl,
    token,
    options,
    variables,
    ca: request.ca !== undefined && !hasCa(plan, request.ca) ? request.ca : undefined,
  });
  if (state.id !== undefined) planVariables();
  Object.assign(plan.paths, { directory: ROLE.directory, variables: JOIN_VARIABLES });
  if (request.start) planStart(plan, ROLE.service, hasJoined ? 'port' : 'log');
  plan.next = hasJoined
    ? { purpose: 'check the node', command: 'secagg status' }
    : { purpose: 'watch the node join', command: 'journalctl -fu secagg-join' };
}

function findInvitation(
  plan: Plan,
  { invitationFile: file }: NodeRequest,
  { id, pending }: NodeState,
  configured: Environment,
): InvitationToken | undefined {
  const name = id ?? (plan.machine.variables.SECAGG_ID?.trim() || configured.SECAGG_ID?.trim());
  if (file !== undefined && (existsSync(file) || (id === undefined && !pending))) return selectInvitation(file, name);
  if (file !== undefined) plan.warnings.push(`${file} does not exist, so the node retains its earlier invitation`);
  if (pending) return parseAnyInvitation(pending.invitation);
  const isProvisioned = id === undefined && plan.exists(SHARED_INVITATIONS);
  return isProvisioned ? selectInvitation(plan.machine.at(SHARED_INVITATIONS), name) : undefined;
}

/**
 * Returns the options of a pending join that still apply. A complete command replaces them, so that the owner can
 * withdraw one that the fleet rejects. It retains a charge, because losing that would overspend the budget.
 */
function findSavedOptions(plan: Plan, { invitationFile, options }: NodeRequest, { pending }: NodeState): JoinOptions {
  if (!pending || invitationFile === undefined) return pending?.options ?? {};
  const { assumeSpentRho, ...others } = pending.options;
  const dropped = Object.keys(others).filter((name) => !(name in options));
  if (dropped.length > 0) plan.warnings.push(`this command withdraws the earlier ${dropped.map(toFlag).join(', ')}`);
  return assumeSpentRho === undefined ? {} : { assumeSpentRho };
}

/** Rejects an option that would not survive the service's start. Returns the options with absolute paths. */
function checkOptions(options: JoinOptions, configured: Environment): JoinOptions {
  const words = configured.JOIN_OPTIONS?.split(/[\s=]+/) ?? [];
  for (const [name, value] of Object.entries(options)) {
    const flag = toFlag(name);
    const variable = toVariableName(name);
    const hasOtherOption =
      value !== true && words.includes(flag) && words[words.lastIndexOf(flag) + 1] !== String(value);
    if (hasOtherOption || (configured[variable] && configured[variable] !== String(value)))
      throw new CommandError(
        `the service's ${hasOtherOption ? 'JOIN_OPTIONS' : variable} would override ${flag}; remove that value from ${JOIN_VARIABLES} or from your drop-in`,
      );
  }
  if (options.prices === undefined) return options;
  const prices = resolve(options.prices);
  if ([prices, realpathSync(prices)].some(isHiddenFromServices))
    throw new CommandError(
      `the service cannot see ${prices}; copy it to ${SETTINGS_DIRECTORY}, and pass that path to --prices`,
    );
  return { ...options, prices };
}
