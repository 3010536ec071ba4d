/** Tests how both databases store and stream transcripts. */
import { type Bytes } from '@secagg/schema';
import { PAGE_BYTES } from '../src/store/transcript-parts';
import { PRUNE_BYTES } from '../src/store/transcript-store';
import { createPublishedRound } from './support/published-round';
import { all, bytes, kinds, sliceBytes, useDatabase } from './support/stores';

const published = createPublishedRound();

describe.each(kinds)('transcripts on %s', (_name, place, open) => {
  const opened = useDatabase(place, open);
  const readParts = () => opened.db.selectFrom('transcript_parts').selectAll().execute();

  it('returns a transcript until it is pruned, and retains its signal', async () => {
    const record = { key: 'a/1', cluster: 'a', round: 1, phase: 'published' as const, contributions: 2 };
    const transcript = bytes(100_001);
    await opened.store.finishRound({ ...record, finishedAtMs: 1000 }, { transcript, signal: '{"round":1}' });
    await opened.reopen();
    expect(await opened.store.transcripts.read('a/1')).toEqual(transcript);
    expect(await opened.store.finishedRound('a/1')).toEqual({ ...record, finishedAtMs: 1000 });
    expect(await opened.store.pruneTranscripts(1000)).toBe(0);
    expect(await opened.store.pruneTranscripts(1001)).toBe(1);
    expect(await opened.store.transcripts.read('a/1')).toBeUndefined();
    expect(await opened.store.latestSignal('a')).toBe('{"round":1}');
  });

  describe('with a transcript of several pages', () => {
    const { record, outline, contributions, expected } = published;
    const { key } = record;
    const isExpected = (actual: Bytes = bytes(0)) => Buffer.compare(actual, expected) === 0;
    const openDownload = async () => (await opened.store.transcripts.open(key))!;
    beforeEach(() => opened.db.insertInto('contributions').values(contributions).execute());

    it('streams the canonical encoding from one row per ciphertext', async () => {
      await opened.store.finishRound(record, outline);
      await opened.db.deleteFrom('contributions').execute();
      const { length, bufferBytes, chunks } = await openDownload();
      const pages = await all(chunks);
      expect(isExpected(Buffer.concat(pages))).toBe(true);
      expect(length).toBe(expected.length);
      expect(Math.max(...pages.map((page) => page.length))).toBeLessThanOrEqual(bufferBytes);
      expect(bufferBytes).toBeLessThan(length);
      expect((await readParts()).filter(({ ciphertext }) => ciphertext)).toHaveLength(contributions.length);
    });

    it('sends the stored values without copying them into pages', async () => {
      await opened.store.finishRound(record, outline);
      const chunks = await all((await openDownload()).chunks);
      expect(chunks).toHaveLength((await readParts()).length + contributions.length);
    });

    it('reads the outline without the ciphertexts', async () => {
      await opened.store.finishRound(record, outline);
      expect(Buffer.compare((await opened.store.transcripts.readOutline(key))!, outline.transcript)).toBe(0);
    });

    it('splits framing that is longer than a page', async () => {
      await opened.store.finishRound(record, { transcript: expected });
      expect(await readParts()).toHaveLength(Math.ceil(expected.length / PAGE_BYTES));
      expect(isExpected(await opened.store.transcripts.read(key))).toBe(true);
    });

    it('stores one copy if two replicas finish the round', async () => {
      await Promise.all([1, 2].map((finishedAtMs) => opened.store.finishRound({ ...record, finishedAtMs }, outline)));
      expect(isExpected(await opened.store.transcripts.read(key))).toBe(true);
    });

    it('stores nothing if a contribution is missing', async () => {
      await opened.db.deleteFrom('contributions').where('router', '=', outline.gaps!.at(-2)!.router).execute();
      await expect(opened.store.finishRound(record, outline)).rejects.toThrow();
      expect(await opened.store.finishedRound(key)).toBeUndefined();
      expect(await readParts()).toHaveLength(0);
    });

    it('fails a download whose transcript is pruned', async () => {
      await opened.store.finishRound(record, outline);
      const { chunks } = await openDownload();
      await chunks[Symbol.asyncIterator]().next();
      expect(await opened.store.pruneTranscripts(record.finishedAtMs + 1)).toBe(1);
      await expect(all(chunks)).rejects.toMatchObject({ code: 'not_found' });
      expect(await readParts()).toHaveLength(0);
    });
  });

  describe('with a transcript that takes two steps to prune', () => {
    const pruneOneStep = () => opened.store.pruneTranscripts(2, () => true);
    beforeEach(async () => {
      // The second page of a download has two parts, and the first step deletes only one of them.
      const offsets = [0, PRUNE_BYTES - 1, PRUNE_BYTES, PRUNE_BYTES + 1];
      const parts = offsets
        .slice(0, -1)
        .map((start, i) => ({ round_key: 'a/1', start, framing: bytes(offsets[i + 1] - start) }));
      await opened.db
        .insertInto('transcripts')
        .values({ round_key: 'a/1', finished_at_ms: 1, body: bytes(0) })
        .execute();
      await opened.db.insertInto('transcript_parts').values(parts).execute();
    });

    it('hides the remainder, and deletes it after a restart', async () => {
      expect(await pruneOneStep()).toBe(0);
      await opened.reopen();
      expect(await readParts()).toHaveLength(1);
      expect(await opened.store.transcripts.open('a/1')).toBeUndefined();
      expect(await opened.store.transcripts.readOutline('a/1')).toBeUndefined();
      expect(await opened.store.pruneTranscripts(2)).toBe(1);
      expect(await readParts()).toHaveLength(0);
    });

    it('fails a download instead of skipping deleted bytes', async () => {
      const chunks = (await opened.store.transcripts.open('a/1'))!.chunks[Symbol.asyncIterator]();
      await chunks.next();
      await pruneOneStep();
      await expect(chunks.next()).rejects.toMatchObject({ code: 'not_found' });
    });

    it('lets the event loop run between steps', async () => {
      const otherWork = jest.fn();
      setImmediate(otherWork);
      await opened.store.pruneTranscripts(2);
      expect(otherWork).toHaveBeenCalled();
    });

    it('lets two replicas prune concurrently', async () => {
      const counts = await Promise.all([1, 2].map(() => opened.store.pruneTranscripts(2)));
      expect(counts[0] + counts[1]).toBe(1);
      expect(await readParts()).toHaveLength(0);
    });
  });

  it('reads a transcript that an earlier release stored as one value', async () => {
    const body = bytes(2 * sliceBytes + 1);
    await opened.db.insertInto('transcripts').values({ round_key: 'a/1', finished_at_ms: 1, body }).execute();
    expect(await opened.store.transcripts.read('a/1')).toEqual(body);
    expect(await opened.store.transcripts.readOutline('a/1')).toEqual(body);
  });

  it("shares one copy of an earlier release's transcript between downloads", async () => {
    const body = bytes(2 * sliceBytes + 1);
    await opened.db.insertInto('transcripts').values({ round_key: 'a/1', finished_at_ms: 1, body }).execute();
    const downloads = await Promise.all([1, 2].map(async () => (await opened.store.transcripts.open('a/1'))!));
    const [first, second] = await Promise.all(downloads.map(({ chunks }) => all(chunks)));
    expect(Buffer.compare(Buffer.concat(first), body)).toBe(0);
    expect(second[0] === first[0]).toBe(true);
    expect(downloads[0].sharedBuffer).toHaveLength(body.length);
    expect(downloads[1].sharedBuffer).toBe(downloads[0].sharedBuffer);
    await opened.store.pruneTranscripts(2);
    expect(await opened.store.transcripts.open('a/1')).toBeUndefined();
  });
});
