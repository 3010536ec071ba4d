/**
 * The `names` command, which shows whether a node's pending observations match the catalogue and previews the effect of
 * aliases.
 */
import { type Aliases } from '@secagg/client';
import { command } from './command';
import { readJson } from '../base/files';
import { CommandResult } from '../base/output';
import { nodeArgument, tokenFile } from '../requests/clients';
import { formatReport } from '../status/name-report';
import { NODE_FORMS } from '../terminal/forms/node';
import { inputFile } from '../base/parameter-roles';
import { NODE_READER } from '../target/scope';
import { FLEET_OR_NODE, fleetDir } from '../fleet-directory/fleet-options';

export const namesCommand = () =>
  command(
    'names',
    "show which of a router-node's waiting requests match the catalogue, and why the others do not",
    NODE_FORMS.names,
    NODE_READER,
  )
    .argument(...nodeArgument)
    .option(
      '--aliases <file>',
      'preview the effect of this aliases file (SECAGG_ALIASES_FILE) without changing anything',
      inputFile,
    )
    .addOption(tokenFile())
    .addOption(fleetDir(FLEET_OR_NODE))
    .action((url, { aliases, tokenFile: token, json }, _output, target) => {
      const rules = aliases === undefined ? undefined : (readJson(aliases) as Aliases);
      return target.withRouterNode(url, token, async (node) => {
        const report = await (rules ? node.tryAliases(rules) : node.names());
        const notes = rules || json ? [] : ((await node.status()).reports?.notes ?? []);
        return new CommandResult(report, [...formatReport(report), ...notes.map((note) => `note: ${note}`)].join('\n'));
      });
    });
