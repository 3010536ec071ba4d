/** Shows a coordinator the numbers that its fleet has reached (docs/design/protocol.md, "Numbers and backups"). */
import * as z from 'zod';
import { defineMessage } from './define';
import { epochCertificateSchema } from './epoch';
import { version } from './fields';
import { decisionSchema } from './round';

const progressProofSchema = z.strictObject({
  v: version,
  epoch_certificate: epochCertificateSchema,
  /** A decision to open a round of that epoch. */
  decision: decisionSchema.optional(),
});
export type ProgressProof = z.infer<typeof progressProofSchema>;
export const progressProofMessage = defineMessage<ProgressProof>('progress-proof', progressProofSchema, 512 * 1024);
