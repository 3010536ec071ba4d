/** Loads proofs from a file, standard input or a service. */
import { isatty } from 'node:tty';
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { readLimitedInput } from '@secagg/host/limited-read';
import { type ClusterHash } from '@secagg/schema';
import { isUrl, withRole } from '../base/parameter-roles';
import { readBytes } from '../base/files';
import { UsageError } from '../base/output';
import { parseText } from '../base/parse';

/**
 * Splits a resource URL into the service's base URL and the API path.
 * @param own matches the API path at the end of the URL
 * @returns the base URL and the match, which is undefined if the URL contains no API path
 */
export function splitUrl(text: string, own: RegExp): { url: string; match: RegExpExecArray | undefined } {
  if (text.startsWith('unix:')) {
    const found = own.exec(text) ?? undefined;
    return { url: found === undefined ? text : text.slice(0, found.index), match: found };
  }
  const { prefix } = parseServiceUrl(text);
  const match = own.exec(prefix) ?? undefined;
  const url = new URL(text);
  url.pathname = match === undefined ? prefix : prefix.slice(0, match.index);
  return { url: url.href, match };
}

interface RoundSelector {
  readonly cluster?: ClusterHash;
  readonly round?: number;
}

/** Extracts the cluster and round from a transcript or decision URL, falling back to the options. */
export function parseRoundUrl(text: string, options: RoundSelector): RoundSelector & { readonly url: string } {
  const path = /\/v1\/clusters\/([0-9a-f]{16,64})\/rounds\/([1-9][0-9]*)(\/(transcript|decision))?$/;
  const { url, match } = splitUrl(text, path);
  if (!match) return { url, cluster: options.cluster, round: options.round };
  return { url, cluster: match[1] as ClusterHash, round: Number(match[2]) };
}

/** A URL selects the service that has the proof. Without an argument, the proof comes from a pipe. */
export const proofSource = withRole(
  (text) => ({ kind: isUrl(text) ? 'selector' : 'input' }),
  parseText,
  () => (isatty(0) ? undefined : '-'),
);

/** Reads a file, or standard input if the path is `-` or absent. */
export async function readProof(maxBytes: number, where = '-'): Promise<Uint8Array> {
  if (where !== '-') return readBytes(where, maxBytes);
  if (isatty(0)) throw new UsageError('no proof was given; pass its file or URL, or pipe it to standard input');
  return new Uint8Array(await readLimitedInput(maxBytes));
}
