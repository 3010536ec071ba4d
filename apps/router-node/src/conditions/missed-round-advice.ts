/** Advises on a published round that lacks this node, as precisely as the node knows the cause. */
import { type Remedy } from '@secagg/conditions/condition';
import { type SecaggError } from '@secagg/schema';
import { getProxyOwner } from './network-conditions';

/** The latest published round without this node. */
export interface MissedRound {
  readonly round: number;
  /** `absent` means that the node has no record of the round's announcement. */
  readonly cause: 'rejected' | 'left_out' | 'absent' | 'unusable' | 'group_too_small' | 'receipt_not_honoured';
  /** Why the node did not join the round. */
  readonly rejection?: { readonly check: string | undefined; readonly problem: string } | undefined;
  /** The unsigned response with which the delivery of the contribution last failed. */
  readonly deliveryError?: Pick<SecaggError, 'code' | 'details'> | undefined;
}

const toOwner = (text: string): Remedy => ({ actor: 'node_owner', text });
const toOperator = (text: string): Remedy => ({ actor: 'operator', text });

export function adviseOnMissedRound(missed: MissedRound | undefined): Remedy {
  const round = missed ? `round ${missed.round}` : 'the round';
  switch (missed?.cause ?? 'absent') {
    case 'rejected':
      return adviseOnRejection(round, missed?.rejection);
    case 'absent':
      return toOwner(`check in its log whether the node was stopped, disconnected or failing during ${round}`);
    case 'receipt_not_honoured':
      return toOperator(`explain why ${round} lacks a contribution that the coordinator had acknowledged`);
    case 'unusable':
      return toOperator(`check the committee's logs, because too few members could use the contribution to ${round}`);
    case 'group_too_small':
      return toOwner(`wait for the next round, because this node's group had too few contributions in ${round}`);
    case 'left_out':
      return adviseOnDelivery(round, missed?.deliveryError);
  }
}

function adviseOnRejection(round: string, rejection: MissedRound['rejection']): Remedy {
  if (rejection?.check === 'limits.accepted_terms')
    return toOwner(
      `consent to weaker terms before their first round; the node declined ${round}, because you had not consented at the time`,
    );
  return toOwner(`if the cause remains, correct it; the node did not join ${round}: ${rejection?.problem}`);
}

function adviseOnDelivery(round: string, error: MissedRound['deliveryError']): Remedy {
  if (error?.details.foreign === true) {
    const { advice, status } = error.details;
    const text = `${String(advice)}; a proxy rejected the contribution to ${round} with HTTP status ${Number(status)}`;
    return { actor: getProxyOwner(Number(status)), text };
  }
  if (error?.details.dropped === true)
    return toOperator(
      `${String(error.details.advice)}; the upload of the contribution to ${round} lost its connection`,
    );
  if (error?.code === 'round_full') return toOperator(`raise maxParticipants, because ${round} was full`);
  if (error?.code === 'duplicate')
    return toOwner(`stop any second copy of this node, because ${round} already had a contribution in its name`);
  if (error && !['unavailable', 'overloaded', 'stale_round'].includes(error.code))
    return toOwner(`look up the error code ${error.code}, with which ${round} rejected the node's contribution`);
  return toOwner(`check the node's connection, load and clock, because ${round} did not use its contribution`);
}
