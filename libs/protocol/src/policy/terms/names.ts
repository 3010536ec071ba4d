/** The models and tasks whose combinations are a cluster's signed pairs. */
import { type ClusterPolicy } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';
import { type Term } from '../term';

/**
 * Lists the tasks that a node's detector can assign, separated by commas. It omits custom tasks and has a fixed order,
 * so two lists of tasks have the same effect on detection if their results are equal. Signed pairs always include the
 * general task.
 */
export const formatDetectableTasks = (names: readonly string[]): string =>
  DEFAULT_TASKS.filter((task) => task === GENERAL_TASK || names.includes(task)).join();

const listDetectedTasks = ({ periods }: ClusterPolicy): string | undefined => JSON.stringify(periods?.tasks);

export const models: Term<readonly string[]> = {
  scope: 'layout',
  option: {
    flags: '--models <names>',
    group: 'Recommended',
    help: 'the models of a new cluster',
    parse: ({ collect, nameList }) => collect(nameList),
  },
  default: null,
  retain: ({ cluster }) => cluster.layout?.pairs?.models,
  write: ({ layout }, value) => (layout.pairs.models = value),
  requires: null,
  since: null,
  protection: null,
  describe: (pairs) => `models ${pairs.models.join(', ')}`,
  wording: { show: ({ cluster }) => ({ models: cluster.layout?.pairs?.models.join(', ') ?? 'unsigned' }) },
  weaker: [],
};

export const tasks: Term<readonly string[]> = {
  scope: 'layout',
  option: {
    flags: '--tasks <names>',
    group: 'Setup',
    help: "the cluster's tasks in addition to general, which nodes may also detect; a change discards the current period",
    parse: ({ collect, nameList }) => collect(nameList),
  },
  default: null,
  retain: ({ cluster }) => cluster.layout?.pairs?.tasks,
  write: ({ layout }, value) => (layout.pairs.tasks = value),
  requires: null,
  // Periods list the tasks that nodes may detect. Nodes discard their current period whenever that list changes, so it
  // is retained if they would detect the same tasks anyway.
  finish({ cluster: { periods, layout }, before }) {
    if (!periods || !layout?.pairs) return;
    const earlier = before?.cluster.periods && (before.cluster.periods.tasks ?? []);
    const detectsSameTasks = earlier && formatDetectableTasks(earlier) === formatDetectableTasks(layout.pairs.tasks);
    periods.tasks = [...new Set(detectsSameTasks ? earlier : layout.pairs.tasks)];
  },
  since: null,
  protection: null,
  describe: (pairs) => `tasks ${pairs.tasks.join(', ')}`,
  wording: {
    show: ({ cluster }) => ({ tasks: cluster.layout?.pairs?.tasks.join(', ') ?? 'unsigned' }),
    warnAboutChange: (before, after) => [
      before.periods &&
        listDetectedTasks(before) !== listDetectedTasks(after) &&
        'nodes now detect other tasks, so they discard the current period',
    ],
  },
  weaker: [],
};
