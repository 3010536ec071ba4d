/** The node's settings that affect how reports are read. */
import { taskSchema } from '@secagg/schema/internal/signal/key';
import { TASKS } from '@secagg/tasks';
import { SAFE_TASKS } from '@secagg/tasks/internal/find-task';
import * as z from 'zod';

const attribute = z.string().min(1).max(256);

export const formatSettings = {
  defaultTask: taskSchema
    .default('general')
    .describe('Task to assign to requests from LiteLLM and OpenTelemetry that do not name one.'),
  foundTasks: z
    .array(z.enum([...TASKS, 'none']))
    .default([...SAFE_TASKS])
    .describe(
      'Tasks to detect from the text of requests that do not name one, if the catalogue lists them. `none` ' +
        'disables detection.',
    ),
  countRateLimits: z
    .boolean()
    .default(true)
    .describe('Whether a 429 from the provider counts as a failure of the model.'),
  taskAttribute: attribute
    .default('secagg.task')
    .describe('OpenTelemetry span attribute that contains the task. It takes precedence over gen_ai.prompt.name.'),
  requesterAttribute: attribute
    .describe('OpenTelemetry span attribute that identifies the requester if litellm.end_user.id is absent.')
    .optional(),
  evaluation: attribute
    .describe(
      'Name of the only OpenTelemetry evaluation whose scores count as quality. The default is `quality`. It also ' +
        'needs `evaluationScale`.',
    )
    .optional(),
  evaluationScale: z
    .string()
    .regex(/^-?\d+(\.\d+)?\.\.-?\d+(\.\d+)?$/, { error: 'must be the worst and the best score, such as 1..5' })
    .refine((scale) => Number(scale.split('..')[0]) !== Number(scale.split('..')[1]), {
      error: 'must be two different scores',
    })
    .describe(
      'Worst and best score of that evaluation, such as 1..5 or 0..1. Without this setting, no OpenTelemetry ' +
        'evaluation counts. Scores outside the scale are dropped.',
    )
    .optional(),
};

export interface FormatSettings extends z.output<z.ZodObject<typeof formatSettings>> {
  readonly standalone?: boolean;
  /** Returns true if a field contains the tag of a call that the node made itself. */
  readonly hasOwnTag?: (field: unknown) => boolean;
}
