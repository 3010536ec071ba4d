/** Reads the versions that Secagg's clients state in their User-Agent header: `secagg/<release> secagg-round/<n>`. */
import { type FleetPolicy } from '@secagg/schema';
import { LAYOUT_V2_ROUND_VERSION } from '@secagg/schema/internal';

export type UserAgent = string | string[] | undefined;

interface ClientVersions {
  /** The client's release. Undefined if the client is not Secagg. */
  readonly version: string | undefined;
  /** The highest round version that the client supports. Nodes that predate version 4 do not report it. */
  readonly roundVersion: number | undefined;
}

const VERSION = /\bsecagg\/([\w.+-]{1,32})/;
const ROUND_VERSION = /\bsecagg-round\/(\d{1,4})\b/;

export function parseUserAgent(userAgent: UserAgent): ClientVersions {
  const products = typeof userAgent === 'string' ? userAgent : '';
  const roundVersion = Number(ROUND_VERSION.exec(products)?.[1] ?? 0);
  return { version: VERSION.exec(products)?.[1], roundVersion: roundVersion > 0 ? roundVersion : undefined };
}

/** The first release that can decode a policy with quotas. Their rounds have no version of their own. */
export const QUOTAS_RELEASE = '0.13.0';
/** The same for a policy with a limit on scores. */
export const SCORE_LIMIT_RELEASE = '0.18.0';

/** Returns true if `version` is known, and is `release` or a later one. */
export const isAtLeast = (version: string | undefined, release: string): boolean =>
  version !== undefined && version.localeCompare(release, 'en', { numeric: true }) >= 0;

/** Returns the release that a client needs to decode a policy, if it identifies itself as an earlier one. */
export function findMissingRelease(userAgent: UserAgent, { clusters }: FleetPolicy): string | undefined {
  const { version, roundVersion = 0 } = parseUserAgent(userAgent);
  if (version === undefined) return undefined;
  if (!isAtLeast(version, SCORE_LIMIT_RELEASE) && clusters.some(({ layout }) => layout?.pairs?.max_scores))
    return SCORE_LIMIT_RELEASE;
  if (!isAtLeast(version, QUOTAS_RELEASE) && clusters.some(({ layout }) => layout?.pairs?.quota)) return QUOTAS_RELEASE;
  return roundVersion < LAYOUT_V2_ROUND_VERSION && clusters.some(({ layout }) => layout?.version) ? '0.8.0' : undefined;
}
