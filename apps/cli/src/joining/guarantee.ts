/** Stores the privacy guarantee that a node's owner accepted, because a terminal shows only its summary. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ClusterPolicy } from '@secagg/schema';
import { readStatedMinimum } from '@secagg/schema/internal';
import { describePeriods } from '../authority/policy/signed-terms/describe';
import { describeReaders } from '../authority/policy/signed-terms/readers';
import { replaceFile } from '../files';
import { type NodeSettings } from '../node/node-directory';
import { type JoinPlan } from './join-plan';
import { describeGuarantee, summariseGuarantee } from './privacy-consent';
import { describeSignalTerms } from './signal-declarations';

/** The guarantee and its conditions, as fields of the command's output. */
export interface Guarantee {
  readonly privacy?: readonly string[];
  /** Replaces `privacy` on a terminal. */
  readonly privacySummary?: readonly string[];
  readonly periods?: string;
  readonly readers?: string;
  readonly signals?: readonly string[];
}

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

/** Saves and returns the guarantee. A cluster that the policy does not list has only conditions, which are not saved. */
export function recordGuarantee({ directory, view, policy }: JoinPlan, settings: NodeSettings): Guarantee {
  const conditions = {
    periods: policy && describePeriods(policy),
    readers: describeReaders(view.policy),
    signals: describeSignalTerms(settings),
  };
  if (!policy) return conditions;
  const privacy = describeGuarantee(view, policy, settings);
  saveGuarantee(directory, view.policy.version, privacy, conditions);
  return { privacy, privacySummary: summariseGuarantee(view, policy, settings), ...conditions };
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
