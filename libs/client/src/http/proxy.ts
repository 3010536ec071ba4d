/** Selects the proxy for a service. A variable that does not apply to the service is never validated. */
import { SecaggError } from '@secagg/schema';

export type Environment = Readonly<Record<string, string | undefined>>;

/** Proxying these hosts would send observations off this machine. */
const LOOPBACK_HOSTS = ['localhost', '127.0.0.1', '[::1]'];

const readVariable = (environment: Environment, name: string): string =>
  (environment[name.toLowerCase()] ?? environment[name] ?? '').trim();

/**
 * Returns the proxy's URL, or undefined for a direct connection. As in curl, the scheme defaults to `http://`.
 * @throws SecaggError `invalid` if the selected variable is not the address of an HTTP proxy
 */
export function findProxy(origin: string, environment: Environment): string | undefined {
  const target = new URL(origin);
  const names = target.protocol === 'https:' ? ['HTTPS_PROXY', 'HTTP_PROXY'] : ['HTTP_PROXY'];
  const name = names.find((candidate) => readVariable(environment, candidate));
  if (!name || isExempt(target, readVariable(environment, 'NO_PROXY'))) return undefined;
  const value = readVariable(environment, name);
  const url = value.includes(':/') ? value : `http://${value}`;
  if (/^https?:\/\//i.test(url) && URL.canParse(url)) return url;
  throw new SecaggError(
    'invalid',
    `${name} must be host:port, or an http:// or https:// URL; correct it, or add ${target.hostname} to NO_PROXY`,
  );
}

/** Follows the rules of undici's EnvHttpProxyAgent, which cannot be created if an unused variable is invalid. */
function isExempt({ protocol, hostname, port }: URL, noProxy: string): boolean {
  if (noProxy === '*') return true;
  const addresses = [`.${hostname}`, `.${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`];
  const entries = noProxy.toLowerCase().split(/[,\s]/).filter(Boolean);
  const suffixes = [...entries, ...LOOPBACK_HOSTS].map((entry) => `.${entry.replace(/^\*?\./, '')}`);
  return suffixes.some((suffix) => addresses.some((address) => address.endsWith(suffix)));
}
