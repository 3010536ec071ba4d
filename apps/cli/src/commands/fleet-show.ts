/** The `fleet show` command, which lists the documents that the authority has signed and their validity periods. */
import { describePairs } from '@secagg/protocol/internal/policy/describe-terms';
import { command } from './command';
import { CommandResult } from '../base/output';
import { fleetOverview, type Overview, line, formatCertificate } from '../authority/membership/overview';
import { FLEET_FORMS } from '../terminal/forms/fleet';
import { fleetDir, WITH_OR_WITHOUT_KEY } from '../fleet-directory/fleet-options';

export const fleetShowCommand = () =>
  command(
    'show',
    'list the policy, roster, certificates and freshness statement with their validity periods',
    FLEET_FORMS['fleet show'],
  )
    .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
    .action((_options, _output, { fleet }) => {
      const shown = fleetOverview(fleet, Date.now());
      return new CommandResult(shown, formatOverview(shown).join('\n'));
    });

function formatOverview(shown: Overview): string[] {
  const { policy, roster, freshness, freshness_key: key } = shown;
  return [
    `fleet ${shown.fleet}, authority ${shown.authority}`,
    policy ? line('policy', `version ${policy.version}`, policy) : 'policy       not signed yet',
    ...shown.clusters.map(
      ({ id, cluster, members, unsafe_no_noise: noiseless }) =>
        `cluster      ${id ?? cluster}: ${typeof members === 'string' ? members : members.join(', ')}${noiseless ? '; rounds without noise are allowed' : ''}`,
    ),
    ...shown.clusters.flatMap(({ id, cluster, pairs }) =>
      pairs ? `pairs        ${id ?? cluster}: ${describePairs(pairs)}` : [],
    ),
    roster ? line('roster', `version ${roster.version}`, roster) : 'roster       not signed yet',
    ...shown.certificates.map(formatCertificate),
    freshness ? line('statement', `by ${freshness.signed_by}`, freshness) : 'statement    not signed yet',
    ...(key ? [line('online key', `serial ${key.serial}`, key)] : []),
  ];
}
