/** Builds the environment of a command that runs as a service's user. */
import { type Environment } from '@secagg/host/settings/read-settings';
import { SYSTEM_PATH } from '../system/machine';
import { type Host, type Service } from '../system/installed-services';

const PROXY = /^(https?|no)_proxy$/i;
const TRUST = /^(NODE_EXTRA_CA_CERTS|SSL_CERT_(FILE|DIR))$/;
/** The shell's other variables may hold secrets that the service's user must not see. */
const COMMAND_INPUTS = /^(LANG|LC_\w+|TZ|SECAGG_(GATEWAY_KEY|STORE_KEY|STORE_KEY_FILE))$/;
const OWN_SETTINGS = /^(SECAGG_\w+|DATABASE_URL|PG[A-Z_]+|LITELLM_KEY|ROUTER_NODE_\w+)$/;

const pick = (variables: Environment, ...patterns: readonly RegExp[]): Environment =>
  Object.fromEntries(Object.entries(variables).filter(([name]) => patterns.some((pattern) => pattern.test(name))));

/** Returns the service's own settings and proxy, for a command that has no other target. */
export function getInstalledVariables(host: Host, service: Service): Environment {
  const unit = service.variables ?? {};
  const isMaintainer = service.name === 'maintainer';
  // An operator's store key would conflict with that of a node or a coordinator.
  const shell = pick(host.variables, isMaintainer ? COMMAND_INPUTS : /^(LANG|LC_\w+|TZ|SECAGG_GATEWAY_KEY)$/);
  return {
    PATH: SYSTEM_PATH,
    ...(isMaintainer && { SECAGG_FLEET_DIR: `${service.directory}/fleet` }),
    ...shell,
    ...unit,
    // The variable only selects an invitation. It must not rename a node that has joined.
    ...(service.name === 'node' && unit.SECAGG_CONFIG === undefined && { SECAGG_ID: undefined }),
  };
}

/** Returns the shell's settings, for a target that the user has selected. The proxy defaults to the service's. */
export function getSelectedVariables(host: Host, service: Service): Environment {
  const unit = service.variables ?? {};
  const proxy = pick(host.variables, PROXY);
  return {
    PATH: host.variables.PATH ?? SYSTEM_PATH,
    ...(Object.keys(proxy).length > 0 ? proxy : pick(unit, PROXY)),
    ...pick(unit, TRUST),
    ...pick(host.variables, TRUST, COMMAND_INPUTS, OWN_SETTINGS),
  };
}
