/** Reads and edits files in the syntax of systemd's `EnvironmentFile=`, which systemd.exec(5) defines. */
import { CommandError } from '../base/output';

const QUOTED = String.raw`'[^']*'|"(?:[^"\\]|\\[^])*"`;
/** Captures the name, the value's quoted parts, and its rest. Quotes and backslashes can continue it over lines. */
const ASSIGNMENT = new RegExp(
  String.raw`(?<![^\r\n])[ \t]*([A-Za-z_]\w*)[ \t]*=[ \t]*((?:(?:${QUOTED})[ \t]*)*)((?:[^\\\r\n]|\\[^])*)`,
  'g',
);

const unescape = (text: string, escapes: RegExp): string =>
  text.replace(escapes, (_, character: string) => (character === '\n' ? '' : character));

const unquote = (part: string): string =>
  part.startsWith("'") ? part.slice(1, -1) : unescape(part.slice(1, -1), /\\(["\\`$\n])/g);

export const parseVariables = (text: string): Record<string, string> =>
  Object.fromEntries(
    [...text.matchAll(ASSIGNMENT)].map(([, name, quoted, rest]) => [
      name,
      (quoted.match(new RegExp(QUOTED, 'g')) ?? []).map(unquote).join('') + unescape(rest.trimEnd(), /\\([^])/g),
    ]),
  );

function formatAssignment(name: string, value: string): string {
  if (/\p{Cc}/u.test(value)) throw new CommandError(`${name} must not contain a line break or a control character`);
  return `${name}=${/^[\w@%+=:,./[\]-]*$/.test(value) ? value : `"${value.replace(/["\\`$]/g, '\\$&')}"`}`;
}

/** Replaces the assignments of these variables or appends them, and retains every other line. */
export function setVariables(text: string, changes: Readonly<Record<string, string>>): string {
  const before = parseVariables(text);
  const edited = text.replace(ASSIGNMENT, (line, name: string) =>
    Object.hasOwn(changes, name) && changes[name] !== before[name] ? formatAssignment(name, changes[name]) : line,
  );
  const added = Object.entries(changes).filter(([name]) => !Object.hasOwn(before, name));
  const separator = added.length === 0 || edited === '' || edited.endsWith('\n') ? '' : '\n';
  return edited + separator + added.map(([name, value]) => `${formatAssignment(name, value)}\n`).join('');
}

/** Splits a property of `systemctl show`, whose words are separated by spaces. */
export const splitWords = (text: string): string[] =>
  (text.match(new RegExp(`${QUOTED}|\\S+`, 'g')) ?? []).map((word) => (/^["']/.test(word) ? unquote(word) : word));

/** Parses the property `Environment`. */
export const parseVariableList = (text: string): Record<string, string> =>
  Object.fromEntries(
    splitWords(text).map((word) => [word.slice(0, word.indexOf('=')), word.slice(word.indexOf('=') + 1)]),
  );
