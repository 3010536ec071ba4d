/** Groups the options in `fleet init --help`, with those of the recommended fleet first. */
import { type Command, Help, type Option } from 'commander';

const GROUPS: Readonly<Record<string, string>> = {
  'Recommended:': 'coordinator nodes models',
  'Setup:': 'owners tasks every-s readers allow-http dir dry-run dev',
  'Detecting regressions:': 'watch judge routers',
  'Privacy:':
    'epsilon delta rounds decay budget-epsilon budget-days budget-protects unit min-participants ' +
    'min-routers-per-pair quotas assumed-colluders periods require-noise unsafe-no-noise',
  'Inputs:':
    'input measures requests-per-pair max-scores-per-pair max-latency-s max-usd-per-million-tokens ' +
    'verified-inputs quarantine-rounds misbehaviour',
  'Cluster:': 'cluster salt members',
  'Committee:': 'candidates committee threshold max-per-organisation max-epoch-hours suites sealing',
  'Signed documents:': 'valid-days freshness-hours freshness-grace-hours clock-tolerance-s',
  'Vectors:': 'vector-length l2-bound max-examples max-participants round-s',
};

const ORDER = Object.values(GROUPS).flatMap((names) => names.split(' '));

/** An option without a group, such as `--json`, is listed last. */
const getPosition = (option: Option): number =>
  ORDER.includes(option.name()) ? ORDER.indexOf(option.name()) : ORDER.length;

export function groupInitOptions(init: Command): Command {
  for (const [heading, names] of Object.entries(GROUPS))
    for (const option of init.options) if (names.split(' ').includes(option.name())) option.helpGroup(heading);
  const help = new Help();
  return init.configureHelp({
    visibleOptions: (command) => help.visibleOptions(command).sort((a, b) => getPosition(a) - getPosition(b)),
    // By default, the groups follow the order in which their options were added.
    groupItems: (_added, visible, getGroup) => help.groupItems(visible, visible, getGroup),
  });
}
