/**
 * Hashes the names of reports, so that the store never contains a gateway's ids. The results are stored, so they must
 * never change.
 *
 * A name has the form `kind:id`, optionally followed by a time such as `@1700000000` or `~850000000`. One report has
 * several names for each of its ids. They share one keyed hash of the id, which is the expensive part. A hashed name is
 * the id's prefix followed by a hash of the kind, the time and the part of the id's hash that is never stored.
 */
import { hash as digestOf } from 'node:crypto';
import { type RequesterHash } from '../rows/requester-hash';

/** The first character of hashes in the current format. Hashes in the earlier format never start with it. */
export const FORMAT_MARKER = '~';
const STORED_ID_CHARACTERS = 6;
/** The length of the prefix with which all hashed names of one id start. */
export const ID_PREFIX_LENGTH = FORMAT_MARKER.length + STORED_ID_CHARACTERS;
const SUFFIX_LENGTH = 16;

interface HashedId {
  readonly idPrefix: string;
  readonly secret: string;
}

/** Hashes the name of a request or of a waiting score that an earlier release stored. */
export const hashWholeName = (hash: RequesterHash, name: string): string => hash(`request ${name}`);

/** Caches the hash of each id, so use one instance per batch. */
export class NameHasher {
  private readonly ids = new Map<string, HashedId>();

  constructor(private readonly hash: RequesterHash) {}

  hashName(name: string): string {
    const idStart = findIdStart(name);
    const timeStart = findTimeStart(name);
    const { idPrefix, secret } = this.hashId(name.slice(idStart, timeStart));
    const suffix = digestOf('sha256', secret + name.slice(0, idStart) + name.slice(timeStart), 'base64url');
    return idPrefix + suffix.slice(0, SUFFIX_LENGTH);
  }

  /** Returns the start of the hashed name, which costs less than the whole. */
  getIdPrefix(name: string): string {
    return this.hashId(name.slice(findIdStart(name), findTimeStart(name))).idPrefix;
  }

  private hashId(id: string): HashedId {
    let hashed = this.ids.get(id);
    if (hashed === undefined) {
      const hash = this.hash(`request id ${id}`);
      hashed = {
        idPrefix: FORMAT_MARKER + hash.slice(0, STORED_ID_CHARACTERS),
        secret: hash.slice(STORED_ID_CHARACTERS),
      };
      this.ids.set(id, hashed);
    }
    return hashed;
  }
}

const findIdStart = (name: string): number => name.indexOf(':') + 1;

/** Returns the position of a final `@` or `~` with digits, or the name's length if it has no time. */
function findTimeStart(name: string): number {
  let at = name.length - 1;
  while (name[at] >= '0' && name[at] <= '9') at--;
  const hasTime = at < name.length - 1 && (name[at] === '@' || name[at] === '~');
  return hasTime ? at : name.length;
}
