/** Gives a service the proxy of the shell that installs it. Only root can read the file, because it may have a password. */
import { type Environment } from '@secagg/host/settings/read-settings';
import { CommandError } from '../base/output';
import { type Role, SETTINGS_DIRECTORY } from '../system/layout';
import { type Plan } from './plan';
import { parseVariables, setVariables } from '../system/environment-file';

const NAMES = ['HTTPS_PROXY', 'HTTP_PROXY', 'NO_PROXY'];

export const locateProxyFile = ({ name }: Role): string => `${SETTINGS_DIRECTORY}/${name}-proxy.env`;

/** As in the clients, the name in lower case has precedence. */
const readVariable = (variables: Environment, name: string): string | undefined =>
  (variables[name.toLowerCase()] ?? variables[name])?.trim();

/** The error omits the value, which may contain a password. */
function checkProxy(name: string, value: string): string {
  const url = value.includes('://') ? value : `http://${value}`;
  if (/^https?:/i.test(url) && URL.canParse(url)) return value;
  throw new CommandError(
    `this shell's ${name} must be a URL such as http://proxy.example:3128; correct it, or unset it`,
  );
}

/**
 * Stores the variables that the shell has, and retains the others. Returns the variables that the file will set.
 * @param configured the variables that the operator has given the service in other files
 */
export function planProxy(plan: Plan, role: Role, configured: Environment): Environment {
  const changes: Record<string, string> = {};
  for (const name of NAMES) {
    const [value, own] = [readVariable(plan.machine.variables, name), readVariable(configured, name)];
    if (value && own === undefined) changes[name] = name === 'NO_PROXY' ? value : checkProxy(name, value);
    else if (value && value !== own)
      plan.warnings.push(`the service retains its own ${name}, which differs from this shell's`);
  }
  const file = locateProxyFile(role);
  const text = setVariables(plan.read(file) ?? '', changes);
  if (text !== '') {
    plan.write(file, text, 0o600);
    plan.paths.proxy_variables = file;
  }
  return parseVariables(text);
}
