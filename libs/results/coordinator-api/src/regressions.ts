/** The regression report, as served by both the coordinator and the node. */
import { regressionReportSchema } from '@secagg/schema/internal/regression-report';
import * as z from 'zod';

export const fleetRegressionsSchema = z.object({
  ...regressionReportSchema.shape,
  rounds: z.array(z.int()).describe('The numbers of the retained rounds, in ascending order.'),
  unavailable_rounds: z.array(z.int()).describe('Recent rounds that were published, but that this service cannot use.'),
});

/** The models that became worse according to a cluster's published rounds, and each model's trend. */
export type FleetRegressions = z.infer<typeof fleetRegressionsSchema>;
