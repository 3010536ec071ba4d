/** The committee that decrypts the sums (docs/reference/fleet.md, "Defaults for named nodes"). */
import { type PartyId } from '@secagg/schema';
import { maxCommittee } from '@secagg/schema/internal/messages/fields';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import * as z from 'zod';
import { ASSUMED_ROUTERS, recommendCommittee } from '../../core/fleet/recommended-terms';
import { type Draft } from '../draft';
import { relyOn, type Term } from '../term';
import { countNoun, relyOnLimit } from '../wording';

/** The committee of a vector fleet whose nodes are unknown. */
const UNSIZED_COMMITTEE = 4;

/** Returns the default names `router-0`, `router-1` and so on. */
export const numberRouters = (count: number): PartyId[] =>
  Array.from({ length: count }, (_, index) => `router-${index}` as PartyId);

/** Returns true if the defaults of a new fleet follow its number of nodes, or an assumed one. */
export const isSizedFleet = ({ policy, facts, hasPairs }: Draft): boolean =>
  policy.version === 1 && (hasPairs || facts.nodes !== undefined);

const recommend = ({ options, facts }: Draft): ReturnType<typeof recommendCommittee> =>
  recommendCommittee({
    owners: options.owners,
    nodes: facts.nodes ?? ASSUMED_ROUTERS,
    candidates: options.candidates?.length ?? facts.nodes ?? Infinity,
    committeeSize: options.committee,
    threshold: options.threshold,
  });

export const threshold: Term<number> = {
  scope: 'fleet',
  option: {
    flags: '--threshold <t>',
    group: 'Committee',
    help: 'number of members needed to decrypt a vector; recommended: m = 3t-2',
    parse: ({ positiveCount }) => positiveCount,
  },
  default: { text: '2, or 3 with at least 20 nodes', choose: (draft) => recommend(draft).threshold },
  write: ({ policy }, value) => (policy.committee.threshold = value),
  requires: null,
  since: null,
  protection: null,
  wording: {
    consent: ({ policy: { committee }, cluster }) => ({
      full: [
        `A committee of ${countNoun(committee.size, 'node')} decrypts each sum, and its threshold is ${committee.threshold}. ` +
          "If that many of its members collude, the guarantee fails, because they can read your node's totals with only " +
          `its own share of the noise. The committee is chosen from these candidates: ${committee.candidates.join(', ')}. ` +
          `The noise allows for ${countNoun(cluster.min_assumed_colluders, 'colluding router')} in a round. The fleet's ` +
          'authority can name other candidates, but your node declines rounds under weaker terms until you consent.',
      ],
      summary: [
        `This assumes that fewer than ${committee.threshold} committee members collude, and that enough routers add their noise.`,
      ],
    }),
  },
  weaker: [
    relyOn({
      key: 'threshold',
      schema: z.int(),
      read: ({ policy }) => policy.committee.threshold,
      describeWeaker: (earlier, active) =>
        active < earlier &&
        `the committee's threshold is ${active} instead of ${earlier}, so fewer colluding members can read your totals`,
    }),
  ],
};

export const committee: Term<number> = {
  scope: 'fleet',
  option: {
    flags: '--committee <m>',
    group: 'Committee',
    help: 'number of committee members',
    parse: ({ positiveCount }) => positiveCount,
  },
  default: {
    text: '4, or 7 with at least 20 nodes',
    choose: (draft) => (isSizedFleet(draft) ? recommend(draft).size : UNSIZED_COMMITTEE),
  },
  write: ({ policy }, value) => (policy.committee.size = value),
  requires: ({ policy: { committee } }) =>
    committee.size > maxCommittee &&
    `a committee has at most ${maxCommittee} members, got ${committee.size}; lower --committee or --threshold`,
  since: null,
  protection: null,
  wording: {},
  weaker: [],
};

export const candidates: Term<readonly string[]> = {
  scope: 'fleet',
  option: {
    flags: '--candidates <ids>',
    group: 'Committee',
    help: 'parties eligible for the committee',
    parse: ({ wordList }) => wordList,
  },
  default: {
    text: 'the first of --nodes, or router-0 to router-<m-1>',
    choose: ({ policy: { committee }, facts }) =>
      facts.nodeNames?.slice(0, committee.size) ?? numberRouters(Math.min(committee.size, maxCommittee)),
  },
  write: ({ policy }, value) => (policy.committee.candidates = [...new Set(value)].sort() as PartyId[]),
  requires: (draft) => {
    const { size, candidates } = draft.policy.committee;
    return (
      isSizedFleet(draft) &&
      candidates.length < size &&
      `the committee needs ${size} candidates, got ${candidates.length}; name more in --nodes or --candidates`
    );
  },
  since: null,
  protection: null,
  wording: {},
  weaker: [
    relyOn({
      key: 'candidates',
      schema: z.array(z.string()),
      read: ({ policy }) => policy.committee.candidates,
      describeWeaker(earlier, active) {
        const added = active.filter((id) => !earlier.includes(id));
        const removed = earlier.filter((id) => !active.includes(id));
        const changes = [
          ...(added.length > 0 ? [`now include ${added.join(', ')}`] : []),
          ...(removed.length > 0 ? [`no longer include ${removed.join(', ')}`] : []),
        ];
        return changes.length > 0 && `the committee's candidates ${changes.join(', and ')}`;
      },
      // An active candidate counts as added if any earlier policy lacked it.
      combine: (earlier, active) =>
        [...new Set(earlier.flat())].filter((id) => !active.includes(id) || earlier.every((ids) => ids.includes(id))),
      note: 'candidates_changed',
    }),
  ],
};

export const maxPerOrganisation: Term<number> = {
  scope: 'fleet',
  option: {
    flags: '--max-per-organisation <n>',
    group: 'Committee',
    help: 'maximum number of committee members per organisation, or 0 for no limit',
    parse: ({ count }) => count,
  },
  default: { text: '0', choose: () => 0 },
  write: ({ policy }, value) => (policy.committee.max_per_organisation = value || undefined),
  requires: null,
  since: null,
  protection: null,
  wording: {},
  weaker: [
    relyOnLimit(
      'max_per_organisation',
      ['one organisation can have', 'committee seats'],
      ({ policy }) => policy.committee.max_per_organisation ?? null,
    ),
  ],
};

export const maxEpochHours: Term<number> = {
  scope: 'fleet',
  option: {
    flags: '--max-epoch-hours <n>',
    group: 'Committee',
    help: 'maximum length of an epoch in hours',
    parse: ({ positiveCount }) => positiveCount,
  },
  default: { text: '168', choose: () => 168 },
  write: ({ policy }, hours) => (policy.committee.max_epoch_ms = hours * HOUR_MS),
  requires: null,
  since: null,
  protection: null,
  wording: {},
  weaker: [
    relyOnLimit(
      'max_epoch_hours',
      ["the committee's keys can last", 'hours'],
      ({ policy }) => policy.committee.max_epoch_ms / HOUR_MS,
    ),
  ],
};
