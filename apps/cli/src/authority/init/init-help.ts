/** Groups the options in `fleet init --help`, with those of the recommended fleet first. */
import { getFlag, OPTION_TERMS } from '@secagg/protocol/internal/policy/all-terms';
import { type HelpGroup } from '@secagg/protocol/internal/policy/term';
import { type Command, Help, type Option } from 'commander';

/** The options that are not terms of the policy. A term declares its own group. */
const OTHER_OPTIONS: Readonly<Record<HelpGroup | 'Detecting regressions' | 'Vectors', string>> = {
  Recommended: 'coordinator nodes',
  Setup: 'owners allow-http dir dry-run dev',
  'Detecting regressions': 'watch judge routers',
  Privacy: 'decay delta',
  Inputs: '',
  Cluster: 'cluster salt',
  Committee: '',
  'Signed documents': '',
  Vectors: 'vector-length l2-bound max-examples max-participants round-s',
};

const GROUPS = Object.entries(OTHER_OPTIONS).map(([group, others]) => {
  const terms = OPTION_TERMS.filter(([, { option }]) => option.group === group).map(([, term]) =>
    getFlag(term).slice(2),
  );
  return { heading: `${group}:`, names: [...others.split(' '), ...terms] };
});

const ORDER = GROUPS.flatMap(({ names }) => names);

/** An option without a group, such as `--json`, is listed last. */
const getPosition = (option: Option): number =>
  ORDER.includes(option.name()) ? ORDER.indexOf(option.name()) : ORDER.length;

export function groupInitOptions(init: Command): Command {
  for (const { heading, names } of GROUPS)
    for (const option of init.options) if (names.includes(option.name())) option.helpGroup(heading);
  const help = new Help();
  return init.configureHelp({
    visibleOptions: (command) => help.visibleOptions(command).sort((a, b) => getPosition(a) - getPosition(b)),
    // By default, the groups follow the order in which their options were added.
    groupItems: (_added, visible, getGroup) => help.groupItems(visible, visible, getGroup),
  });
}
