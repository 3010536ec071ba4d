/**
 * Lets the adversary tests disable individual checks, to show that each check is what stops its attack. Child processes
 * read the names from a file, one per line, on every check. The test process sets them directly. Only the doubles in
 * `without-checks` directories consult this module.
 */
import { existsSync, readFileSync } from 'node:fs';

/** The checks that are disabled in this process. */
export const off = new Set<string>();

export function isSwitchedOff(check: string): boolean {
  const file = process.env.TEST_CHECKS_OFF;
  if (file === undefined) return off.has(check);
  return existsSync(file) && readFileSync(file, 'utf8').split('\n').includes(check);
}
