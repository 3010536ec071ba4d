/** Prints which arithmetic this process selects, and the digest of a fixed contribution. */
import { hash } from 'node:crypto';
import { InputProofs } from '../../src/verified-inputs/proof-system';
import { padKernel } from '../../src/kernel';
import { committee, context, seededRandom, seeds } from './fixture';
import { createPairTerms } from './pair-fixture';

const terms = createPairTerms({ keys: Array.from({ length: 40 }, (_, i) => `m:task-${i}`) });
const vector = new Float64Array(terms.layout.keys.length * terms.layout.fields.length);
const noise = vector.map((_, i) => ((i * 37) % 61) - 30);
const proofs = InputProofs.create(terms, committee, 47);
const { ciphertext } = proofs.prove(context, { vector, noise }, seeds, seededRandom('blinds'));

const { kind, call } = padKernel();
const { isFused } = call as unknown as { isFused: { value: number } };
console.log(JSON.stringify({ kind, isFused: isFused.value === 1, digest: hash('sha256', ciphertext) }));
