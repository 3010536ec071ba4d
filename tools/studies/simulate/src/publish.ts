/** Writes the outputs of a study: JSON results, plots and tables for the documentation. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { getErrorMessage } from '@secagg/host/faults';
import { outputFile, toolCommand } from '@secagg/sandbox/command-line';
import { writeJson } from '@secagg/sandbox/report';
import { machine } from '@secagg/testbed/measure';

/** The epsilons shown in the documentation. The console output includes all of them. */
export const DOCUMENTED_EPSILONS: readonly number[] = [0.5, 1, 4];

const startMarker = (name: string): string => `<!-- ${name}: made by the simulator, do not edit -->`;
const endMarker = (name: string): string => `<!-- /${name} -->`;

/**
 * Replaces the text between the named markers in a document. If there is no document yet, returns only the new
 * text and its markers.
 * @throws Error if the document has no markers
 */
export function betweenMarkers(name: string, document: string | undefined, text: string): string {
  const opening = startMarker(name);
  const closing = endMarker(name);
  const block = `${opening}\n\n${text}\n${closing}`;
  if (document === undefined) return `${block}\n`;
  const start = document.indexOf(opening);
  const end = document.indexOf(closing);
  if (start < 0 || end < start)
    throw new Error(`cannot find the table markers in the document; add ${opening} and ${closing}`);
  return document.slice(0, start) + block + document.slice(end + closing.length);
}

const documentAt = (path: string): string | undefined => (existsSync(path) ? readFileSync(path, 'utf8') : undefined);

/** Returns the command of a study that runs real rounds, with the options that {@link publish} needs. */
export const studyCommand = (name: string, description: string) =>
  toolCommand(`simulate --scenario ${name}`, description)
    .option('--scenario <name>')
    .option('--seed <s>', 'UNSAFE: derive all randomness, including keys, from this seed')
    .option('--json <file>', 'write the results as JSON', outputFile)
    .option('--markdown <file>', 'write the tables to a Markdown file (between its markers, if it exists)', outputFile)
    .option('--svg <file>', 'write the plot as SVG', outputFile);

interface Outputs {
  readonly json?: string;
  readonly markdown?: string;
  readonly svg?: string;
  readonly seed?: string;
}

/**
 * Runs a study, prints its tables and writes the requested files.
 * @returns the exit status, which is 2 for invalid input
 */
export async function publish<Report extends object>(
  name: string,
  { json, markdown, svg, seed }: Outputs,
  make: () => Report | Promise<Report>,
  formatTables: (report: Report, forDocument: boolean) => string,
  drawPlot?: (report: Report) => string,
): Promise<0 | 2> {
  try {
    // Check the markers first, so that a long run is not wasted.
    if (markdown !== undefined) betweenMarkers(name, documentAt(markdown), '');
    const started = performance.now();
    const report = await make();
    const text = formatTables(report, false);
    const about = { seeded: seed !== undefined, wall_s: (performance.now() - started) / 1000, machine: machine() };
    writeJson(json, { ...report, ...about });
    if (markdown !== undefined)
      writeFileSync(markdown, betweenMarkers(name, documentAt(markdown), formatTables(report, true)));
    if (svg !== undefined && drawPlot) writeFileSync(svg, drawPlot(report));
    console.log(text);
    return 0;
  } catch (error) {
    console.error(getErrorMessage(error));
    return 2;
  }
}

export const table = (names: readonly string[], rows: readonly (readonly string[])[]): string =>
  [names, names.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');

/** Formats one row for each item. `columns` maps each heading to a function that formats its cell. */
export function tabulate<T>(items: readonly T[], columns: Readonly<Record<string, (item: T) => string>>): string {
  const rows = items.map((item) => Object.values(columns).map((format) => format(item)));
  return table(Object.keys(columns), rows);
}
