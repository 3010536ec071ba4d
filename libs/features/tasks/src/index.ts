export { findTask, type Task, TASKS } from './find-task';

export * from './compat';
