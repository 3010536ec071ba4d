/** The `check-source` command, which shows how a node would count the spans of the owner's own libraries. */
import { command } from '../command';
import { parseOutputFile, positiveCount, rejectValue } from '../parse';
import { checkSource } from '../source-check/check-source';

const DEFAULT_TIMEOUT_S = 60;
const MAX_TIMEOUT_S = 3600;

const DETAILS = `
The check runs the command seven times against a mock provider, and needs no node.
It sets OPENAI_BASE_URL, ANTHROPIC_BASE_URL and the OTLP variables, replaces
those providers' keys, and removes other keys and exporters from the environment.
To test timeouts, set your client's timeout to CHECK_SOURCE_TIMEOUT_S seconds.

The check is not a sandbox. The command can still read your files and reach the
network, so use a throwaway script that loads no keys or URLs of its own.

To write the script, copy ask.py or ask.mjs from node_modules/secagg/examples.`;

const parseTimeout = (text: string): number =>
  positiveCount(text) <= MAX_TIMEOUT_S ? Number(text) : rejectValue(`at most ${MAX_TIMEOUT_S}`);

/** Replaces the default parser, which rejects the quotes and white space that a script or prompt can contain. */
const appendVerbatim = (word: string, previous: string[] = []): string[] => [...previous, word];

export const checkSourceCommand = () =>
  command(
    'check-source',
    'check how a node counts the spans of your libraries. Exits with status 1 unless every tested case counts as defined',
  )
    .argument('<command...>', 'command that makes one instrumented model call, after --', appendVerbatim)
    .option('--record <file>', 'save the spans for a bug report; they can contain prompts', parseOutputFile)
    .option('--timeout-s <n>', 'time limit of each run, in seconds', parseTimeout, DEFAULT_TIMEOUT_S)
    .addHelpText('after', DETAILS)
    .action(checkSource);
