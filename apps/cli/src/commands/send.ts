/** The `send` command, which reports exported logs or saved signals to a node. */
import { type Command as Commander } from 'commander';
import { CommandResult } from '../base/output';
import { several, targetUrl, withRole } from '../base/parameter-roles';
import { parseText } from '../base/parse';
import { throttleProgress } from '../base/progress';
import { FLEET_OR_NODE, fleetDir } from '../fleet-directory/fleet-options';
import { tokenFile } from '../requests/clients';
import { findFailure, formatSendReport } from '../send/report';
import { sendFiles } from '../send/send';
import { type Scope } from '../target/scope';
import { NODE_FORMS } from '../terminal/forms/node';
import { columnsOption } from './columns-option';
import { command } from './command';

/** As for `status`, the fleet directory has precedence. */
const SCOPE: Scope = { installed: ['node'], sources: ['fleet', 'service'] };

const DETAILS = `
A file is a log in any format that secagg preview reads, or GAP-371 signals.
Prompts and answers stay in the file. Each call counts once, even if you repeat
the command or your exports overlap.

In a trial of fleet up --local, each file goes to one node, and a single file
goes to all of them.`;

export const sendCommand = (): Commander =>
  command('send', "report your gateway's exported log, or saved signals, to a node or a trial", NODE_FORMS.send, SCOPE)
    .argument(
      '<files...>',
      'logs or signals; - reads signals from standard input',
      withRole('input', several(parseText)),
    )
    .option(...columnsOption)
    .option('--node <url>', 'URL of the router-node (default: the trial, or else the local node)', targetUrl)
    .addOption(tokenFile())
    .addOption(fleetDir(FLEET_OR_NODE))
    .addHelpText('after', DETAILS)
    .action(async (paths, { json, ...options }, output, target) => {
      const report = await sendFiles(target, paths, options, throttleProgress(output, json));
      return new CommandResult(report, formatSendReport(report), findFailure(report));
    });
