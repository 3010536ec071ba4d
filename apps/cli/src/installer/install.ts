/** Builds the plan of `secagg service install` or `remove`, and applies it. */
import { mkdirSync } from 'node:fs';
import { withFileLock } from '../base/files';
import { type Joined } from '../joining/join';
import { addWarnings, type WithWarnings } from '../base/output';
import { type CoordinatorRequest, planCoordinator } from './coordinator/coordinator';
import { type RoleName, ROLES } from '../system/layout';
import { type MaintainerRequest, planMaintainer } from './maintainer/maintainer';
import { type NodeRequest, planNode } from './node/node';
import { type NextStep, Plan } from './plan';
import { type CommonRequest } from './preparation';
import { planProfileCleanup } from './private-ca';
import { planRemoval } from './removal';
import { checkLocation, checkSystem } from './requirements';
import { type Machine } from '../system/machine';
import { isStarted } from '../system/systemd';
import { reportTls } from './tls-report';
import { planUpgrade } from './upgrade';

const LOCK_DIRECTORY = '/run/secagg-installer';

export type InstallRequest =
  | ({ readonly role: 'node' } & NodeRequest)
  | ({ readonly role: 'coordinator' } & CoordinatorRequest)
  | ({ readonly role: 'maintainer' } & MaintainerRequest)
  | ({ readonly role: undefined } & CommonRequest);

export interface ServiceReport extends WithWarnings {
  readonly dry_run?: true;
  /** The files and commands, in order. */
  readonly steps: readonly string[];
  readonly paths: Readonly<Record<string, string>>;
  /** When the certificate that the nginx site serves expires. */
  readonly tls_expires?: string;
  readonly tls_renewal?: Plan['tlsRenewal'];
  /** The output of `secagg join`. */
  readonly node?: Joined;
  readonly next?: NextStep;
}

export const install = (machine: Machine, request: InstallRequest, isDryRun: boolean): Promise<ServiceReport> =>
  execute(machine, isDryRun, (plan) => {
    checkLocation(machine);
    planProfileCleanup(plan);
    if (request.role === 'node') planNode(plan, request);
    else if (request.role === 'coordinator') planCoordinator(plan, request);
    else if (request.role === 'maintainer') planMaintainer(plan, request);
    else planUpgrade(plan, request);
    if (request.role && !request.start && !isStarted(machine, ROLES[request.role].service))
      plan.next = {
        purpose:
          'rehearse the deployment (docs/guide/rehearse.md) or restore your files (docs/guide/recover.md), and then ' +
          'install the service without --no-start',
      };
    plan.finish = async () => void (plan.tlsExpires = await reportTls(plan, request, isDryRun));
  });

export const remove = (machine: Machine, role: RoleName, isDryRun: boolean): Promise<ServiceReport> =>
  execute(machine, isDryRun, (plan) => planRemoval(plan, ROLES[role]));

async function execute(machine: Machine, isDryRun: boolean, build: (plan: Plan) => void): Promise<ServiceReport> {
  checkSystem(machine, isDryRun);
  const plan = new Plan(machine);
  if (isDryRun) {
    build(plan);
    return { dry_run: true, ...(await summarise(plan)) };
  }
  const buildAndApply = (): Promise<void> => {
    build(plan);
    return plan.apply();
  };
  mkdirSync(machine.at(LOCK_DIRECTORY), { recursive: true, mode: 0o700 });
  const busyMessage = 'another secagg service command is running; try again when it has finished';
  await withFileLock(machine.at(LOCK_DIRECTORY), buildAndApply, { busyMessage });
  return { ...(await summarise(plan)), node: plan.node, next: plan.next };
}

async function summarise(plan: Plan): Promise<ServiceReport> {
  await plan.finish?.();
  const { steps, paths, tlsExpires, tlsRenewal } = plan;
  return addWarnings({ steps, paths, tls_expires: tlsExpires, tls_renewal: tlsRenewal }, plan.warnings);
}
