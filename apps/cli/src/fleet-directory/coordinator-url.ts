/** Checks the coordinator's URL before a fleet directory records it, and passes it on to every member. */
import { isLoopbackHost } from '@secagg/host/loopback';
import { UsageError } from '../base/output';

export const allowHttpOption = [
  '--allow-http',
  'accept an http:// URL of another machine, although its network can then read login tokens and results',
] as const;

/** Returns the URL's host, without the brackets of an IPv6 address. */
export const getHost = (url: string): string => new URL(url).hostname.replace(/^\[|\]$/g, '');

export const isLoopbackUrl = (url: string): boolean => isLoopbackHost(getHost(url));

/** @throws UsageError if the URL would send unencrypted requests to another machine, unless the operator allows that */
export function checkEncrypted(url: string, { allowHttp }: { readonly allowHttp?: true }): void {
  const { protocol, host } = new URL(url);
  if (protocol !== 'http:' || isLoopbackUrl(url) || allowHttp) return;
  throw new UsageError(
    `the coordinator at ${host} would have no TLS, so the network could read login tokens and results; use an ` +
      'https:// URL, or pass --allow-http on a private network',
  );
}
