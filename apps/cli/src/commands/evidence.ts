/** The `evidence` commands, which let anyone verify evidence of misbehaviour. */
import { command, group } from './command';
import { tokenFile } from '../requests/clients';
import { runVerification } from '../verification/verdict';
import { listEvidence, checkEvidence } from '../verification/evidence';
import { ROUND_FORMS } from '../terminal/forms/rounds';
import {
  authorityOption,
  createAuthorityOption,
  FLEET_OR_NODE,
  fleetDir,
  urlArgument,
} from '../fleet-directory/fleet-options';
import { inputFile } from '../base/parameter-roles';
import { READER } from '../target/scope';
import { proofSource } from '../verification/proof-source';

export const evidenceCommand = () =>
  group(
    'evidence',
    'verify evidence that a party violated the protocol',
    command(
      'list',
      'fetch and verify all evidence stored by a coordinator; exits with status 1 if any is invalid',
      ROUND_FORMS['evidence list'],
      READER,
    )
      .argument(...urlArgument)
      .option(...createAuthorityOption(inputFile))
      .addOption(tokenFile())
      .addOption(fleetDir(FLEET_OR_NODE))
      .action((url, { authority, ...credentials }, _output, target) =>
        listEvidence(target, url, credentials, target.readTrustedKey(authority)),
      ),
    command(
      'check',
      "verify evidence using only the authority's key; exits with status 0 if it is valid, and 1 otherwise",
      ROUND_FORMS['evidence check'],
      READER,
    )
      .argument(
        '[file or url]',
        'evidence file, or its URL on a coordinator or router-node (default: standard input)',
        proofSource,
      )
      .option(...authorityOption)
      .addOption(tokenFile())
      .addOption(fleetDir(FLEET_OR_NODE))
      .action((where, { authority, tokenFile: token }, _output, target) =>
        runVerification(['proved', 'NOT PROVED'], () => checkEvidence(target, where, authority, token)),
      ),
  );
