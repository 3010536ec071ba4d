/**
 * The modules that do not need zod. The package has them in a file of their own, so that `@secagg/crypto` and
 * `@secagg/metrics` load quickly (docs/design/adr/0158-light-libraries.md). Only the build imports this file.
 */
export * from './bytes';
export * from './evidence-kinds';
export * from './options';
export * from './problems';
export * from './readiness';
export * from './time-units';
