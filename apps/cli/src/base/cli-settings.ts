import { commonVariables, type Environment, readSettings } from '@secagg/host/settings/read-settings';
import * as z from 'zod';

export const cliSchema = z.strictObject({
  storeKeyFile: z
    .string()
    .min(1)
    .meta({
      kind: 'path',
      description: "file with the store key that seals an operator's identity.key; alternatively, set SECAGG_STORE_KEY",
    })
    .optional(),
  fleetDir: z.string().min(1).default('fleet').meta({
    kind: 'path',
    description: 'fleet directory, or a copy of it, in which cluster and operator names are looked up',
  }),
  groupAccess: z
    .boolean()
    .default(false)
    .meta({
      description:
        "allow an operator's key files to be group-readable, as with fsGroup in Kubernetes; other users are " +
        'never allowed',
    }),
  databaseUrl: z
    .string()
    .min(1)
    .meta({
      kind: 'secret',
      variable: 'DATABASE_URL',
      description: "postgres:// URL of the coordinator's database, for backup and restore with --postgres",
    })
    .optional(),
});

export const cliVariables = commonVariables.filter(({ variable }) => variable === 'SECAGG_STORE_KEY');

/** @throws ConfigError if a variable is misspelt or invalid */
export function cliSettings(environment: Environment): z.infer<typeof cliSchema> {
  // This variable of the node would be rejected as a misspelling of SECAGG_STORE_KEY_FILE.
  const entries = Object.entries(environment).filter(([name]) => name !== 'SECAGG_SHARE_KEY_FILE');
  return readSettings(cliSchema, Object.fromEntries(entries), { others: cliVariables, shared: true }).config;
}
