/** Stores the privacy guarantee that a node's owner accepted, because a terminal shows only its summary. */
import { createTermsRecord, locateGuarantee, locateTermsRecord, readAcceptedTerms } from '@secagg/host';
import {
  describePeriods,
  describeReaders,
  findReliedTerms,
  type FleetView,
  listWeakerTerms,
  reliedTermsSchema,
  strengthenTerms,
} from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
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

/** Call this before {@link recordGuarantee}, because the command reports each version of the policy only once. */
export function compareWithAcceptedTerms(directory: string, view: FleetView, { cluster }: ClusterPolicy): string[] {
  const { terms: accepted, problem } = readAcceptedTerms(directory, reliedTermsSchema);
  const warnings = problem ? [`${problem}; this command has replaced the file, so read the guarantee again`] : [];
  const { version } = view.policy;
  if (!accepted || accepted.policyVersion === version) return warnings;
  for (const { change, note } of listWeakerTerms([accepted.values], findReliedTerms(view, cluster) ?? {}))
    warnings.push(
      note
        ? `since you last ran secagg join, ${change}; stop the node if you do not accept this`
        : `the policy has become weaker since you joined: ${change}; this command does not accept that, so the node ` +
            `declines rounds unless you have run secagg privacy accept ${version} or consented to an earlier version`,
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
  // A repeated command must not weaken the record, because a node that has no database yet relies on it.
  const accepted = readAcceptedTerms(directory, reliedTermsSchema).terms?.values ?? {};
  const terms = strengthenTerms(accepted, findReliedTerms(view, policy.cluster) ?? {});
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
  // If the record is lost, `readAcceptedTerms` reads the version from this title.
  const title = `The privacy guarantee under version ${policyVersion} of the fleet's policy, as secagg join recorded it.`;
  const notes = Object.entries(conditions).flatMap(([subject, clauses = []]) =>
    [clauses].flat().map((clause) => `About ${subject}: ${clause}.`),
  );
  replaceFile(locateGuarantee(directory), Buffer.from(`${[title, ...paragraphs, ...notes].join('\n\n')}\n`));
}
