/** Stores the privacy guarantee that a node's owner accepted, because a terminal shows only its summary. */
import { createTermsRecord, locateGuarantee, locateTermsRecord, readAcceptedTerms } from '@secagg/host/accepted-terms';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import {
  describeGuarantee,
  formatGuarantee,
  summariseGuarantee,
} from '@secagg/protocol/internal/policy/describe-guarantee';
import { describePeriods } from '@secagg/protocol/internal/policy/terms/periods';
import { describeReaders } from '@secagg/protocol/internal/policy/terms/readers';
import {
  findReliedTerms,
  listWeakerTerms,
  reliedTermsSchema,
  strengthenTerms,
} from '@secagg/protocol/internal/policy/weaker-terms';
import { type ClusterPolicy } from '@secagg/schema';
import { jsonText, replaceFile } from '../base/files';
import { type NodeSettings } from '../node/node-directory';
import { type JoinPlan } from './join-plan';
import { readGuaranteeSettings } from './privacy-consent';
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
  const own = readGuaranteeSettings(settings);
  const privacy = describeGuarantee(view, policy, own);
  // A repeated command must not weaken the record, because a node that has no database yet relies on it.
  const accepted = readAcceptedTerms(directory, reliedTermsSchema).terms?.values ?? {};
  const terms = strengthenTerms(accepted, findReliedTerms(view, policy.cluster) ?? {});
  const record = createTermsRecord(terms, view.policy.version, Date.now());
  replaceFile(locateTermsRecord(directory), jsonText(record));
  replaceFile(locateGuarantee(directory), Buffer.from(formatGuarantee(view, policy, own, conditions.signals)));
  return { privacy, privacySummary: summariseGuarantee(view, policy, own), ...conditions };
}
