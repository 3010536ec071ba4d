/** The `check-source` command, which shows how a node would count the owner's own spans or signals. */
import { type Command as Commander } from 'commander';
import { parseRouters } from '../authority/init/node-defaults';
import { command } from './command';
import { UsageError } from '../base/output';
import { collect, oneOf, parseText, positive, positiveCount, rejectValue } from '../base/parse';
import { checkSource } from '../source-check/check-source';
import { checkSignals } from '../source-check/signals/check-signals';
import { DIAGNOSIS_FORMS } from '../terminal/forms/diagnosis';
import { withRole } from '../base/parameter-roles';
import { FLEET_RUNNER, NO_TARGET } from '../target/scope';
import { fleetDir } from '../fleet-directory/fleet-options';
import { checkFilePath, checkOutputFile } from '../base/files';

const DEFAULT_TIMEOUT_S = 60;
const MAX_TIMEOUT_S = 3600;
const DEFAULT_ROUTERS = 6;

const DETAILS = `
For spans, the check runs the command once per case against a mock provider, and
needs no node. It sets OPENAI_BASE_URL, ANTHROPIC_BASE_URL and the OTLP
variables, replaces those providers' keys, and removes other keys and exporters
from the environment.
To test timeouts, set your client's timeout to CHECK_SOURCE_TIMEOUT_S seconds.
To test cancellations, cancel the call on SIGINT, as Python does by default.

The check is not a sandbox. The command can still read your files and reach the
network, so use a throwaway script that loads no keys or URLs of its own.

To write the script, copy ask.py or ask.mjs from node_modules/secagg/examples.

With --signals, the check uses no network. It prints what the node would count,
the result to expect, and the commands for a local trial and for production.
The report contains private values, so do not share it.`;

const parseTimeout = (text: string): number =>
  positiveCount(text) <= MAX_TIMEOUT_S ? Number(text) : rejectValue(`at most ${MAX_TIMEOUT_S}`);

/** Replaces the default parser, which rejects the quotes and white space that a script or prompt can contain. */
const appendVerbatim = (word: string, previous: string[] = []): string[] => [...previous, word];

/** The command appends to this file, so a stream such as /dev/stdout works too. */
const parseRecordFile = (text: string): string => (text === '-' ? checkOutputFile : checkFilePath)(parseText(text));

export function checkSourceCommand(): Commander {
  const check = command(
    'check-source',
    "check how a node counts the spans of your libraries, or your router's signals. Exits with status 1 unless they count as defined",
    DIAGNOSIS_FORMS['check-source'],
    (words) => (words.has('signals') ? FLEET_RUNNER : NO_TARGET),
  )
    .argument(
      '[command...]',
      'command that makes one instrumented model call, after --',
      withRole('value', appendVerbatim),
    )
    .option(
      '--record <file>',
      'save the spans for a bug report; they can contain prompts',
      withRole('output', parseRecordFile),
    )
    .option('--timeout-s <n>', 'time limit of each run, in seconds', parseTimeout, DEFAULT_TIMEOUT_S)
    .option(
      '--signals <files...>',
      "instead of running a command, check a sample of one router's signals, as JSON lines or an array; - reads standard input",
      withRole(
        'input',
        collect((text) => [parseText(text)]),
      ),
    )
    .option(
      '--routers <n>',
      `with --signals, the number of similar routers (default: ${DEFAULT_ROUTERS})`,
      parseRouters,
    )
    .option(
      '--owners <one|several>',
      'with --signals, how many organisations own the routers (default: several)',
      oneOf('one', 'several'),
    )
    .option('--max-latency-s <s>', 'with --signals, the longest latency of a request (default: 60)', positive)
    .option(
      '--max-usd-per-million-tokens <usd>',
      'with --signals, the highest cost of a request (default: 100)',
      positive,
    )
    .option('--every-s <n>', 'with --signals, seconds between rounds (default: a day)', positiveCount)
    .addOption(fleetDir('with --signals, the fleet directory that the proposed commands must not overwrite'))
    .addHelpText('after', DETAILS)
    .action((words = [], { signals, record, timeoutS, json, ...choices }, output, { fleet }) => {
      if ((signals === undefined) === (words.length === 0))
        throw new UsageError('pass either a command after --, to check its spans, or --signals FILE');
      if (signals !== undefined) {
        // With --json, standard error contains only JSON.
        const showProgress = (text: string): void => (json ? undefined : output.err(text));
        return checkSignals(signals, { owners: 'several', routers: DEFAULT_ROUTERS, ...choices }, fleet, showProgress);
      }
      if (Object.keys(choices).length > 0)
        throw new UsageError('--routers, --owners, --every-s and the bounds require --signals');
      return checkSource(words, { record, timeoutS }, output);
    });
  check.options.find((option) => option.name() === 'signals')?.conflicts(['record', 'timeoutS']);
  return check;
}
