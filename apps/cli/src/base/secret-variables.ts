/**
 * Removes a node's secrets from the environment, so that no child process inherits them. `docker exec` gives every
 * command the variables of its container.
 */
export interface SecretVariables {
  readonly SECAGG_INVITATION?: string;
  readonly SECAGG_TOKEN?: string;
}

let hidden: SecretVariables = {};

export function hideSecretVariables(): void {
  hidden = readSecretVariables();
  delete process.env.SECAGG_INVITATION;
  delete process.env.SECAGG_TOKEN;
}

/** Adopts the secrets that the parent process has sent. */
export function adoptSecretVariables(secrets: SecretVariables): void {
  hidden = secrets;
}

export const readSecretVariables = (): SecretVariables => ({
  SECAGG_INVITATION: process.env.SECAGG_INVITATION || hidden.SECAGG_INVITATION,
  SECAGG_TOKEN: process.env.SECAGG_TOKEN || hidden.SECAGG_TOKEN,
});

/** Puts a secret back, for a node that runs in this process. */
export function restoreSecretVariable(name: keyof SecretVariables): void {
  const value = hidden[name];
  if (value) process.env[name] = value;
}
