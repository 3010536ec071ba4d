/** Formats the outcome of an attack without and with verified inputs. */
import { type FederatedRewardSignal } from '@secagg/schema';
import { layOut } from '../report/table';
import { type Target } from './targets';

/** The outcome of one attacked round. */
export interface AttackOutcome {
  readonly signal: FederatedRewardSignal;
  readonly attackers: readonly string[];
  /** The attackers whose contributions are part of the result. */
  readonly included: readonly string[];
  /** The parties that verified evidence accuses. */
  readonly named: readonly string[];
  /** The attackers that the next round rejected although their contributions were valid. */
  readonly quarantined: readonly string[];
  /** Empty if everything was verified. */
  readonly problems: readonly string[];
}

const formatRate = (rate: number | undefined): string =>
  rate === undefined ? 'withheld' : `${(100 * rate).toFixed(1)}%`;

export function formatAttack(
  targets: readonly Target[],
  ...outcomes: [unprotected: AttackOutcome, verified: AttackOutcome]
): string[] {
  const { length } = outcomes[0].attackers;
  const compare = (title: string, format: (outcome: AttackOutcome) => string): string[] => [
    title,
    '',
    ...outcomes.map(format),
  ];
  const count = (routers: readonly string[]): string => `${routers.length} of ${length}`;
  return [
    `${length === 1 ? 'One malicious router tries' : `${length} malicious routers try`} to erase half of the ` +
      "successes of each task's best model.",
    '',
    ...layOut([
      ['success rate of model:task', 'true', 'without proofs', 'with proofs'],
      ...targets.map(({ key, requests, successes }) => [
        key,
        formatRate(successes / requests),
        ...outcomes.map(({ signal }) => formatRate(signal.reward_signals[key]?.success_rate)),
      ]),
      ['', '', '', ''],
      compare('attackers included in the result', ({ included }) => count(included)),
      compare('attackers named by evidence', ({ named }) => count(named)),
      compare('attackers in quarantine', ({ quarantined }) => count(quarantined)),
      compare('audit of the transcript', ({ problems }) => (problems.length === 0 ? 'verified' : 'FAILED')),
    ]).map((line) => line.trimEnd()),
    '',
    'Both results include differential privacy noise. An audit shows that the sum of the contributions is correct, so',
    'it cannot detect this attack. A proof shows that a contribution is a bounded number of possible requests.',
    'Proofs do not show that the requests are real: a router can still invent failed requests up to the limit of',
    'each model–task pair. See docs/reference/malicious-routers.md.',
  ];
}
