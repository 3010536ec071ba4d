/** With a check disabled, each rule below falls back to a naive rule or to none. */
import { type SetRules, type VerifiedRound } from '../../../../src/core/round/verified-round';
import { isSwitchedOff } from '../../../support/disabled-checks';

export type { SetRules };

type RoundFields<T extends keyof VerifiedRound> = Pick<VerifiedRound, T>;

/** With `set.false_reports` disabled, every member must be able to use a contribution. */
export const isUsable = ({ epoch }: RoundFields<'epoch'>, reports: number): boolean =>
  isSwitchedOff('set.usable') || reports >= (isSwitchedOff('set.false_reports') ? epoch.size : epoch.usableThreshold);

export const reachesMinimum = ({ config }: RoundFields<'config'>, size: number): boolean =>
  isSwitchedOff('set.min_participants') || size >= config.min_participants_per_group;

export const areEnoughGroups = ({ config }: RoundFields<'config'>, groups: number): boolean =>
  isSwitchedOff('set.min_groups') || groups >= Math.floor(config.groups / 2) + 1;

/** With `piece.agreed` disabled, the first answer is trusted. */
export const agreement = ({ epoch }: RoundFields<'epoch'>): number =>
  isSwitchedOff('piece.agreed') ? 1 : epoch.threshold;
