/** The suites with which routers mask their totals, and with which they seal the masks' secrets. */
import { getModes } from '@secagg/schema/internal/modes';
import * as z from 'zod';
import { type PolicyTerms } from '../../core/fleet/authority';
import { explainConflict } from '../conflicts';
import { relyOn, type Term } from '../term';

export const sealing: Term<'x25519' | 'xwing'> = {
  scope: 'fleet',
  option: {
    flags: '--sealing <suite>',
    group: 'Committee',
    help: 'x25519, or xwing for post-quantum security',
    parse: ({ oneOf }) => oneOf('x25519', 'xwing'),
  },
  default: { text: 'x25519', choose: () => 'x25519' },
  write: ({ policy }, value) => (policy.sealing_suites = [`hpke-${value}-sha256-aes256gcm`]),
  requires: null,
  since: null,
  protection: null,
  wording: {},
  weaker: [
    relyOn({
      key: 'allows_x25519',
      schema: z.boolean(),
      read: ({ policy }) => policy.sealing_suites.includes('hpke-x25519-sha256-aes256gcm'),
      describeWeaker: (earlier, active) => active && !earlier && 'contributions no longer need post-quantum encryption',
    }),
  ],
};

/** A lattice suite would undermine the post-quantum guarantee of xwing, so choosing xwing removes those suites. */
export const suites: Term<PolicyTerms['suites']> = {
  scope: 'fleet',
  option: {
    flags: '--suites <names>',
    group: 'Committee',
    help: 'allowed cipher suites, from pad, rlwe-2048 and rlwe-4096; every party must support them',
    parse: ({ choiceList }) => choiceList('pad', 'rlwe-2048', 'rlwe-4096'),
  },
  default: {
    text: 'pad,rlwe-4096; with xwing: pad',
    choose: ({ options }) => (options.sealing === 'xwing' ? ['pad'] : ['pad', 'rlwe-4096']),
  },
  retain: (_before, { options }) => (options.sealing === 'xwing' ? ['pad'] : undefined),
  write: ({ policy }, value) => (policy.suites = value),
  // A signed policy with this conflict must remain renewable, so only a new choice is checked.
  requires: ({ policy, options }) => options.suites && explainConflict(getModes(policy)),
  since: null,
  protection: null,
  wording: {},
  weaker: [],
};
