import { type PublishedSignal, publishedSignalSchema } from '@secagg/client';
import { defineOperation, json, jsonReply, noContent, type Operation, describeReply } from '@secagg/http';
import { allowsSampledRounds } from '@secagg/protocol/internal';
import { MAX_LAYOUT_KEYS, SecaggError, withholdNoisyValues } from '@secagg/schema';
import { createRequestSignalSchema } from '@secagg/schema/internal';
import { routerPrivacy } from '../rounds/budget';
import { getRouterState, type Router } from '../rounds/router';

const MAX_SIGNAL_BYTES = 32 * 1024 * 1024;
const signal = json(createRequestSignalSchema(MAX_LAYOUT_KEYS));

export const signalRoutes = (router: Router): Operation[] => [
  defineOperation({
    id: 'get-signal',
    path: '/v1/signal',
    summary: "Returns the latest verified aggregate, with this node's spent and remaining privacy budget",
    replies: {
      200: describeReply(json(publishedSignalSchema), 'The aggregate'),
      404: 'no usable result has been verified yet',
    },
    async handle() {
      const { aggregates } = router.store;
      const { cluster } = router.config;
      const latest = aggregates.latest(cluster);
      const newer = aggregates.newerImplausible(cluster);
      if (!latest)
        throw new SecaggError(
          'not_found',
          newer
            ? `no usable result yet: round ${newer.round} was verified, but its result is impossible for an ` +
                'honest fleet'
            : 'no round has been verified yet',
        );
      const aggregate = withholdNoisyValues(JSON.parse(latest.json) as PublishedSignal);
      return jsonReply({
        ...aggregate,
        ...(newer ? { newer_implausible: newer } : {}),
        privacy: { ...aggregate.privacy, ledger: routerPrivacy(router) },
      });
    },
  }),
  defineOperation({
    id: 'put-signal',
    method: 'put',
    path: '/v1/signal',
    summary: 'Accepts a precomputed local signal instead of observations',
    request: [signal],
    replies: { 204: 'stored for the next round' },
    async handle(call) {
      const { config, observations, values, warnings } = router;
      if (config.privacyUnit === 'example')
        throw new SecaggError('policy', 'this node has the privacy unit example, so it accepts only vectors');
      const body = new Uint8Array(await call.body(MAX_SIGNAL_BYTES));
      const isPerRequest = config.privacyUnit === 'request';
      const withheld = await observations.putSignal({ body, isPerRequest, bounds: values.bounds });
      const fields = withheld.map(({ field }) => field).join(', ');
      if (withheld.length > 0)
        warnings.raise({
          code: 'signal_fields_withheld',
          detail: `a signal does not bound the effect of one request on ${fields}, so these values are not sent`,
          action: `declare ${withheld.map(({ needs }) => needs).join('; ')}`,
        });
      if (isPerRequest && needsObservations(router))
        warnings.raise({
          code: 'signal_unused',
          detail: 'the fleet has sampled rounds or verified inputs, and such rounds cannot use a precomputed signal',
          action: 'report each request to POST /v1/observations instead',
        });
      return noContent;
    },
  }),
];

function needsObservations(router: Router): boolean {
  if (!router.store.journal.hasBegun) return false;
  const { view } = getRouterState(router);
  const policy = view.policy.clusters.find(({ cluster }) => cluster === router.config.cluster);
  return allowsSampledRounds(view) || policy?.verified_inputs !== undefined;
}
