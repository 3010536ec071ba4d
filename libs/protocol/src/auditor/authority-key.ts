import { type Bytes, SecaggError } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { decodeHexKey } from '@secagg/schema/internal/key-text';

/**
 * Decodes an authority key file, which contains 64 hexadecimal digits. It ignores surrounding white space and a byte
 * order mark.
 * @throws SecaggError `invalid` for any other content.
 */
export function decodeAuthorityKey(bytes: Bytes): Bytes {
  checkBytes('bytes', bytes);
  const key = decodeHexKey(bytes);
  if (!key) throw new SecaggError('invalid', 'invalid authority key: expected 64 hexadecimal digits');
  return key;
}
