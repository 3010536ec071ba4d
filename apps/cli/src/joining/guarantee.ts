/** Stores the privacy guarantee that a node's owner accepted, because a terminal shows only its summary. */
import { createTermsRecord, locateGuarantee, locateTermsRecord, readAcceptedTerms } from '@secagg/host';
import {
  describePeriods,
  describeReaders,
  getReliedTerms,
  listWeakerTerms,
  reliedTermsSchema,
} from '@secagg/protocol/internal';
import { type ClusterPolicy, type FleetPolicy } from '@secagg/schema';
import { jsonText, replaceFile } from '../base/files';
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

/** Call this before {@link recordGuarantee}, because the node compares its policy only with the latest record. */
export function compareWithAcceptedTerms(directory: string, policy: FleetPolicy, cluster: ClusterPolicy): string[] {
  const { terms: accepted, problem } = readAcceptedTerms(directory, reliedTermsSchema);
  const warnings = problem ? [`${problem}; this command has replaced the file, so read the guarantee again`] : [];
  for (const { change, notice } of listWeakerTerms([accepted?.values ?? {}], getReliedTerms({ policy, cluster })))
    warnings.push(
      `since you last ran secagg join, ${notice ? '' : 'the policy has become weaker: '}${change}; stop the node if you do not accept this`,
    );
  return warnings;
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
  // Write the record first. The previous terms then apply until the text is replaced too, so an interrupted command
  // repeats its warning.
  const terms = getReliedTerms({ policy: view.policy, cluster: policy });
  const record = createTermsRecord(terms, view.policy.version, Date.now());
  replaceFile(locateTermsRecord(directory), jsonText(record));
  saveGuarantee(directory, view.policy.version, privacy, conditions);
  return { privacy, privacySummary: summariseGuarantee(view, policy, settings), ...conditions };
}

/** @param conditions clauses by subject, each of which becomes a paragraph */
function saveGuarantee(
  directory: string,
  policyVersion: number,
  paragraphs: readonly string[],
  conditions: Readonly<Record<string, string | readonly string[] | undefined>>,
): void {
  // `readAcceptedTerms` matches the text to its record by the version in this title.
  const title = `The privacy guarantee under version ${policyVersion} of the fleet's policy, as secagg join recorded it.`;
  const notes = Object.entries(conditions).flatMap(([subject, clauses = []]) =>
    [clauses].flat().map((clause) => `About ${subject}: ${clause}.`),
  );
  replaceFile(locateGuarantee(directory), Buffer.from(`${[title, ...paragraphs, ...notes].join('\n\n')}\n`));
}
