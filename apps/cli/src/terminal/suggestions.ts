/** Builds commands that the user can paste into a shell. */
import { formatWithVariable, shellQuote } from '@secagg/host/shell-quote';
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { clusterName } from '../fleet-directory/fleet-lookup';
import { getExecutable } from '../base/own-command';
import { toFlag } from '../base/parse';
import { type Invocation } from './form';

/** Formats a command for the current shell. */
export const suggest = (invocation: Invocation, command: string, ...args: readonly unknown[]): string =>
  formatFleetCommand(invocation, `${getExecutable()} ${command}`, args);

/** Formats a command for another machine, on which npx might not find an installation. */
export const suggestElsewhere = (invocation: Invocation, command: string, ...args: readonly unknown[]): string =>
  formatFleetCommand(invocation, `secagg ${command}`, args);

const formatFleetCommand = ({ target }: Invocation, command: string, args: readonly unknown[]): string =>
  target.select([command, ...args.map((value) => shellQuote(String(value)))].join(' '));

/** Returns the flags and values of the named options, if the invocation has them. */
export const repeatOptions = ({ options }: Invocation, ...names: readonly string[]): unknown[] =>
  names.filter((name) => options[name] !== undefined).flatMap((name) => [toFlag(name), options[name]]);

/** Returns an optional URL or path as a list of arguments, without any password. */
export function repeatLocation(location: unknown): string[] {
  if (typeof location !== 'string') return [];
  return [/^https?:/i.test(location) ? parseServiceUrl(location).shown : location];
}

/** Formats a command for the service in the invocation's first argument, with the same token file. */
export const suggestForService = (invocation: Invocation, command: string, ...args: readonly unknown[]): string =>
  suggest(
    invocation,
    command,
    ...repeatLocation(invocation.args[0]),
    ...args,
    ...repeatOptions(invocation, 'tokenFile'),
  );

export function suggestService({ target }: Invocation, service: 'coordinator' | 'router-node', config: string): string {
  const { unit } = target.selection;
  // A fleet directory also has a coordinator's files, which the maintainer's unit does not run.
  if (unit && service === 'router-node') return `systemctl restart ${unit}`;
  return formatWithVariable('SECAGG_CONFIG', config, `${getExecutable()} ${service}`);
}

/** Shortens the commands that a service suggests, because a service knows only the hash of a cluster. */
export const nameClusterOptions = (text: string, { target }: Invocation): string =>
  text.replace(/(?<=--cluster )[0-9a-f]{64}\b/g, (hash) => shellQuote(clusterName(hash, target.fleet)));
