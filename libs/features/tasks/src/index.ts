export { findTask, type Task, TASKS } from './find-task';

export * from './low-level';
export * from './compat';
