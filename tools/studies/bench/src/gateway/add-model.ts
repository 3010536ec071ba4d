/** Measures how long reports wait while a policy adds a model that the gateway already uses. */
import { GATEWAY_NODE, writeGatewayPolicy } from './fleet';
import { type Gateway } from './gateway';
import { Probe } from './probe';

/** Signs the traffic's last model. The node evicts that model's requests, so the gateway then sends as many again. */
export async function addLastModel(gateway: Gateway): Promise<Probe> {
  const { fleet, traffic } = gateway;
  const listed = traffic.models.slice(0, -1);
  const added = traffic.models[listed.length];
  const node = fleet.router(GATEWAY_NODE);
  const models = traffic.models.map(({ model }) => model);
  gateway.layout = writeGatewayPolicy(fleet, models, true);

  const probe = new Probe(gateway, (length) => traffic.createBatch(length, listed));
  await probe.runDuring(async () => {
    await fleet.api.putFleet(fleet.documents);
    await node.putFleet(fleet.documents);
    // The store applies the policy before it describes its status.
    await node.status();
  });

  const { requests } = added;
  added.requests = 0;
  added.scores = 0;
  while (added.requests < requests) await gateway.call('/v1/observations', traffic.createBatch(100, [added]));
  await gateway.finish();
  return probe;
}
