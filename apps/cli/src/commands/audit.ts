/**
 * Verifies a finished round from its published transcript, read from a directory or a coordinator
 * (docs/design/protocol.md, "Publishing and auditing").
 */
import { command } from './command';
import { positiveCount } from '../base/parse';
import { tokenFile } from '../requests/clients';
import { runVerification } from '../verification/verdict';
import { audit } from '../verification/audit';
import { ROUND_FORMS } from '../terminal/forms/rounds';
import { cluster, FLEET_OR_NODE, fleetDir } from '../fleet-directory/fleet-options';
import { inputFile, selectingFile } from '../base/parameter-roles';
import { READER } from '../target/scope';

export const auditCommand = () =>
  command(
    'audit',
    'verify a published round; exits with status 0 if all checks pass, and 1 otherwise',
    ROUND_FORMS.audit,
    READER,
  )
    .argument(
      '[url or directory]',
      "coordinator URL, transcript URL, or directory that contains a transcript (default: the fleet's coordinator)",
      selectingFile,
    )
    .option(
      '--authority <file>',
      "the fleet's authority.pub (default: the file in the transcript directory, or for a URL, in the fleet directory)",
      inputFile,
    )
    .option('--cluster <name>', "cluster to audit, with a coordinator URL (default: the fleet's only cluster)", cluster)
    .option('--round <n>', 'round to audit, with a coordinator URL (default: the latest)', positiveCount)
    .option('--regressions', "verify all retained rounds, and recompute the coordinator's regressions from them")
    .addOption(tokenFile())
    .addOption(fleetDir(FLEET_OR_NODE))
    .action((where, options, output, target) =>
      runVerification(['verified', 'NOT VERIFIED'], () => audit(target, where, options, (text) => output.err(text))),
    );
