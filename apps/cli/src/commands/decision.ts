/**
 * The `decision` command, which verifies a round's decision proof from an untrusted source and can deliver it to a node
 * that missed it.
 */
import { command } from './command';
import { positiveCount } from '../base/parse';
import { tokenFile } from '../requests/clients';
import { runVerification } from '../verification/verdict';
import { verifyDecision } from '../verification/decision';
import { ROUND_FORMS } from '../terminal/forms/rounds';
import { authorityOption, cluster, FLEET_OR_NODE, fleetDir } from '../fleet-directory/fleet-options';
import { destinationUrl, outputFile } from '../base/parameter-roles';
import { READER } from '../target/scope';
import { proofSource } from '../verification/proof-source';

export const decisionCommand = () =>
  command(
    'decision',
    "verify a quorum's decision on a round using only the authority's key; exits with status 0 if the " +
      'proof is valid, and 1 otherwise',
    ROUND_FORMS.decision,
    READER,
  )
    .argument(
      '[file or url]',
      'proof file, or URL of a coordinator or router-node (default: standard input)',
      proofSource,
    )
    .option(...authorityOption)
    .option('--cluster <name>', "cluster name (default: the one in the URL, or the fleet's only cluster)", cluster)
    .option('--round <n>', 'round number; required if the URL does not include it', positiveCount)
    .option('--out <file>', 'save the verified proof to this file', outputFile)
    .option('--send <url>', 'send the verified proof to this router-node', destinationUrl)
    .addOption(tokenFile())
    .addOption(fleetDir(FLEET_OR_NODE))
    .action((where, options, output, target) =>
      runVerification(['verified', 'NOT VERIFIED'], () =>
        verifyDecision(target, where, options, (text) => output.err(text)),
      ),
    );
