import { type RoundConfig } from '@secagg/schema';
import { createPolicyCheck } from './privacy';

/**
 * Throws `policy` unless a new round opens one sum of all contributions. An auditor does not apply this rule, because a
 * stored round can have several groups.
 */
export function checkSingleSum(config: RoundConfig): void {
  const { groups, combination } = config;
  createPolicyCheck(config)(
    'policy.groups',
    groups === 1 && combination === 'sum',
    `expected one group and the combination sum, got ${groups} and ${combination}; upgrade the coordinator`,
  );
}
