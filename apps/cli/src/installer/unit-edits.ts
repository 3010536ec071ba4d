/** Finds the lines that an operator has added to an installed unit, or changed in it. */

/** The lines that only earlier releases' units have. If you change or remove a shipped line, add it here. */
const FORMER_LINES: ReadonlySet<string> = new Set([
  'Environment=SECAGG_MONITOR_PORT=9400',
  'Environment=SECAGG_MONITOR_PORT=9500',
  'ExecStart=/usr/bin/node /opt/secagg/coordinator/main.js',
  'ExecStart=/usr/bin/node /opt/secagg/router-node/main.js',
  'ExecReload=/bin/kill -HUP $MAINPID',
]);

/** A drop-in adds to these lists, unless it first resets them with an empty value. */
const LISTS: ReadonlySet<string> = new Set([
  'ExecStart',
  'ExecReload',
  'OnCalendar',
  'RestartPreventExitStatus',
  'RestrictAddressFamilies',
  'SystemCallFilter',
]);

interface Directive {
  readonly section: string;
  readonly name: string;
  readonly line: string;
}

/** Follows systemd.syntax(7), in which a backslash continues a line, even across comments. */
function parseUnit(text: string): Directive[] {
  const lines = text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => !/^[#;]/.test(line));
  const directives: Directive[] = [];
  let section = '';
  for (const line of lines.join('\n').replaceAll('\\\n', ' ').split('\n'))
    if (line.startsWith('[')) section = line;
    else if (section !== '' && line.includes('=')) directives.push({ section, name: line.split('=')[0].trim(), line });
  return directives;
}

/** Returns a drop-in that applies the edits to the shipped unit, or an empty string. It cannot repeat a deletion. */
export function extractEdits(installed: string, shipped: string): string {
  const known = new Set([...FORMER_LINES, ...parseUnit(shipped).map(({ line }) => line)]);
  const directives = parseUnit(installed);
  const editedLists = new Set(
    directives.filter(({ name, line }) => LISTS.has(name) && !known.has(line)).map(({ name }) => name),
  );
  const edits = directives.filter(({ name, line }) => editedLists.has(name) || !known.has(line));
  const toReset = new Set(editedLists);
  let dropIn = '';
  for (const [index, { section, name, line }] of edits.entries()) {
    if (section !== edits[index - 1]?.section) dropIn += `${section}\n`;
    if (toReset.delete(name)) dropIn += `${name}=\n`;
    dropIn += `${line}\n`;
  }
  return dropIn;
}
