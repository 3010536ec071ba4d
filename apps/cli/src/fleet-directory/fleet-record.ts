/** The format of fleet.json. */
import * as z from 'zod';

const invitationSchema = z.strictObject({
  id: z.string(),
  roles: z.array(z.string()),
  not_after_ms: z.int(),
  /** The hash of the invitation's body. */
  sha256: z.string(),
  /** The maintainer approves only `preapproved` invitations, and no command approves `cancelled` ones. */
  state: z.enum(['issued', 'preapproved', 'cancelled']),
});
export type InvitationRecord = z.infer<typeof invitationSchema>;

export const recordSchema = z.strictObject({
  fleet: z.string(),
  next_serial: z.int().min(1),
  revoked_serials: z.array(z.int().min(1)),
  /**
   * The old and new serial numbers of a revoked certificate that is being reissued because another party has its
   * number. Both stay revoked until the new certificate has been written.
   */
  moved_serial: z.strictObject({ from: z.int().min(1), to: z.int().min(1) }).optional(),
  /** Maps each cluster id to its hash and the salt that hides the id. */
  clusters: z.record(z.string(), z.strictObject({ hash: z.string(), salt: z.string() })),
  /** The default coordinator URL for commands. */
  coordinator: z.string().optional(),
  /** Maps the key of each used invitation to the key that it certified, in hexadecimal. */
  used_invitations: z.record(z.string(), z.string()).optional(),
  /** The invitations that this directory issued, by their public keys in hexadecimal. */
  invitations: z.record(z.string(), invitationSchema).optional(),
  /** The options of the `fleet up` or `fleet init --nodes` that created the fleet. */
  init_options: z.record(z.string(), z.string()).optional(),
  /** The latest `--owners`. Releases that reject this field cannot read the policy of such a fleet either. */
  owners: z.enum(['one', 'several']).optional(),
  /** The `--min-participants` of each cluster with periods, by hash. The signed minimum also follows the roster. */
  chosen_minimums: z.record(z.string(), z.union([z.int().min(1), z.literal('all')])).optional(),
  /** The policy's original period of validity, if it has been signed again with the same expiry. */
  policy_validity: z.strictObject({ from_ms: z.int(), until_ms: z.int() }).optional(),
  /** The chain of hand-overs from the first authority key to the current one, in hexadecimal. */
  hand_overs: z.array(z.string()).optional(),
});
export type FleetRecord = z.infer<typeof recordSchema>;
