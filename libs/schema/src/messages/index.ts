export * from './define';
export * from './epoch';
export * from './evidence';
export { type Signed, signedMessage, type PrivacyUnit } from './fields';
export * from './fleet';
export * from './freshness';
export * from './operator';
export * from './round';
export * from './total';
export {
  type AttestedOutcome,
  type DecisionProof,
  type HeaderLeaf,
  type InclusionProof,
  type Standing,
  type Transcript,
  transcriptMessage,
} from './transcript';
export * from './work';
