/** Stores the privacy guarantee that a node's owner accepted, because a terminal shows only its summary. */
import { join } from 'node:path';
import { replaceFile } from '../files';

export const locateGuarantee = (directory: string): string => join(directory, 'privacy.txt');

export function saveGuarantee(directory: string, policyVersion: number, paragraphs: readonly string[]): void {
  const title = `The privacy guarantee under version ${policyVersion} of the fleet's policy, as secagg join recorded it.`;
  replaceFile(locateGuarantee(directory), Buffer.from(`${[title, ...paragraphs].join('\n\n')}\n`));
}
