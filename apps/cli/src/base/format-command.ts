import { shellQuote } from '@secagg/host/shell-quote';
import { toFlag } from './parse';

/** Formats a command that the user can paste into a shell. Omits the options whose value is undefined. */
export function formatCommand(executable: string, words: readonly string[], options: object): string {
  const flags = Object.entries(options)
    .filter(([, value]) => value !== undefined)
    .flatMap(([name, value]: [string, unknown]) => {
      const flag = toFlag(name);
      return value === true ? [flag] : [flag, String(value)];
    });
  return [executable, ...[...words, ...flags].map(shellQuote)].join(' ');
}
