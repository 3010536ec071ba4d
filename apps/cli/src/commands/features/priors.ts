/**
 * The `priors` commands, which export a node's priors as a verifiable pack or in another gateway's format
 * (docs/features/priors.md, "Packs").
 */
import { command, group } from '../command';
import { oneOf } from '../../base/parse';
import { tokenFile } from '../../requests/clients';
import { runVerification } from '../../verification/verdict';
import { FORMATS, exportPriors } from '../../features/priors/pack-export';
import { verifyPack } from '../../features/priors/pack-verification';
import { FEATURE_FORMS } from './forms';
import { authorityOption, FLEET_OR_NODE, fleetDir } from '../../fleet-directory/fleet-options';
import { inputFile, outputFile, selectingFile, targetUrl } from '../../base/parameter-roles';
import { READER } from '../../target/scope';

export const priorsCommand = () =>
  group(
    'priors',
    "export and verify a router-node's estimates of model performance",
    exportCommand(),
    verifyOptions().action((file, options, output, target) =>
      runVerification([options.roundsOnly ? 'rounds_verified' : 'verified', 'NOT VERIFIED'], () =>
        verifyPack(target, file, options, (text) => output.err(text)),
      ),
    ),
  );

const exportCommand = () =>
  command(
    'export',
    "export priors as a pack or in another gateway's format; uses only published rounds by default",
    FEATURE_FORMS['priors export'],
    { installed: ['node'], sources: ['fleet', 'service'] },
  )
    .argument(
      '[url or file]',
      'URL of a router-node (default: the local node), or a previously exported pack',
      selectingFile,
    )
    .option('--format <format>', `output format: ${FORMATS.join(', ')}`, oneOf(...FORMATS), 'json')
    .option(
      '--map <file>',
      `JSON file that maps the fleet's tasks to the gateway's categories, such as { "code": "code_generation" }`,
      inputFile,
    )
    .option(
      '--include-own',
      "PRIVATE: include this gateway's own requests, which have no noise; never share the output",
    )
    .option('--out <file>', 'output file; with --include-own, only its owner can read it', outputFile)
    .addOption(tokenFile())
    .action(exportPriors);

/**
 * Verifies a pack of priors using only the authority's key. The decisions in the pack, signed by the coordinator and
 * the committee, prove which rounds took place and how many routers contributed. Posteriors are not signed, so they are
 * recomputed from the rounds' transcripts.
 */
const verifyOptions = () =>
  command(
    'verify',
    "verify a pack's round decisions and recompute its priors from the transcripts; exits with status 0 " +
      'if it is valid, and 1 otherwise',
    FEATURE_FORMS['priors verify'],
    READER,
  )
    .argument('<file>', 'a pack, as written by `priors export --format json`', inputFile)
    .option(...authorityOption)
    .addOption(tokenFile())
    .option('--coordinator <url>', 'fetch the transcripts from this coordinator', targetUrl)
    .option(
      '--transcripts <directory>',
      'read the transcripts from this directory, which has one subdirectory per round',
      inputFile,
    )
    .option('--rounds-only', 'verify only the round decisions, leaving the priors unchecked')
    .option('--any-options', "accept non-default options chosen by the pack's author")
    .addOption(fleetDir(FLEET_OR_NODE));
