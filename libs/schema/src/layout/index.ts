export * from './encode';
export * from './decode';
export * from './round-defaults';
export * from './fields';
export * from './layout';
export * from './noisy-values';
export * from './request-norm';
export * from './vector';
