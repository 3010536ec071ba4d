/** The proofs that each contribution is within the limits per pair (docs/reference/malicious-routers.md). */
import * as z from 'zod';
import { relyOn, type Term } from '../term';

export const verifiedInputs: Term<'on' | 'off'> = {
  scope: 'layout',
  option: {
    flags: '--verified-inputs <state>',
    group: 'Inputs',
    help: 'require routers to prove that each contribution is within the limits per pair: on or off',
    parse: ({ oneOf }) => oneOf('on', 'off'),
  },
  default: { text: 'on', choose: () => 'on' },
  retain: ({ cluster }) => (cluster.layout?.pairs?.proofs === false ? 'off' : 'on'),
  write({ cluster, layout }, value) {
    layout.pairs.proofs = value === 'on';
    // A stored policy can have proofs of limits per router, which signed pairs exclude.
    cluster.verified_inputs = undefined;
  },
  requires: null,
  since: null,
  protection: {
    name: 'proofs',
    declinedBy: '--verified-inputs off',
    isMissing: ({ cluster }) => !cluster.layout?.pairs?.proofs,
  },
  describe: ({ proofs }) =>
    proofs ? 'each router proves that its contribution is valid' : 'no proof enforces the limits',
  wording: {
    show: ({ cluster: { layout, verified_inputs: limits } }) => ({
      proofs: layout?.pairs?.proofs ? 'on' : limits ? 'of the limits per router' : 'off',
    }),
    warn: ({ cluster }) => [
      cluster.layout?.pairs?.proofs === false &&
        'without proofs, one router can falsify or void every result, and is never named',
    ],
    warnAboutChange: ({ verified_inputs: limits }, { layout }) => [
      limits &&
        layout?.pairs &&
        `the limit of ${limits.max_scored_per_router} scores per router no longer applies, so a malicious ` +
          `router can invent ${layout.pairs.max_requests} scores for each pair; --requests-per-pair sets that number`,
    ],
    consent: null,
  },
  weaker: [
    relyOn({
      key: 'has_proofs',
      schema: z.boolean(),
      read: ({ cluster }) => cluster.layout?.pairs?.proofs ?? cluster.verified_inputs !== undefined,
      describeWeaker: (earlier, active) =>
        earlier && !active && 'routers no longer prove that their contributions are valid',
    }),
  ],
};
