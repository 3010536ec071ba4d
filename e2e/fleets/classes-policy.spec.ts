/** The signed policy determines a round's encoding, limits and noise, so the classes and the CLI must agree on it. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createSecureAggregationKeys } from '@secagg/protocol';
import { type FleetPolicy, policyMessage, signedMessage } from '@secagg/schema';
import { json } from '../../apps/cli/test/support/secagg';

const directory = mkdtempSync(join(tmpdir(), 'secagg-classes-policy-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

function selectSharedTerms({ clusters, committee, protocol_versions }: FleetPolicy): object {
  const { cluster: _cluster, periods: _periods, ...terms } = clusters[0];
  return { terms, committee, protocol_versions };
}

it.each([
  ['one', 3],
  ['several', 6],
  ['several', 20],
] as const)('the classes sign the terms of --owners %s for %d nodes', async (owners, count) => {
  const keys = createSecureAggregationKeys(count, { catalogue: ['a:code', 'b:chat'], owners });
  const fleet = join(directory, `${owners}-${count}`);
  await json(
    ...['fleet', 'init', 'trial', '--dir', fleet, '--owners', owners, '--input', 'signals'],
    ...['--models', 'a,b', '--tasks', 'code,chat', '--nodes', keys.routers.map(({ id }) => id).join()],
  );
  const signed = policyMessage.decode(signedMessage.decode(readFileSync(join(fleet, 'policy.cbor'))).body);
  expect(selectSharedTerms(keys.fleet.view.policy)).toEqual(selectSharedTerms(signed));
});
