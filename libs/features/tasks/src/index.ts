export { findTask, type Task, TASKS } from './find-task';
