/** The `compare` command, which looks for a cheaper model on a file of prompts. */
import { DEFAULT_RULES, GOALS, MAX_TOLERANCE, type Rules } from '@secagg/comparison/evaluation';
import { KEY_VARIABLE } from '@secagg/gateway-client';
import { checkOutputFile } from '../../base/files';
import { command } from '../command';
import { parseColumns, dollars, parseGatewayUrl, shareUpTo } from '../../features/compare/options';
import { nameList, oneOf, parseText } from '../../base/parse';
import { compareModels, locateReport } from '../../features/compare/job';
import { FEATURE_FORMS } from './forms';
import { inputFile, withRole } from '../../base/parameter-roles';

/** The command works in this directory, because a copy would lose its record of paid calls in a crash. */
const reportDirectory = withRole(
  'place',
  (text: string) => (text === '-' ? checkOutputFile(text) : parseText(text)),
  ({ operands: [file] }) => file && locateReport(file),
);

export const compareCommand = () =>
  command(
    'compare',
    `find a cheaper model on a file of prompts; reads the gateway's key from ${KEY_VARIABLE}`,
    FEATURE_FORMS.compare,
  )
    .argument(
      '<file>',
      "LiteLLM's payloads, OpenAI's batch or fine-tuning JSON lines, or CSV with a prompt column",
      inputFile,
    )
    .requiredOption('--gateway <url>', 'URL of an OpenAI-compatible gateway', parseGatewayUrl)
    .requiredOption('--default <model>', 'the model that you use today')
    .requiredOption('--candidates <models>', 'the models to test, separated by commas', nameList)
    .requiredOption('--judge <model>', 'the model that compares two answers')
    .requiredOption('--max-usd <dollars>', 'spending limit, including earlier runs that this one resumes', dollars)
    .option('--prices <file>', 'JSON file with the prices that the gateway does not report', inputFile)
    .option('--goal <goal>', 'cost or quality', oneOf(...GOALS), DEFAULT_RULES.goal as Rules['goal'])
    .option('--tolerance <share>', 'acceptable excess of losses over wins, such as 5%', shareUpTo(MAX_TOLERANCE), 0)
    .option(
      '--max-contradictions <share>',
      'how often the judge may contradict itself; 1 disables the check',
      shareUpTo(1),
      DEFAULT_RULES.maxContradictions as number,
    )
    .option(
      '--column <names>',
      'the columns or fields that form the prompt, in order and separated by commas',
      parseColumns,
    )
    .option(
      '--out <directory>',
      'directory for the report and the stored answers (default: <file>.comparison)',
      reportDirectory,
    )
    .action(compareModels);
