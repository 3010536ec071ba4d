import { type PublishedSignal, publishedSignalSchema } from '@secagg/client';
import { defineOperation, json, jsonReply, noContent, type Operation, describeReply } from '@secagg/http';
import { createSignalSchema, MAX_LAYOUT_KEYS, SecaggError, withholdNoisyValues } from '@secagg/schema';
import { routerPrivacy } from '../rounds/budget';
import { type Router } from '../rounds/router';

export const getSignal = (router: Router): Operation =>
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
  });

const MAX_SIGNAL_BYTES = 32 * 1024 * 1024;
const signal = json(createSignalSchema(MAX_LAYOUT_KEYS));

export const putSignal = ({
  config: { privacyUnit },
  observations,
}: Pick<Router, 'config' | 'observations'>): Operation =>
  defineOperation({
    id: 'put-signal',
    method: 'put',
    path: '/v1/signal',
    summary: 'Accepts a precomputed local signal instead of observations. Requires the privacy unit `router`',
    request: [signal],
    replies: { 204: 'stored for the next round' },
    async handle(call) {
      if (privacyUnit !== 'router') {
        throw new SecaggError(
          'policy',
          'this node protects individual requests, and a signal that combines many would exceed the per-request ' +
            'bound; report observations instead',
        );
      }
      await observations.putSignal(new Uint8Array(await call.body(MAX_SIGNAL_BYTES)));
      return noContent;
    },
  });
