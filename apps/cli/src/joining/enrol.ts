/** The step of `join` that creates the node's key and requests a certificate for it. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type CoordinatorClient } from '@secagg/client';
import { askToEnrol } from '@secagg/protocol/internal/core/fleet/enrolment';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type EnrolmentRequest } from '@secagg/schema';
import { enrolmentMessage, enrolmentRequestMessage } from '@secagg/schema/internal/messages/fleet';
import { isCertified } from '../authority/membership/approve';
import { ignoreSecretsInGit, makeDirectory, replaceFile } from '../base/files';
import { isStandalone, readStandaloneKey } from '../node/node-directory';
import { type JoinPlan } from './join-plan';
import { hasUsed } from './join-source';
import { recordLostLedger } from './lost-ledger';
import { checkNameIsFree, chooseEnrolmentKey, isSuperseded } from './rejoin';

interface Admission {
  readonly publicKey: Uint8Array;
  /** Whether the roster already has a certificate for this key. */
  readonly isAdmitted: boolean;
  /** Whether this key replaces another under the same name. */
  readonly hasPredecessor: boolean;
  readonly isNewMember: boolean;
}

export interface EnrolledNode extends Admission {
  readonly ledgerWarnings: readonly string[];
}

export async function enrol(client: CoordinatorClient, plan: JoinPlan): Promise<EnrolledNode> {
  const { directory, token, view, before } = plan;
  const { id } = plan.invitation;
  makeDirectory(directory);
  ignoreSecretsInGit(directory);
  const standaloneKey = isStandalone(before) ? readStandaloneKey(directory, id) : undefined;
  const request = askToEnrol(token, standaloneKey?.secretKey ?? (await chooseEnrolmentKey(directory, id, view)));
  const admission = checkAdmission(plan, request);
  // Write the ledger's marker file first, because the roster no longer shows the predecessor after the approval.
  const ledgerWarnings = markLedger(plan, admission);
  // An admitted router skips enrolment, so it can change its port or coordinator even after its invitation expires.
  if (!admission.isAdmitted) await client.enrol(request);
  // The coordinator verifies the invitation, so the configuration must not change until it has accepted the request.
  standaloneKey?.reseal();
  saveEnrolment(plan, request);
  return { ...admission, ledgerWarnings };
}

/** @throws SecaggError if the invited name belongs to another key */
function checkAdmission(
  { directory, token, invitation, view, isMember }: JoinPlan,
  request: EnrolmentRequest,
): Admission {
  const enrolment = enrolmentMessage.decode(request.body);
  const isAdmitted = isCertified(view, enrolment);
  if (!isAdmitted) checkNameIsFree(view, invitation);
  const hasPredecessor = !isAdmitted && (view.certificates.has(invitation.id) || token.predecessor !== undefined);
  // A member that has lost its configuration or its whole directory is not new.
  const isNewMember = !isMember && !hasPredecessor && !(isAdmitted && existsSync(join(directory, 'enrolment.cbor')));
  return { publicKey: enrolment.public_key, isAdmitted, hasPredecessor, isNewMember };
}

function markLedger(plan: JoinPlan, { hasPredecessor }: Admission): string[] {
  const { directory, token, invitation, view, isMember, options } = plan;
  if (!hasPredecessor) return recordLostLedger(directory, options.assumeSpentRho);
  return recordLostLedger(directory, options.assumeSpentRho, {
    isMember,
    isSuperseded: isMember && isSuperseded(directory, invitation.id, view),
    isRepeated: hasUsed(directory, token),
    predecessor: token.predecessor,
  });
}

function saveEnrolment({ directory, token }: JoinPlan, request: EnrolmentRequest): void {
  const authorityKeyFile = join(directory, 'authority.pub');
  if (!existsSync(authorityKeyFile)) replaceFile(authorityKeyFile, Buffer.from(`${hex(token.authority)}\n`));
  replaceFile(join(directory, 'enrolment.cbor'), enrolmentRequestMessage.encode(request));
}
