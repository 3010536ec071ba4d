import { type TASKS } from '@secagg/tasks';

/** The node's settings that affect how reports are read. */
export interface FormatSettings {
  readonly countRateLimits: boolean;
  readonly defaultTask: string;
  readonly foundTasks: readonly ((typeof TASKS)[number] | 'none')[];
  readonly standalone?: boolean;
  readonly taskAttribute: string;
  readonly requesterAttribute?: string;
  readonly evaluation?: string;
  readonly evaluationScale?: string;
}
