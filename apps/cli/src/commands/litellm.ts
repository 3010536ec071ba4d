/** `secagg litellm init` installs the hook that connects a LiteLLM proxy to its node. */
import { existsSync, statSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { formatHookVariables, getGatewayUrl } from '@secagg/host/gateway-lines';
import { readLimitedFile } from '@secagg/host/limited-read';
import { ConfigError } from '@secagg/host/settings/read-settings';
import { command, group } from './command';
import { replaceFile } from '../base/files';
import { HOOK_PATH } from '../base/deploy-files';
import { CommandResult, CommandError } from '../base/output';
import { findTokenFile, locateToken, type SetUp } from '../node/local-set-up';
import { NEW_NODE_SETTINGS, STANDALONE_DIRECTORY } from '../node/node-directory';
import { TOKEN_FILE } from '../node/node-token';
import { getExecutable } from '../base/own-command';
import { NODE_FORMS } from '../terminal/forms/node';
import { withRole } from '../base/parameter-roles';
import { type Target } from '../target/target';
import { parseText } from '../base/parse';

const REPORTING_CONFIG = `litellm_settings:
  callbacks: ["secagg_router.secagg_router"]`;
const ROUTING_CONFIG = `${REPORTING_CONFIG}
router_settings:
  model_group_alias: { best: gpt-4o-mini } # your default model`;

type Access = Pick<SetUp, 'host' | 'port' | 'allowedHosts' | 'token' | 'tokenFile'>;

/** Describes the node that `secagg start` would create in the working directory. */
const predictNode = (): Access => ({
  host: '127.0.0.1',
  port: NEW_NODE_SETTINGS.port,
  tokenFile: resolve(STANDALONE_DIRECTORY, TOKEN_FILE),
});

function listVariables(node: Access): string[] {
  const [file, place] = [findTokenFile(node), locateToken(node)];
  return [
    ...formatHookVariables(getGatewayUrl(node), file).map((line) => `  ${line}`),
    ...(file === undefined && place !== undefined ? [`Also set ROUTER_NODE_TOKEN to the token in ${place}.`] : []),
  ];
}

const listRoutingSteps = (node: Access): string[] => [
  'To move traffic, the node needs scores: set ROUTER_NODE_JUDGE to a model that grades some of the answers.',
  `Then start a node with \`${getExecutable()} start\`, unless you have one. Restart the proxy in this environment, and request the model "best":`,
  ...listVariables(node),
  '',
  'To contribute to a fleet without rerouting any calls, omit router_settings and follow the gateway.txt of your node.',
];

function listMemberSteps(node: SetUp): string[] {
  if (node.socketPath !== undefined)
    return [`The hook cannot use a socket. Remove socketPath from the node ${node.id}, and repeat this command.`];
  return [
    `Then restart the proxy in an environment that names your node, ${node.id}:`,
    ...listVariables(node),
    'The hook then reports every call, and reroutes none. To check that the calls count:',
    `  ${getExecutable()} names`,
  ];
}

/** Returns the address in `ROUTER_NODE_URL`, which a member's lines set, unless it belongs to the node that was found. */
function findNamedAddress(node: SetUp | undefined): string | undefined {
  const url = URL.parse(process.env['ROUTER_NODE_URL'] ?? '');
  if (!url?.protocol.startsWith('http')) return undefined;
  return node && url.port === String(node.port) ? undefined : url.origin;
}

const listNamedSteps = (address: string): string[] => [
  `Then restart the proxy in this environment, in which ROUTER_NODE_URL names your node at ${address}.`,
  'The hook then reports every call, and reroutes none.',
];

function listSteps(node: SetUp | undefined): { config: string; steps: string[] } {
  const address = findNamedAddress(node);
  if (address !== undefined) return { config: REPORTING_CONFIG, steps: listNamedSteps(address) };
  if (node && !node.standalone) return { config: REPORTING_CONFIG, steps: listMemberSteps(node) };
  return { config: ROUTING_CONFIG, steps: listRoutingSteps(node ?? predictNode()) };
}

/** The hook is useful even if no single node can be identified. */
function findNode(target: Target): SetUp | undefined {
  try {
    return target.findNode();
  } catch (error) {
    if (error instanceof CommandError || error instanceof ConfigError) return undefined;
    throw error;
  }
}

const hookDirectory = withRole(
  () => ({ kind: 'edit', member: basename(HOOK_PATH) }),
  parseText,
  () => '.',
);

const initCommand = () =>
  command('init', 'write the hook secagg_router.py and print the settings that enable it', NODE_FORMS['litellm init'], {
    sources: ['service'],
  })
    .argument(
      '[directory]',
      "the directory that contains the proxy's config.yaml (default: the current directory)",
      hookDirectory,
    )
    .option('--force', 'replace an existing secagg_router.py that has different contents')
    .action((directory, { force }, _output, target) => {
      const { path, written } = installHook(directory ?? '.', force === true);
      const { config, steps } = listSteps(findNode(target));
      const text = [
        written ? `Wrote ${path}.` : `${path} is already up to date.`,
        "Merge these settings into the proxy's config.yaml:",
        '',
        config,
        '',
        ...steps,
      ];
      return new CommandResult({ path, written, config }, text.join('\n'));
    });

function installHook(directory: string, force: boolean): { path: string; written: boolean } {
  if (!statSync(directory, { throwIfNoEntry: false })?.isDirectory())
    throw new CommandError(
      `${directory} is not a directory; specify the directory that contains the proxy's config.yaml`,
    );
  const hook = readLimitedFile(HOOK_PATH);
  const path = join(directory, basename(HOOK_PATH));
  if (existsSync(path)) {
    if (hook.equals(readLimitedFile(path))) return { path, written: false };
    if (!force)
      throw new CommandError(`${path} differs from the hook in this version of Secagg; use --force to replace it`);
  }
  replaceFile(path, hook);
  return { path, written: true };
}

export const litellmCommand = () => group('litellm', 'connect a LiteLLM proxy to its node', initCommand());
