/**
 * The `cluster` commands, which reconfigure a running coordinator. They edit its configuration file, so they must run
 * on the same machine. The commands for models and tasks publish a policy instead.
 */
import { command, group } from './command';
import { clusterName, parseCluster } from '../fleet-directory/fleet-lookup';
import { count, parseNameArguments } from '../base/parse';
import { fleetJudgeOption } from '../authority/policy/fleet-watch';
import { addNames, type NameKind, removeNames, warnAboutNames } from '../authority/policy/catalogue-names';
import { addVectorOptions } from '../authority/policy/vector-options';
import { addConfigOptions, readClusters, apply } from '../authority/clusters/configuration';
import { watchModels, changeNames, setVector, stopSchedule, changeCluster } from '../authority/clusters/changes';
import { type TerminalForm } from '../terminal/form';
import { FLEET_FORMS } from '../terminal/forms/fleet';
import { cluster } from '../fleet-directory/fleet-options';
import { inputFile } from '../base/parameter-roles';

const createChangeCommand = <Result extends object>(name: string, what: string, form: TerminalForm<Result>) =>
  addConfigOptions(command(name, what, form)).option(
    '--cluster <name>',
    "cluster to change (default: the fleet's only cluster)",
    cluster,
  );

const createNameCommands = (kind: NameKind) => [
  createChangeCommand(`add-${kind}`, `add ${kind}s to future rounds`, FLEET_FORMS[`cluster add-${kind}`])
    .argument(`<${kind}s...>`)
    .option('--new', `add the ${kind} even if its name differs from an existing one only in case or spacing`)
    .action((args, options, output, { fleet }) => {
      const names = parseNameArguments(args);
      for (const warning of warnAboutNames(kind, names)) output.err(`warning: ${warning}`);
      return changeNames(fleet, kind, options, (before) => addNames(kind, before, names, options.new));
    }),
  createChangeCommand(`remove-${kind}`, `remove ${kind}s from future rounds`, FLEET_FORMS[`cluster remove-${kind}`])
    .argument(`<${kind}s...>`)
    .action((names, options, _output, { fleet }) =>
      changeNames(fleet, kind, options, (before) => {
        // Earlier releases stored names such as `a;b` and `["a"]`, which are not valid in a list.
        const stored = names.filter((name) => before.includes(name));
        const others = parseNameArguments(names.filter((name) => !before.includes(name)));
        return removeNames(kind, before, [...stored, ...others]);
      }),
    ),
];

export const clusterCommand = () =>
  group(
    'cluster',
    'change the catalogue, schedule and plans of a running coordinator',
    ...createNameCommands('model'),
    ...createNameCommands('task'),
    createChangeCommand(
      'watch',
      'set the models that members compare in daily rounds, to detect regressions',
      FLEET_FORMS['cluster watch'],
    )
      .argument('<models...>')
      .option(...fleetJudgeOption)
      .action((args, options, output, { fleet }) => {
        const models = parseNameArguments(args);
        for (const warning of warnAboutNames('model', models)) output.err(`warning: ${warning}`);
        return watchModels(fleet, models, options, output);
      }),
    createChangeCommand(
      'unwatch',
      'stop the shared comparisons; the schedule stays',
      FLEET_FORMS['cluster unwatch'],
    ).action(async (options, output, { fleet }) => {
      const { cluster } = await changeCluster(fleet, options, output, ({ watch: _watch, ...entry }) => entry);
      return { cluster: clusterName(cluster, fleet), watch: 'off' };
    }),
    addVectorOptions(
      createChangeCommand(
        'set-vector',
        'make a cluster sum arbitrary vectors, or change its vector or schedule',
        FLEET_FORMS['cluster set-vector'],
      ),
    )
      .option(
        '--rounds <n>',
        'stop the schedule once this many rounds in total are published, or 0 for no limit; the cost per round stays',
        count,
      )
      .action((options, output, { fleet }) => setVector(fleet, options, output)),
    createChangeCommand(
      'stop-schedule',
      'stop starting the rounds of a vector cluster; a round in progress finishes',
      FLEET_FORMS['cluster stop-schedule'],
    ).action((options, output, { fleet }) => stopSchedule(fleet, options, output)),
    addConfigOptions(
      command(
        'apply',
        "replace all clusters with those in a file, in the configuration's format; accepts names instead of " +
          'hashes',
        FLEET_FORMS['cluster apply'],
      ).argument('<file>', '{ "clusters": [ .. ] }', inputFile),
    ).action(async (file, options, output, { fleet }) => {
      const named = readClusters(file).clusters.map((entry) => ({
        ...entry,
        cluster: parseCluster(entry.cluster, fleet),
      }));
      const applied = await apply(fleet, options, output, () => named);
      return { clusters: applied.map((entry) => clusterName(entry.cluster, fleet)) };
    }),
  );
