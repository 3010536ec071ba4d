import { createSpan } from '../../../test/support/nested-spans';
import { SpanStore } from '../../../test/support/span-store';
import { useTestFolder } from '../../../test/support/test-directory';

const SPANS = 500;
const directory = useTestFolder();
const toSpanId = (level: number): string => (level + 2).toString(16).padStart(16, '0');

it('merges a deep chain with a few writes per span', async () => {
  const store = new SpanStore(directory());
  try {
    const spans = Array.from({ length: SPANS }, (_, level) => ({
      ...createSpan('1', level % 2 ? 'answer' : 'cached'),
      spanId: toSpanId(level),
      parentSpanId: toSpanId(level - 1),
    }));
    await store.send(spans.filter((_, level) => level % 2 === 1));
    await store.send(spans.filter((_, level) => level % 2 === 0));
    expect(store.readWaiting().m).toHaveLength(1);
    expect(store.tables.shared.database.get('SELECT total_changes()')?.[0]).toBeLessThan(20 * SPANS);
  } finally {
    store.tables.close();
  }
});
