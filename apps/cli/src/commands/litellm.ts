/** `secagg litellm init` installs the hook that connects a LiteLLM proxy to its node. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { command, group } from '../command';
import { replaceFile } from '../files';
import { HOOK_PATH } from '../litellm-hook';
import { CommandResult, CommandError } from '../output';

const CONFIG = `litellm_settings:
  callbacks: ["secagg_router.secagg_router"]
router_settings:
  model_group_alias: { best: gpt-4o-mini } # your default model`;

const initCommand = () =>
  command('init', 'write the hook secagg_router.py and print the settings that enable it')
    .argument('[directory]', "the directory that contains the proxy's config.yaml (default: the current directory)")
    .option('--force', 'replace an existing secagg_router.py that has different contents')
    .action((directory, { force }) => {
      const { path, written } = installHook(directory ?? '.', force === true);
      const text = [
        written ? `Wrote ${path}.` : `${path} is already up to date.`,
        "Merge these settings into the proxy's config.yaml:",
        '',
        CONFIG,
        '',
        'Set ROUTER_NODE_URL if the node is not at http://127.0.0.1:8500, and ROUTER_NODE_TOKEN if it has a token.',
        'To move traffic, the node needs scores: set ROUTER_NODE_JUDGE to a model that grades some of the answers.',
        'Then start a node with `npx secagg start`, unless you have one. Restart the proxy and request the model "best".',
      ];
      return new CommandResult({ path, written, config: CONFIG }, text.join('\n'));
    });

function installHook(directory: string, force: boolean): { path: string; written: boolean } {
  if (!statSync(directory, { throwIfNoEntry: false })?.isDirectory())
    throw new CommandError(
      `${directory} is not a directory; specify the directory that contains the proxy's config.yaml`,
    );
  const hook = readFileSync(HOOK_PATH);
  const path = join(directory, basename(HOOK_PATH));
  if (existsSync(path)) {
    if (hook.equals(readFileSync(path))) return { path, written: false };
    if (!force)
      throw new CommandError(`${path} differs from the hook in this version of Secagg; use --force to replace it`);
  }
  replaceFile(path, hook);
  return { path, written: true };
}

export const litellmCommand = () => group('litellm', 'connect a LiteLLM proxy to its node', initCommand());
