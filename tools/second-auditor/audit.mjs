// The released path of the second auditor. The implementation is in tools/testing/second-auditor.
export * from '../testing/second-auditor/audit.mjs';
