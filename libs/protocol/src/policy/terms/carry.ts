/** Lets a later round try again what stayed encrypted (docs/reference/fleet.md, "Carried totals"). */
import { type ClusterPolicy } from '@secagg/schema';
import { getFirstAttemptShare } from '@secagg/schema/internal/layout/request-norm';
import { buildSignedFields } from '@secagg/schema/internal/layout/signed-layout';
import { MAX_CARRY_MS } from '@secagg/schema/internal/layout/spans';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import * as z from 'zod';
import { type Draft, type SignedCluster } from '../draft';
import { type Consent, type Member, relyOn, type Term } from '../term';
import { toStatedEpsilon } from '../wording';

/** The days for which the consent states the cost of one request a day. */
const STATED_DAYS = 30;

const carries = ({ layout }: ClusterPolicy): boolean => layout?.pairs?.carry === true;

/** Returns the option of a prerequisite that the draft lacks, or false if it has them all. */
const findMissing = ({ cluster, layout: { pairs } }: Draft): string | false =>
  (!cluster.periods && '--periods') ||
  (!pairs.quotas && '--quotas on') ||
  (!pairs.minimum && 'a --min-routers-per-pair above 1') ||
  (!pairs.minimum?.measures && 'the minimum per measure, which secagg fleet upgrade adds');

export const carry: Term<'on' | 'off'> = {
  scope: 'layout',
  option: {
    flags: '--carry <state>',
    group: 'Privacy',
    help:
      'on or off: whether nodes retain the totals that stayed encrypted for up to four weeks, and add them to one ' +
      'later round, so that rare models and quality reach a result',
    parse: ({ oneOf }) => oneOf('on', 'off'),
  },
  default: {
    text: 'on with periods, quotas and a minimum per pair',
    choose: (draft) => (findMissing(draft) ? 'off' : 'on'),
  },
  // Ending this term only strengthens the guarantee, so it follows its prerequisites without an option.
  retain: ({ cluster }, draft) => (carries(cluster) && !findMissing(draft) ? 'on' : 'off'),
  write: ({ layout }, value) => (layout.pairs.carry = value === 'on'),
  requires: (draft) => draft.layout.pairs.carry && findMissing(draft) && `--carry on requires ${findMissing(draft)}`,
  since: { release: '0.20.0', isSigned: ({ cluster }) => carries(cluster) },
  protection: {
    name: 'carried totals',
    declinedBy: '--carry off',
    isMissing: ({ cluster }, owners) =>
      !carries(cluster) && (owners === 'several' || cluster.layout?.pairs?.minimum !== undefined),
    needs: ['periods', 'quotas', 'minRoutersPerPair'],
    describeAddition: () =>
      'a pair or a quality that stays encrypted is now tried once more, with the totals of one or four weeks; all ' +
      'values have about 10% more noise',
  },
  describe: (pairs) => pairs.carry && 'what stays encrypted is tried once more, after one or four weeks',
  wording: {
    show: ({ cluster }) => ({ 'carried totals': carries(cluster) ? 'on' : 'off' }),
    warn: null,
    warnAboutChange: (before, after) => [
      carries(before) && !carries(after) && 'each node deletes the totals that it has retained for a later round',
    ],
    consent: describeCost,
  },
  weaker: [
    relyOn({
      key: 'carries_totals',
      schema: z.boolean(),
      read: ({ cluster }) => carries(cluster),
      unrecorded: false,
      describeWeaker: (carried, carrying) =>
        !carried &&
        carrying &&
        'this node now stores the totals that stayed encrypted for up to 28 days, and adds them to one later round. ' +
          "One request has the same epsilon, but one sum can contain four weeks of a person's requests or scores, so " +
          'one request a day costs about six times the epsilon. Without the setting scoresPerPair, it also counts scores ' +
          'beyond the limit on requests, which can reveal its volume',
    }),
  ],
};

/**
 * With daily rounds, a sum contains at most 29 of a person's daily requests. Their second attempts add up as distances,
 * and all other attempts as squares, because those are in separate rounds (docs/design/privacy-analysis.md, "Carried
 * totals").
 * @returns the cost of {@link STATED_DAYS} requests as a multiple of one request's rho
 */
function getDailyRequestFactor(firstShare: number): number {
  const inOneSum = MAX_CARRY_MS / DAY_MS + 1;
  return (1 - firstShare) * (inOneSum ** 2 + (STATED_DAYS - inOneSum) ** 2) + firstShare * STATED_DAYS;
}

function describeCost({ cluster }: SignedCluster, { delta }: Member): Consent | false {
  if (!cluster.layout?.pairs?.carry) return false;
  const factor = getDailyRequestFactor(getFirstAttemptShare(buildSignedFields(cluster.layout)));
  const [carried, plain] = [factor, STATED_DAYS].map((times) =>
    toStatedEpsilon(Math.ceil(times * cluster.max_round_rho_units), delta),
  );
  return {
    full: [
      'Your node stores the totals of a pair or a quality that stayed encrypted for up to 28 days, and adds them to ' +
        "one later round. A request's epsilon covers both attempts. However, one sum can contain four weeks of a " +
        "person's requests to a rare model, or of their scores for any model, and the budget covers only one request " +
        `per round, including carried ones. With daily rounds, one request a day for ${STATED_DAYS} days can cost an ` +
        `epsilon of ${carried}, instead of ${plain} without carrying.`,
      'Committee members that collude, or whose keys are stolen, could read four weeks of your totals for rare models ' +
        'from one round. If you set requestsPerRequester, your node carries nothing.',
    ],
    summary: [
      `Encrypted totals are tried again after up to four weeks, so one request a day can cost an epsilon of ${carried}.`,
    ],
  };
}
