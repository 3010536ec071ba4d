/** The conditions of a policy that reveals more than the node's owner has accepted. */
import { defineCondition } from '@secagg/conditions/condition';
import { type WeakerTerm } from '@secagg/protocol/internal/policy/weaker-terms';
import { named } from '../config';

export interface UnacceptedPolicy {
  readonly version: number;
  /** Null if the node cannot read the terms that its owner accepted. */
  readonly weaker: readonly WeakerTerm[] | null;
}

export const termsWeakened = defineCondition<UnacceptedPolicy & { readonly deadline?: string | undefined }>({
  reason: 'terms_weakened',
  title: 'Your consent is needed',
  summary:
    'The policy is weaker than the terms that you have accepted, or their record is damaged. The node declines every ' +
    'round [until you consent](../guide/privacy.md#if-the-policy-changes).',
  severity: 'broken',
  supersedes: ['round_skipped'],
  detail: ({ version, weaker }) =>
    'this node declines rounds, because ' +
    (weaker
      ? `version ${version} of the policy is weaker than you accepted; ${weaker.map(({ change }) => change).join('; ')}`
      : `its record of the terms that you accepted is damaged, so version ${version} of the policy may be weaker`),
  remedies: ({ version, weaker, deadline }) => [
    {
      actor: 'node_owner',
      text: `if you accept these terms, run this command on the node's machine${deadline ? ` before the round at ${deadline}` : ''}`,
      command: ['privacy', 'accept', String(version)],
    },
    {
      actor: 'node_owner',
      text: `or accept them by setting ${named('acceptPolicyVersion')} to ${version} and restarting the node`,
    },
    ...(weaker
      ? [
          {
            actor: 'authority',
            text: `or restore ${[...new Set(weaker.map(({ option }) => option))].join(', ')}`,
          } as const,
        ]
      : []),
  ],
});

export const candidatesChanged = defineCondition<WeakerTerm>({
  reason: 'candidates_changed',
  title: "The committee's candidates changed",
  summary:
    "The committee's [candidates](../guide/privacy.md#whom-you-must-trust) differ from those that `join` or an earlier policy stated.",
  severity: 'note',
  detail: ({ change }) => change,
  remedies: () => [{ actor: 'node_owner', text: 'check that you trust the candidates not to collude' }],
});

export type EarlierMode = 'sampled' | 'router';

const FURTHER_SHARING: Readonly<Record<EarlierMode, string>> = {
  sampled: 'count all your requests, and no longer only a secret sample of the routed ones',
  router: "protect each of your requests, and not your router's whole traffic",
};

export const consentNeeded = defineCondition<{ readonly mode: EarlierMode }>({
  reason: 'consent_needed',
  title: 'Your consent is needed',
  summary:
    'The cluster has been converted, and shares more than you have accepted. The node declines every round ' +
    '[until you consent](upgrading.md#consent-of-the-owners).',
  severity: 'broken',
  supersedes: ['own_limits', 'round_skipped'],
  detail: ({ mode }) => `this node declines the rounds of its cluster, because they ${FURTHER_SHARING[mode]}`,
  remedies: () => [
    {
      actor: 'node_owner',
      text: `if you accept this, run this command, and restart the node`,
      command: ['join', 'URL', '@FILE', '--dir', 'DIRECTORY', '--unit', 'request'],
    },
    { actor: 'node_owner', text: `or set ${named('privacyUnit')} to request, and restart the node` },
  ],
});
