/** The `preview` command, which shows what a fleet would publish for some routers' logs. */
import { setFlagsFromString } from 'node:v8';
import { ASSUMED_ROUTERS } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type Command as Commander } from 'commander';
import { parseNodeNames, parseRouters } from '../authority/init/node-defaults';
import { addTermOptions, deltaOption, ownersOption } from '../authority/policy/policy-options';
import { CommandResult, UsageError } from '../base/output';
import { several, withRole } from '../base/parameter-roles';
import { collect, nameList, parseText, positiveCount, rejectValue } from '../base/parse';
import { throttleProgress } from '../base/progress';
import { runPreview } from '../preview/preview';
import { formatPreviewCsv } from '../preview/report-csv';
import { formatPreview, formatReading } from '../preview/report-text';
import { NO_TARGET } from '../target/scope';
import { DIAGNOSIS_FORMS } from '../terminal/forms/diagnosis';
import { columnsOption } from './columns-option';
import { command } from './command';

const UNITS_MS: Readonly<Record<string, number>> = { m: MINUTE_MS, h: HOUR_MS, d: DAY_MS };

const DETAILS = `
A log is CSV, JSON or JSON Lines with one observation in each row, LiteLLM's log
rows, or OTLP JSON, and may be compressed with gzip. To try the command, pass
node_modules/secagg/examples/sample-log.csv.gz.

The command starts no service, uses no network and writes no file. Its report
contains true values, which are not private.`;

function parseDuration(text: string): number {
  const [, amount, unit] = /^(\d{1,6}(?:\.\d+)?) ?([mhd])$/.exec(text) ?? [];
  const lengthMs = Number(amount) * UNITS_MS[unit];
  return lengthMs >= MINUTE_MS ? lengthMs : rejectValue('a time in days, hours or minutes, such as 7d, 36h or 90m');
}

export function previewCommand(): Commander {
  const preview = command(
    'preview',
    "show what a fleet would publish for your routers' logs, next to the true values, and which changes would help",
    DIAGNOSIS_FORMS.preview,
    NO_TARGET,
  )
    .argument(
      '<files...>',
      'one log for each router: a file, or a directory of files',
      withRole('input', several(parseText)),
    )
    .option(
      '--routers <n>',
      `the size of the fleet; routers without a log resemble the others (default: the number of files, and at least ${ASSUMED_ROUTERS})`,
      parseRouters,
    )
    .option('--nodes <names>', "instead of --routers, the names of the fleet's nodes", parseNodeNames)
    .option(
      '--covers <time>',
      'how long each log covers, such as 7d, if its calls have no times or span less than a period',
      parseDuration,
    )
    .option(...columnsOption)
    .option('--csv', 'print one row for each model–task pair')
    .option('--models <names>', 'models to aggregate (default: those in the logs)', collect(nameList))
    .option(
      '--tasks <names>',
      'tasks to aggregate for each model, in addition to general (default: those in the logs)',
      collect(nameList),
    )
    .option('--every-s <n>', 'seconds between rounds (default: a day)', positiveCount)
    .option(...ownersOption)
    .option(...deltaOption);
  return addTermOptions(preview, () => ({ label: 'default:', heading: 'The policy, as in fleet init:' }))
    .addHelpText('after', DETAILS)
    .action(async (paths, { csv, json, ...options }, output) => {
      if (csv && json) throw new UsageError('--csv cannot be combined with --json');
      if (options.nodes && options.routers) throw new UsageError('--routers cannot be combined with --nodes');
      // Rows are garbage almost immediately, so a larger young generation would cost about 40 MB and save no time.
      setFlagsFromString('--semi-space-growth-factor=1');
      const { report, simulated } = await runPreview(paths, options, throttleProgress(output, json));
      if (!csv) return new CommandResult(report, formatPreview(report, simulated));
      output.err(formatReading(report));
      return new CommandResult<typeof report>(undefined, formatPreviewCsv(report, simulated));
    });
}
