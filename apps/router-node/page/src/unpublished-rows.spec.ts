import { type TaskRow } from '@secagg/dashboard/models/task-groups';
import { listUnpublishedRows } from './unpublished-rows';

const estimate = { value: 0.5, error: 0, low: 0.5, high: 0.5 };
const estimates = {
  total_samples: estimate,
  success_rate: estimate,
  quality_score: estimate,
  cost_efficiency: estimate,
};
const pair = { model: 'm', task: 'chat', total_samples: 10, estimates };
const cell = { text: '1', sortValue: 1 };
const cells = {
  total_samples: cell,
  success_rate: cell,
  own_success: cell,
  quality_score: cell,
  cost_efficiency: cell,
};
const row: TaskRow = { name: 'm', task: 'chat', cells };

it("omits a pair whose values are all in the fleet's row", () =>
  expect(listUnpublishedRows([pair], [row])).toEqual([]));

it.each<[string, Partial<TaskRow>]>([
  ['another model', { name: 'other' }],
  ['another task', { task: 'code' }],
  ['all tasks', { task: undefined }],
  ["only other members' requests", { cells: { ...cells, own_success: undefined } }],
  ['no cost', { cells: { ...cells, cost_efficiency: undefined } }],
  ['a reason instead of a quality', { cells: { ...cells, quality_score: { text: 'not decrypted' } } }],
])("retains a pair if the fleet's row has %s", (_, changes) =>
  expect(listUnpublishedRows([pair], [{ ...row, ...changes }])).toMatchObject([{ name: 'm', task: 'chat' }]),
);
