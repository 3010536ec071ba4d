/** The `service` commands, which install, upgrade and remove the systemd services. */
import { type Command } from 'commander';
import { command, group } from './command';
import { install, remove } from '../installer/install';
import { ROLE_NAMES } from '../system/layout';
import { addInstallOptions, dryRunOption, groupInstallOptions } from '../installer/options';
import { parseRequest } from '../installer/request';
import { getLocalMachine } from '../system/local-machine';
import { oneOf } from '../base/parse';
import { SERVICE_FORMS } from '../terminal/forms/service';
import { withRole } from '../base/parameter-roles';
import { type Scope } from '../target/scope';

/** Commander would print a rejected value, which can be a secret. */
const asIs = (text: string): string => text;

/** The maintainer's directory is moved, so a copy cannot stand in for it. */
const sourcePath = withRole(
  (text, { operands }) =>
    operands[0] === 'maintainer' ? { kind: 'value' } : { kind: 'input', prefix: /^@?/.exec(text)?.[0] },
  asIs,
);
const INSTALLER: Scope = { sources: [], kind: 'installer' };

const installCommand = (): Command =>
  addInstallOptions(
    command(
      'install',
      'install, enable and start a service under systemd, as root; without a role, upgrade the installed services',
      SERVICE_FORMS['service install'],
      INSTALLER,
    )
      .argument('[role]', 'node, coordinator or maintainer', oneOf(...ROLE_NAMES))
      .argument(
        '[source]',
        "for a node, the coordinator's URL; for the coordinator, a copy of fleet/parties/coordinator; for the " +
          'maintainer, the fleet directory, which is moved (default: the installed files)',
        sourcePath,
      )
      .argument('[invitation]', 'for a node, its invitation file, as @FILE', sourcePath),
  ).action(async (role, source, invitation, { dryRun = false, json: _json, ...options }, output) => {
    const report = await install(getLocalMachine(), parseRequest(role, source, invitation, options), dryRun);
    return output.isReadable
      ? report
      : { ...report, node: report.node && { ...report.node, privacySummary: undefined } };
  });

const removeCommand = (): Command =>
  command(
    'remove',
    'stop a service, and remove its units and its nginx site; users, keys, data and backups remain',
    SERVICE_FORMS['service remove'],
    INSTALLER,
  )
    .argument('<role>', 'node, coordinator or maintainer', oneOf(...ROLE_NAMES))
    .option(...dryRunOption)
    .action((role, { dryRun = false }) => remove(getLocalMachine(), role, dryRun));

export const serviceCommand = (): Command =>
  group(
    'service',
    'install, upgrade and remove the systemd services',
    groupInstallOptions(installCommand()),
    removeCommand(),
  );
