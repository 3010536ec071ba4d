/** Updates the `privacy.txt` that `secagg join` saved, so that it describes the policy that the node follows. */
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { createTermsRecord, locateGuarantee, locateTermsRecord } from '@secagg/host/accepted-terms';
import { writeAtomically } from '@secagg/host/disk';
import { readLimitedFile } from '@secagg/host/limited-read';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import {
  formatGuarantee,
  type GuaranteeSettings,
  readSignalClauses,
} from '@secagg/protocol/internal/policy/describe-guarantee';
import { readJoinedTerms } from '../conditions/joined-terms';
import { type Config } from '../config';

type Settings = GuaranteeSettings & Pick<Config, 'authorityKeyFile' | 'cluster'>;

const writeText = (file: string, text: string): void => writeAtomically(file, Buffer.from(text), { mode: 0o644 });

/**
 * Does nothing if the node has no such file. It never changes the terms from which a node without a database starts.
 * @param view a view whose policy needs no consent
 */
export function updateGuarantee(settings: Settings, view: FleetView): void {
  const policy = view.policy.clusters.find(({ cluster }) => cluster === settings.cluster);
  const directory = settings.authorityKeyFile && dirname(settings.authorityKeyFile);
  if (!policy || !directory || !existsSync(locateGuarantee(directory))) return;
  const before = readLimitedFile(locateGuarantee(directory)).toString();
  // A repeated `join` may already have saved this policy or a later one.
  if (Number(/under version (\d+) of/.exec(before)?.[1]) >= view.policy.version) return;
  const { terms } = readJoinedTerms(settings);
  // Without the record, the earlier text is the only source of those terms.
  if (terms && !existsSync(locateTermsRecord(directory))) {
    const record = createTermsRecord(terms.values, terms.policyVersion ?? 0, terms.acceptedAtMs);
    writeText(locateTermsRecord(directory), `${JSON.stringify(record, null, 2)}\n`);
  }
  writeText(locateGuarantee(directory), formatGuarantee(view, policy, settings, readSignalClauses(before)));
}
