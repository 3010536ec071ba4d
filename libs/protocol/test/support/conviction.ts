import { misbehaviourKey } from '../../src/core/coordinator/standing';
import { type CoordinatorState } from '../../src/core/coordinator/state';

/**
 * Records that a router is proven to have sent an invalid input, without the cost of a round with proofs.
 * @returns a function that removes the record, which has the same effect as a new key
 */
export function convict({ misbehaviour, view }: CoordinatorState, party: string): () => void {
  const certificate = [...view.certificates.values()].find(({ id }) => id === party);
  if (!certificate) throw new Error(`${party} is not on the roster`);
  const proven = { kind: 'invalid-input', party, publicKey: certificate.public_key } as const;
  const key = misbehaviourKey(proven);
  misbehaviour.set(key, { id: key, proven: proven as never, evidence: new Uint8Array(), atMs: 0 });
  return () => void misbehaviour.delete(key);
}
