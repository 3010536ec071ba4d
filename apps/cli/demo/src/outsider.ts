/** Shows how the demo's coordinator treats a contribution from a router that is not on the roster. */
import { generateIdentityKey } from '@secagg/crypto';
import { verifyEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type OpenRound, type PartyId, SecaggError } from '@secagg/schema';
import { random } from '@secagg/test-support/random';
import { type Demo } from './run-round';

const METRIC = 'secure_agg_failures_total{reason="unauthorized"}';

/**
 * Sends a well-formed contribution that is signed with an uncertified key, and prints the rejection and its metric.
 * @throws Error if the coordinator accepts the contribution
 */
export async function contributeAsOutsider({ fleet, logProgress }: Demo, open: OpenRound): Promise<void> {
  const view = verifyFleet(fleet.authority.publicKey, await fleet.api.fleet());
  const round = verifyAnnouncement(view, verifyEpoch(view, open.epoch_certificate, Date.now()), open.announcement);
  const { keys, fields } = round.config.layout;
  const outsider = { id: 'outsider' as PartyId, secretKey: generateIdentityKey(random).secretKey };
  const { bytes } = buildContribution(
    round,
    outsider,
    new Float64Array(keys.length * fields.length),
    random,
    Date.now(),
  );
  try {
    await fleet.api.contribute(fleet.cluster, round.config.round, bytes);
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    const metric = await fetchMetricLine(await fleet.coordinator.url, fleet.token);
    logProgress(`an outsider's contribution was rejected (${error.code}): ${metric}`);
    return;
  }
  throw new Error("the coordinator accepted an outsider's contribution");
}

async function fetchMetricLine(coordinatorUrl: string, token: string): Promise<string> {
  const response = await fetch(`${coordinatorUrl}/metrics`, { headers: { authorization: `Bearer ${token}` } });
  const line = (await response.text()).split('\n').find((text) => text.startsWith(METRIC));
  if (line === undefined) throw new Error(`the coordinator's metrics (status ${response.status}) lack ${METRIC}`);
  return line;
}
