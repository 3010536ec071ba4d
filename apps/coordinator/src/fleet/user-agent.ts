/** Reads the versions that Secagg's clients state in their User-Agent header: `secagg/<release> secagg-round/<n>`. */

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

/** Returns true if the client identifies itself as a release of Secagg that does not know this version of the round. */
export function predatesRoundVersion(userAgent: UserAgent, requiredVersion: number): boolean {
  const { version, roundVersion = 0 } = parseUserAgent(userAgent);
  return version !== undefined && roundVersion < requiredVersion;
}
