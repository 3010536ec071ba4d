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
  /** Returns true if a field contains the mark of a call that the node made itself. */
  readonly hasOwnMark?: (field: unknown) => boolean;
}
