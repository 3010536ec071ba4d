/** Describes how a node's waiting requests match the catalogue. */
import { type NameReport } from '@secagg/client';

const VERDICT_LABELS: Readonly<Record<NameReport['keys'][number]['verdict'], string>> = {
  listed: 'in the catalogue',
  unknown_model: 'the model is not in the catalogue',
  unknown_task: 'the task is not in the catalogue',
  unknown_pair: 'the catalogue has the model and the task, but not as a pair',
  no_catalogue: 'no catalogue is known yet',
  no_key: 'invalid name: a task must not contain ":"',
};

/** The maximum number of catalogue names to print. `--json` includes all of them. */
const MAX_NAMES = 50;

function formatNames(what: string, names: readonly string[] = []): string[] {
  const more = names.length > MAX_NAMES ? `, and ${names.length - MAX_NAMES} more` : '';
  return names.length === 0 ? [] : [`${what} in the catalogue: ${names.slice(0, MAX_NAMES).join(', ')}${more}`];
}

export function formatReport({ catalogue, listed, unlisted, keys, models, tasks }: NameReport): string[] {
  const known = {
    announced: 'from the last round',
    planned: "from the coordinator's plan (no round has been announced yet)",
  };
  return [
    `catalogue: ${catalogue === null ? 'not known yet' : known[catalogue]}`,
    `waiting observations: ${listed} in the catalogue, ${unlisted} not`,
    ...keys.map(({ key, waiting, counts_as: name, verdict, nearest }) =>
      [
        `${String(waiting).padStart(9)}  ${key}`,
        ...(name === key ? [] : [`counts as ${name}`]),
        VERDICT_LABELS[verdict],
        ...(nearest === undefined ? [] : [`do you mean ${nearest}?`]),
      ].join(', '),
    ),
    ...(unlisted > 0 ? [...formatNames('models', models), ...formatNames('tasks', tasks)] : []),
  ];
}
