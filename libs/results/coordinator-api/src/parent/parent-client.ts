/** Typed client for the API of a parent, the service that adds up the sums of cohorts. It does not verify responses. */
import { type CohortRound, type Signed } from '@secagg/schema';
import { checkObject } from '@secagg/schema/internal/bytes';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { cohortRoundMessage, totalMessage } from '@secagg/schema/internal/messages/total';
import * as z from 'zod';
import { checkCall } from '../http/options';
import { ServiceClient } from '../http/service-client';
import { type CallOptions, type TransportOptions } from '../http/transport';

export const parentCohortsSchema = z.looseObject({
  cohorts: z.array(
    z.looseObject({
      fleet: z.string(),
      cluster: z.string(),
      /** The latest round that the parent accepted from this cohort. */
      round: z.int().nullable(),
      taken_at: z.iso.datetime().nullable(),
      /** The reason why the cohort is excluded, if it is. */
      problem: z.string().nullable(),
    }),
  ),
  /** The background tasks that keep failing. */
  failing_tasks: z.array(z.object({ reason: z.string(), detail: z.string(), action: z.string() })),
});
export type ParentCohorts = z.infer<typeof parentCohortsSchema>;

/**
 * Calls the HTTP API of a parent, the service that adds up the sums of cohorts. It does not verify responses.
 * @example
 * ```ts
 * import { ParentClient } from '@secagg/client';
 *
 * const parent = new ParentClient({ url: 'https://parent.example.com' });
 * console.log(await parent.cohorts());
 * await parent.close();
 * ```
 */
export class ParentClient extends ServiceClient {
  constructor(options: Omit<TransportOptions, 'name'>) {
    super({ ...options, name: 'parent' });
  }

  /**
   * Fetches the first total that closed after `after`, or undefined if there is none yet. Pass the `closed_ms` of the
   * last known total as `after`. Set `without` to a fleet's name to exclude that fleet's own rounds.
   */
  async total(query: { after?: number; without?: string } = {}, call?: CallOptions): Promise<Signed | undefined> {
    checkCall(query, { after: 'plain', without: 'plain' });
    const { after = 0, without } = query;
    // Allow 128 extra bytes for the signature envelope.
    const body = await this.getBytes('/v1/totals', totalMessage.maxBytes + 128, call, { after, without });
    return body.length === 0 ? undefined : signedMessage.decode(body);
  }

  /** Fetches the status of each cohort, as reported by the parent. */
  async cohorts(call?: CallOptions): Promise<ParentCohorts['cohorts']> {
    return (await this.status(call)).cohorts;
  }

  /** Like {@link ParentClient.cohorts}, but also returns the parent's background tasks that keep failing. */
  async status(call?: CallOptions): Promise<ParentCohorts> {
    return this.getJson(parentCohortsSchema, '/v1/cohorts', call);
  }

  /** Fetches the proof for the sums of a round that is included in a total. */
  async cohortRound(
    entry: { fleet: string; cluster: string; round: number },
    call?: CallOptions,
  ): Promise<CohortRound> {
    checkObject('entry', entry);
    const { fleet, cluster, round } = entry;
    const path = `/v1/fleets/${encodeURIComponent(fleet)}/clusters/${encodeURIComponent(cluster)}/rounds/${round}`;
    return this.getMessage(cohortRoundMessage, path, call);
  }
}
