/** Applies the policy's limits per model–task pair to one router's requests. */
import { groupBy } from '@secagg/priors/internal/helpers';
import { type RoundLayout } from '@secagg/schema';
import { getPairLimit, getScoreLimit } from '@secagg/schema/internal/layout/signed-pairs';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { type RequestBatch } from './request-batch';

const countRequests = (batch: RequestBatch): number => batch.reduce((sum, { count }) => sum + count, 0);

function shrinkBatch(batch: RequestBatch, limit: number): RequestBatch {
  const total = countRequests(batch);
  return total <= limit
    ? batch
    : batch.map((group) => ({ ...group, count: Math.floor((group.count * limit) / total) }));
}

/** Retains scored requests first, because a malicious router has the most effect through them. */
export const limitBatch = (layout: RoundLayout, batch: RequestBatch): RequestBatch =>
  [...groupBy(batch, ({ observation }) => joinKey(observation.model, observation.task))].flatMap(([key, groups]) => {
    const scored = groups.filter(({ observation }) => observation.quality !== undefined);
    const others = groups.filter(({ observation }) => observation.quality === undefined);
    const retained = shrinkBatch(scored, getScoreLimit(layout, key));
    return [...retained, ...shrinkBatch(others, getPairLimit(layout, key) - countRequests(retained))];
  });
