/** The dependencies of a committee member. See committee.ts for how they are used. */
import { type MemberState } from '@secagg/protocol/internal/core/member/state';
import { type MisbehaviourTracker } from '../fleet/misbehaviour-tracker';
import { type Node } from '../node';
import { type CommitteeStore } from '../store/committee/committee-store';

export interface Member extends Pick<
  Node,
  | 'client'
  | 'collectGarbage'
  | 'config'
  | 'contact'
  | 'context'
  | 'fleet'
  | 'log'
  | 'metrics'
  | 'now'
  | 'random'
  | 'tasks'
  | 'traces'
> {
  readonly store: CommitteeStore;
  readonly misbehaviour: MisbehaviourTracker;
}

/** @throws SecaggError `unavailable` until the fleet documents are known */
export function memberState({ store }: Pick<Member, 'store'>): MemberState {
  return store.journal.state;
}
