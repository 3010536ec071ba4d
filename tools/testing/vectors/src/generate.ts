import { generateCarriedVectors } from './carried';
import { generateCommitmentVectors, generateCommitteeVectors } from './committees';
import { generateHashingVectors, generateMerkleVectors, generateMessageHashVectors } from './hashing';
import { generateLatticeVectors } from './lattice';
import { generateLayoutVectors } from './layouts';
import { generateMeasureVectors } from './measures';
import { generateEncryptionVectors, generateKeystreamVectors, generatePackingVectors } from './pad';
import { generatePresenceVectors } from './presence';
import { generateSealingVectors } from './sealing';
import { generateSignedPairVectors } from './signed-pairs';
import { generateVerifiedInputVectors } from './verified-inputs';

/** Generates the contents of all vector files, keyed by file name. The output is identical on every run and machine. */
export function generate(): Map<string, string> {
  return new Map(
    Object.entries({
      'hashing.json': generateHashingVectors(),
      'merkle.json': generateMerkleVectors(),
      'layouts.json': generateLayoutVectors(),
      'packing.json': generatePackingVectors(),
      'keystreams.json': generateKeystreamVectors(),
      'carried.json': generateCarriedVectors(),
      'committees.json': generateCommitteeVectors(),
      'commitments.json': generateCommitmentVectors(),
      'encryption.json': generateEncryptionVectors(),
      'lattice.json': generateLatticeVectors(),
      'measures.json': generateMeasureVectors(),
      'messages.json': generateMessageHashVectors(),
      'presence.json': generatePresenceVectors(),
      'sealing.json': generateSealingVectors(),
      'signed-pairs.json': generateSignedPairVectors(),
      'verified-inputs.json': generateVerifiedInputVectors(),
    }).map(([name, content]) => [name, `${format(JSON.parse(JSON.stringify(content, orderPairs)))}\n`]),
  );
}

const PAIR_MEMBERS = [
  'models',
  'tasks',
  'max_requests',
  'proofs',
  'minimum',
  'quota',
  'max_scores',
  'counts_clipping',
  'carry',
];

/** Lists the members of signed pairs in the order of the specification, whichever order the library sets them in. */
const orderPairs = (name: string, value: Record<string, unknown>): unknown =>
  name === 'pairs' ? { ...Object.fromEntries(PAIR_MEMBERS.map((member) => [member, undefined])), ...value } : value;

const LINE = 140;

/** Formats JSON with number arrays and short values on one line, so that a diff shows which case changed. */
function format(value: unknown, indent = ''): string {
  const flat = JSON.stringify(value);
  if (typeof value !== 'object' || value === null || indent.length + flat.length <= LINE) return flat;
  if (Array.isArray(value) && value.every((item) => typeof item === 'number')) return flat;
  const inner = `${indent}  `;
  if (Array.isArray(value)) return `[\n${value.map((item) => inner + format(item, inner)).join(',\n')}\n${indent}]`;
  const entries = Object.entries(value).map(([key, item]) => `${inner}${JSON.stringify(key)}: ${format(item, inner)}`);
  return `{\n${entries.join(',\n')}\n${indent}}`;
}
