/**
 * Seals the gateway's reports in `observations.db` under the store key, binding each value to its row. Without a store
 * key, values are stored unencrypted. Sealed values are BLOBs and plain values are TEXT, so they cannot be confused.
 */
import { createHmac } from 'node:crypto';
import { type AtRest, wipe } from '@secagg/crypto';
import { failpoint } from '@secagg/host/failpoint';
import { exitCodes, HostFault } from '@secagg/host/faults';
import { STANDALONE_ID, type StoreKey } from '@secagg/host/identity-file';
import { type Database, type SqlValue } from '@secagg/journal/sqlite';
import { type RowSeal, SEALED_TABLES, type SealedTable, unsealed } from '@secagg/node-feature/sealed-rows';
import { type RandomBytes, SecaggError } from '@secagg/schema';

const PAGE = 1000;
const DECODER = new TextDecoder();
/** Holds a short plaintext while it is sealed, because allocating memory costs more than the cipher. */
const scratch = Buffer.alloc(8192);

/** The result is valid until the next call. A UTF-16 code unit needs at most three bytes in UTF-8. */
const encodeText = (text: string): Uint8Array =>
  3 * text.length > scratch.length
    ? new TextEncoder().encode(text)
    : new Uint8Array(scratch.buffer, scratch.byteOffset, scratch.write(text));

export interface RowSealOptions {
  readonly storeKey: StoreKey;
  readonly router: string;
  readonly random: RandomBytes;
}

/**
 * Seals any rows that are unencrypted, under the previous key, or bound to the id that the node had without a fleet.
 * @throws {@link HostFault} if the rows are sealed under any other key
 */
export function openRowSeal(database: Database, options: RowSealOptions | undefined): RowSeal {
  const stored = database.get('SELECT sealed FROM digest_key WHERE id = 1')?.[0] as Uint8Array | undefined;
  if (!options) {
    if (stored)
      throw new HostFault(
        exitCodes.config,
        'observations.db is sealed under a store key, but no store key is configured',
      );
    return unsealed;
  }
  const { storeKey, router, random } = options;
  const owner = stored && opens(storeKey.sealing, stored, digestContext(STANDALONE_ID)) ? STANDALONE_ID : router;
  const digestKey = stored ? openDigestKey({ ...options, router: owner }, stored) : random(32);
  const seal = rowSeal(storeKey.sealing, router, digestKey);
  const before = storeKey.previous?.sealing;
  const needsSealing = !stored || owner !== router || (before && opens(before, stored, digestContext(router)));
  if (needsSealing)
    database.transaction(() => {
      const sealed = storeKey.sealing.seal(digestKey, digestContext(router));
      database.run('INSERT OR REPLACE INTO digest_key (id, sealed) VALUES (1, ?)', sealed);
      sealRows(database, stored ? rowSeal(storeKey.sealing, owner, digestKey) : unsealed, seal);
      // Digests use a separate key, which does not change when the store key is rotated.
      if (!stored) keyDigests(database, seal);
      failpoint('in-durable:observations-sealed');
    });
  failpoint('after-durable:observations-sealed');
  // secure_delete overwrites old content, but the write-ahead log still has it, even from a run that crashed here.
  if (needsSealing || before) database.checkpoint();
  return seal;
}

function opens(key: AtRest, sealed: Uint8Array, context: string): boolean {
  try {
    wipe(key.open(sealed, context));
    return true;
  } catch {
    return false;
  }
}

const digestContext = (router: string): string => `router.db/${router}/digest-key`;

function openDigestKey({ storeKey, router }: RowSealOptions, sealed: Uint8Array): Uint8Array {
  try {
    return storeKey.sealing.open(sealed, digestContext(router));
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    throw new HostFault(
      exitCodes.config,
      `observations.db is sealed under another store key, or does not belong to router ${router}`,
    );
  }
}

/** The contexts name `router.db` for compatibility with existing sealed rows. Do not change them. */
function rowSeal(key: AtRest, router: string, digestKey: Uint8Array): RowSeal {
  const buildContext = (table: SealedTable, id: number) => `router.db/${router}/${table}/${id}`;
  return {
    seal: (text, table, id) => {
      const plaintext = encodeText(text);
      try {
        return key.seal(plaintext, buildContext(table, id));
      } finally {
        wipe(plaintext);
      }
    },
    open: (stored, table, id) => {
      if (!(stored instanceof Uint8Array)) throw new SecaggError('cannot_open', `${table} ${id} is not sealed`);
      const plaintext = key.open(stored, buildContext(table, id));
      const text = DECODER.decode(plaintext);
      wipe(plaintext);
      return text;
    },
    keyedDigest: (digest) => new Uint8Array(createHmac('sha256', digestKey).update(digest).digest()),
  };
}

function sealRows(database: Database, before: RowSeal, seal: RowSeal): void {
  for (const table of SEALED_TABLES) {
    for (let last = 0; ;) {
      const page = database.all(
        `SELECT id, body FROM ${table} WHERE id > ? AND body IS NOT NULL ORDER BY id LIMIT ?`,
        last,
        PAGE,
      );
      for (const [id, body] of page as [number, SqlValue][]) {
        const text = before.open(body, table, id);
        database.run(`UPDATE ${table} SET body = ? WHERE id = ?`, seal.seal(text, table, id), id);
      }
      if (page.length < PAGE) break;
      last = page[PAGE - 1][0] as number;
    }
  }
}

function keyDigests(database: Database, seal: RowSeal): void {
  for (const [key, digest] of database.all('SELECT idempotency_key, digest FROM accepted_batch')) {
    database.run(
      'UPDATE accepted_batch SET digest = ? WHERE idempotency_key = ?',
      seal.keyedDigest(digest as Uint8Array),
      key,
    );
  }
  for (const [id, ...digests] of database.all(
    'SELECT id, key_digest, body_digest, entries_digest FROM accepted_signal',
  )) {
    const keyed = digests.map((digest) => digest && seal.keyedDigest(digest as Uint8Array));
    database.run(
      'UPDATE accepted_signal SET key_digest = ?, body_digest = ?, entries_digest = ? WHERE id = ?',
      ...keyed,
      id,
    );
  }
}
