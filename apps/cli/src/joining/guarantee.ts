/** Stores the privacy guarantee that a node's owner accepted, because a terminal shows only its summary. */
import { join } from 'node:path';
import { replaceFile } from '../files';

export const locateGuarantee = (directory: string): string => join(directory, 'privacy.txt');

/** @param conditions clauses by subject, each of which becomes a paragraph */
export function saveGuarantee(
  directory: string,
  policyVersion: number,
  paragraphs: readonly string[],
  conditions: Readonly<Record<string, string | readonly string[] | undefined>>,
): void {
  const title = `The privacy guarantee under version ${policyVersion} of the fleet's policy, as secagg join recorded it.`;
  const notes = Object.entries(conditions).flatMap(([subject, clauses = []]) =>
    [clauses].flat().map((clause) => `About ${subject}: ${clause}.`),
  );
  replaceFile(locateGuarantee(directory), Buffer.from(`${[title, ...paragraphs, ...notes].join('\n\n')}\n`));
}
