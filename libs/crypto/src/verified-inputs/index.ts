export {
  coarsenFields,
  findTermsProblem,
  type InputTerms,
  offsetBounds,
  TRUNCATION_PROBABILITY,
  type VectorBounds,
  verifiedRequestNorm,
  verifiedWordBits,
} from './bounds';
export { type ProofContext } from './challenges';
export * from './proof-system';
