import { type Bytes } from '@secagg/schema';
import { decodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { answerBodyMessage } from '@secagg/schema/internal/messages/round';
import { openSqlite } from '../../src/store/sqlite';

/** Returns every keystream sum that a member has sent, because the journal stores each of them. */
export async function readStoredPieces(path: string): Promise<Bytes[]> {
  const { db, close } = await openSqlite(path);
  const rows = await db.selectFrom('journal').select('body').where('type', '=', 'answer-received').execute();
  await close();
  return rows.flatMap(({ body }) => {
    const { bytes } = decodeCanonical(new Uint8Array(body)) as { bytes: Bytes };
    return answerBodyMessage.decode(bytes).pieces.map(({ words }) => words);
  });
}
