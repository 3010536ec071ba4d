/**
 * The `suspicion` command, which lists routers that the coordinator suspects of repeatedly corrupting their groups'
 * sums.
 */
import { type SuspicionReport } from '@secagg/schema';
import { command } from './command';
import { clusterName } from '../fleet-directory/fleet-lookup';
import { alignColumns, CommandResult, pluralise } from '../base/output';
import { tokenFile } from '../requests/clients';
import { ROUND_FORMS } from '../terminal/forms/rounds';
import { clusterOption, FLEET_OR_NODE, fleetDir, urlArgument } from '../fleet-directory/fleet-options';
import { READER } from '../target/scope';

export const suspicionCommand = () =>
  command(
    'suspicion',
    "list routers that the coordinator suspects of repeatedly corrupting their groups' sums",
    ROUND_FORMS.suspicion,
    READER,
  )
    .argument(...urlArgument)
    .option(...clusterOption)
    .addOption(tokenFile())
    .addOption(fleetDir(FLEET_OR_NODE))
    .action(async (url, options, _output, target) => {
      const { cluster = target.onlyCluster() } = options;
      const report = await target.withCoordinator(url, options, (client) => client.suspicion(cluster));
      return new CommandResult(report, formatReport(report, clusterName(report.cluster, target.fleet)).join('\n'));
    });

const HEADINGS = ['router', 'rounds', 'flagged', 'base rate', 'p-value', 'named in', 'excluded until'];
const percent = (share: number): string => `${(100 * share).toFixed(0)}%`;

function formatReport({ rounds, suspects, routers, ...report }: SuspicionReport, cluster: string): string[] {
  const { latest_round, min_rounds, error_probability, quarantine_rounds } = report;
  const named = routers.filter(({ named_in_round }) => named_in_round !== null);
  return [
    `cluster ${cluster}: ${pluralise(rounds, 'round')} ` +
      `counted${rounds > 0 ? `, latest ${latest_round}` : ''}; ${suspects.length} of ${routers.length} ` +
      'routers named as suspects',
    `  routers are scored after ${min_rounds} rounds; the probability of ever suspecting an honest ` +
      `router is at most ${error_probability}`,
    quarantine_rounds > 0
      ? `  quarantine: ${pluralise(quarantine_rounds, 'round')}`
      : '  quarantine: none in the policy',
    ...(named.length > 0 ? table([HEADINGS, ...named.map(formatRow)]) : []),
  ];
}

const formatRow = (entry: SuspicionReport['routers'][number]): string[] => [
  entry.router,
  String(entry.rounds),
  percent(entry.flagged_share),
  percent(entry.base_rate),
  entry.p_value.toExponential(1),
  `round ${entry.named_in_round}`,
  entry.quarantined_until_round === null ? '-' : `round ${entry.quarantined_until_round}`,
];

const table = (rows: readonly (readonly string[])[]): string[] => alignColumns(rows).map((line) => `  ${line}`);
