/** Reads the release that Secagg's clients state in their User-Agent header, as `secagg/<release>`. */

export type UserAgent = string | string[] | undefined;

const VERSION = /\bsecagg\/([\w.+-]{1,32})/;

/** Returns undefined if the client is not Secagg. */
export const parseRelease = (userAgent: UserAgent): string | undefined =>
  typeof userAgent === 'string' ? VERSION.exec(userAgent)?.[1] : undefined;
