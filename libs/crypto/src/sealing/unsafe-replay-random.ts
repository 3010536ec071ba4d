import { type RandomBytes, SecaggError } from '@secagg/schema';
import { checkByteList } from '@secagg/schema/internal/bytes';

/**
 * UNSAFE: use only for test vectors. Returns a fake random source that replays the given byte strings in order, so that
 * a seal can be reproduced exactly. Sealing two messages with the same bytes reveals the XOR of the plaintexts and
 * enables forgery.
 *
 * @throws SecaggError `internal` if the requested length differs from that of the next byte string, or none is left.
 */
export function unsafeReplayRandom(...recorded: readonly Uint8Array[]): RandomBytes {
  checkByteList('recorded', recorded);
  let next = 0;
  return (length) => {
    const bytes = recorded[next++];
    if (bytes?.length !== length) {
      throw new SecaggError(
        'internal',
        `recorded random value ${next} has ${bytes?.length ?? 'no'} bytes, but ${length} were requested`,
      );
    }
    return bytes.slice();
  };
}
