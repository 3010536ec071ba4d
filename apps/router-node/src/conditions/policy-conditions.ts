/** The conditions of a policy that reveals more than the node's owner has accepted. */
import { defineCondition } from '@secagg/conditions';
import { type WeakerTerm } from '@secagg/protocol/internal';
import { named } from '../config';

export const speedAdded = defineCondition<WeakerTerm>({
  reason: 'speed_added',
  summary: 'The policy has added [speed](measures.md#speed), so the lengths of your answers now enter the sums.',
  severity: 'note',
  detail: ({ change }) => change,
  remedies: () => [{ actor: 'authority', text: 'remove speed from --measures, if you do not want to share it' }],
});

export const minimumLowered = defineCondition<WeakerTerm>({
  reason: 'minimum_lowered',
  summary: '[The minimum per pair](fleet.md#a-minimum-per-pair) is lower than `join` or an earlier policy stated.',
  severity: 'note',
  detail: ({ change }) => change,
  remedies: ({ earlier }) => [
    { actor: 'node_owner', text: 'stop the node if you do not accept this' },
    { actor: 'authority', text: `restore --min-routers-per-pair ${String(earlier)}` },
  ],
});

export const quotasRemoved = defineCondition<WeakerTerm>({
  reason: 'quotas_removed',
  summary:
    'The policy no longer has the quotas that `join` or an earlier policy stated, so [a busy router has a higher ' +
    'epsilon](privacy.md#fleets-without-quotas).',
  severity: 'note',
  detail: ({ change }) => change,
  remedies: () => [
    { actor: 'node_owner', text: 'stop the node if you do not accept this' },
    { actor: 'authority', text: 'restore --quotas on' },
  ],
});

export const termsWeakened = defineCondition<readonly WeakerTerm[]>({
  reason: 'terms_weakened',
  summary:
    "Another [term of the guarantee](privacy.md#if-the-policy-changes), such as the committee's threshold or the " +
    'readers, is weaker than `join` or an earlier policy stated.',
  severity: 'note',
  detail: (terms) => `the fleet's policy has become weaker: ${terms.map(({ change }) => change).join('; ')}`,
  remedies: (terms) => [
    { actor: 'node_owner', text: 'stop the node if you do not accept this' },
    { actor: 'authority', text: `restore ${terms.map(({ option }) => option).join(', ')}` },
  ],
});

export const candidatesChanged = defineCondition<WeakerTerm>({
  reason: 'candidates_changed',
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
  summary:
    'The cluster has been converted, and shares more than you have accepted. The node declines every round ' +
    '[until you consent](upgrading.md#consent-of-the-owners).',
  severity: 'broken',
  supersedes: ['own_limits', 'round_skipped'],
  detail: ({ mode }) => `this node declines the rounds of its cluster, because they ${FURTHER_SHARING[mode]}`,
  remedies: () => [
    {
      actor: 'node_owner',
      text: `if you accept this, run this command or set ${named('privacyUnit')} to request, and restart the node`,
      command: ['join', 'URL', '@FILE', '--dir', 'DIRECTORY', '--unit', 'request'],
    },
  ],
});
