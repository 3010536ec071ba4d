/** The consequences of proven misbehaviour (docs/reference/malicious-routers.md). */
import { type Term } from '../term';

export const misbehaviour: Term<'record' | 'exclude'> = {
  scope: 'fleet',
  option: {
    flags: '--misbehaviour <what>',
    group: 'Inputs',
    help: 'response to proven misbehaviour: record it, or exclude the party until it has a new certificate',
    parse: ({ oneOf }) => oneOf('record', 'exclude'),
  },
  default: { text: 'record', choose: () => 'record' },
  write: ({ policy }, value) => (policy.misbehaviour = value === 'exclude' ? value : undefined),
  requires: null,
  since: null,
  protection: null,
  wording: {},
  weaker: [],
};

export const quarantineRounds: Term<number> = {
  scope: 'cluster',
  option: {
    flags: '--quarantine-rounds <n>',
    group: 'Inputs',
    help: 'reject a router that is proven to have sent an invalid input, and let it retry after this many rounds, 0 to 10000',
    parse: ({ count }) => count,
  },
  default: { text: '0, no quarantine', choose: () => 0 },
  write: ({ cluster }, rounds) => (cluster.quarantine_rounds = rounds || undefined),
  requires: null,
  since: null,
  protection: null,
  wording: {},
  weaker: [],
};
