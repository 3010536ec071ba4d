/**
 * Stores the operator's choices that a policy does not show: a cluster's owners, and the protections that the operator
 * has declined. They are not in fleet.json, because a running maintainer rejects fields there that it does not know.
 */
import { existsSync } from 'node:fs';
import * as z from 'zod';
import { jsonText, readJson, replaceFile } from '../base/files';
import { type FleetDirectory } from './fleet-directory';

export const CHOICES_FILE = 'cluster-choices.json';

const choicesSchema = z.object({
  owners: z.enum(['one', 'several']).optional(),
  /** The options with which the operator has declined protections, such as `--quotas off`. */
  declined: z.array(z.string()),
  /** Set once the operator has passed `--assumed-colluders`. */
  has_chosen_colluders: z.literal(true).optional(),
});
export type ClusterChoices = z.infer<typeof choicesSchema>;

/** Maps each cluster's hash to its choices. */
const fileSchema = z.record(z.string(), choicesSchema);

function readFile(directory: FleetDirectory): z.infer<typeof fileSchema> {
  const path = directory.at(CHOICES_FILE);
  return existsSync(path) ? fileSchema.parse(readJson(path)) : {};
}

export const readChoices = (directory: FleetDirectory, hash: string): ClusterChoices =>
  readFile(directory)[hash] ?? { declined: [] };

/** Adds to the cluster's earlier choices. The caller must hold the directory's lock. */
export function addChoices(directory: FleetDirectory, hash: string, added: ClusterChoices): void {
  if (!added.owners && !added.has_chosen_colluders && added.declined.length === 0) return;
  const before = readChoices(directory, hash);
  const choices = {
    owners: added.owners ?? before.owners,
    declined: [...new Set([...before.declined, ...added.declined])],
    has_chosen_colluders: added.has_chosen_colluders ?? before.has_chosen_colluders,
  };
  replaceFile(directory.at(CHOICES_FILE), jsonText({ ...readFile(directory), [hash]: choices }));
}
