/** The arguments and options that select a fleet, or a part of one. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type TypedOption } from '@secagg/host/typed-command';
import { Option } from 'commander';
import { type Declaration, type Role, selectingFile, targetUrl, withRole } from '../base/parameter-roles';
import { parseText, serviceUrl } from '../base/parse';
import { parseCluster } from './fleet-lookup';

export const WITH_OR_WITHOUT_KEY = 'fleet directory, or a copy of it without authority.key';
export const FLEET_OR_NODE = "fleet directory, a copy of it, or a member's node directory";

/** Only the resolver reads this option. It is absent from an action's options, so the action uses `target.fleet`. */
export const fleetDir = (description = 'fleet directory'): TypedOption<unknown> =>
  new Option('--dir <directory>', `${description} (default: "fleet", env: SECAGG_FLEET_DIR)`).argParser(
    withRole('fleet', parseText, () => 'fleet'),
  );

/** Once the target is known, `runCli` replaces this parser with one that also accepts the fleet's names. */
export const cluster = withRole('cluster', (text: string) => parseCluster(text));

export const clusterOption = [
  '--cluster <name>',
  "cluster name or hash (default: the fleet's only cluster)",
  cluster,
] as const;

const URL_HELP = "URL of the coordinator (default: the fleet's coordinator)";

/** The argument for commands that contact a coordinator. */
export const urlArgument = ['[url]', URL_HELP, targetUrl] as const;

/** @param role `coordinator` for a command that changes the fleet */
export const createCoordinatorOption = (role: Role['kind'] | Declaration['chooseRole']) =>
  ['--coordinator <url>', URL_HELP, withRole(role, serviceUrl)] as const;
export const coordinatorOption = createCoordinatorOption('coordinator');

export const parseOperator = withRole(
  (text) => ({ kind: existsSync(join(text, 'certificate.cbor')) ? 'input' : 'value' }),
  parseText,
);

export const operatorOption = [
  '--operator <name>',
  'operator name or party directory (default: the only operator with a local key)',
  parseOperator,
] as const;

export const createAuthorityOption = (parse: typeof selectingFile) =>
  [
    '--authority <file>',
    "the fleet's authority.pub, the only trusted input (default: the file in the fleet directory)",
    parse,
  ] as const;
export const authorityOption = createAuthorityOption(selectingFile);
