/** The policies of the end-to-end fleets, as options of `secagg fleet init`, and the node settings that accept them. */
import { type Environment } from './services';

export interface PolicyChoice {
  /** Replaces the recommended policy. Use it only if the test is about another policy. */
  readonly policy?: string;
  /** Further options, such as the models. */
  readonly options?: string;
  /** Publishes exact sums, however few requests they cover. */
  readonly isExact?: boolean;
  /** Lowers the number of routers that a round needs, so that a smaller fleet suffices. */
  readonly minRouters?: number;
  /** Omits the periods, which exclude a new store or a skewed clock from a round. */
  readonly hasPeriods?: false;
}

/** A test skips the rest of each period. A short one lets it run many rounds before a document or an epoch expires. */
const PERIOD_S = 60;

export function listInitOptions(ids: readonly string[], choice: PolicyChoice): string[] {
  const { policy, options, isExact, minRouters, hasPeriods = true } = choice;
  const recommended = `--nodes ${ids.join()} ${hasPeriods ? `--every-s ${PERIOD_S}` : '--dev'}`;
  const parts = [
    policy ?? recommended,
    isExact && `--unsafe-no-noise${policy ? '' : ' --min-routers-per-pair 1'}`,
    minRouters && `--min-participants ${minRouters} --assumed-colluders 0`,
    options,
  ];
  return parts.flatMap((part) => (part ? part.split(' ') : []));
}

export const createNodeConsent = ({ isExact, minRouters }: PolicyChoice): Environment => ({
  ...(isExact && { SECAGG_UNSAFE_NO_NOISE: 'true' }),
  ...(minRouters && { SECAGG_MIN_HONEST_PER_GROUP: '1' }),
});
