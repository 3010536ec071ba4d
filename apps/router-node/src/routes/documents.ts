/** Accepts fleet documents from sources other than the coordinator. The documents' signatures authenticate them. */
import { cbor } from '@secagg/http/content';
import { defineOperation, noContent, type Operation, readMessage } from '@secagg/http/operation';
import { fleetDocumentsMessage } from '@secagg/schema/internal/messages/fleet';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { type FleetTracker } from '../connection/fleet-tracker';

export const documentRoutes = (fleet: FleetTracker): Operation[] => [
  defineOperation({
    id: 'put-fleet',
    method: 'put',
    path: '/v1/fleet',
    summary: 'Accepts a newer policy and roster signed by the fleet authority, from any sender',
    request: [cbor(fleetDocumentsMessage)],
    replies: { 204: 'accepted, or already known' },
    async handle(call) {
      const documents = await readMessage(call, fleetDocumentsMessage);
      await fleet.unlocked();
      fleet.take(documents);
      return noContent;
    },
  }),
  defineOperation({
    id: 'put-freshness',
    method: 'put',
    path: '/v1/freshness',
    summary: 'Accepts a newer freshness statement, which names the current policy and roster, from any sender',
    request: [cbor(freshnessProofMessage)],
    replies: { 204: 'accepted, or already known' },
    async handle(call) {
      const proof = await readMessage(call, freshnessProofMessage);
      await fleet.unlocked();
      fleet.takeStatement(proof);
      return noContent;
    },
  }),
];
