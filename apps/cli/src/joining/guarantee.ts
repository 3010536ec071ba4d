/** Stores the privacy guarantee that a node's owner accepted, because a terminal shows only its summary. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ClusterPolicy } from '@secagg/schema';
import { readStatedMinimum } from '@secagg/schema/internal';
import { replaceFile } from '../files';

export const locateGuarantee = (directory: string): string => join(directory, 'privacy.txt');

/** Call this before {@link saveGuarantee}, because the node compares its policy only with the latest record. */
export function warnAboutLowerMinimum(directory: string, { layout }: ClusterPolicy): string[] {
  const file = locateGuarantee(directory);
  const stated = existsSync(file) ? readStatedMinimum(readFileSync(file, 'utf8')) : 1;
  const routers = layout?.pairs?.minimum?.routers ?? 1;
  if (routers >= stated) return [];
  return [
    `the fleet's minimum of routers per pair is now ${routers}, but was ${stated} when you last ran secagg join; ` +
      'stop the node if you do not accept this',
  ];
}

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
