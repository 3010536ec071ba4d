/** Checks that the mark of a client's retry does not spread through a parent span. */
import {
  ARRIVAL_CALLS,
  ARRIVALS,
  createSpan,
  inEveryArrival,
  parent,
  RESPONSE,
} from '../../../test/support/nested-spans';
import { SpanStore } from '../../../test/support/span-store';
import { useTestFolder } from '../../../test/support/test-directory';

const directory = useTestFolder();
let store: SpanStore;
beforeEach(() => (store = new SpanStore(directory())));
afterEach(() => store.tables.close());

describe("when a parent covers a failed attempt and the client's quick retry", () => {
  const RETRY = { 'http.request.header.x-stainless-retry-count': '1' };

  it('counts the first attempt in every order of arrival', async () => {
    for (const [i, batches] of ARRIVALS.entries()) {
      const call = ARRIVAL_CALLS[i];
      const response = { 'gen_ai.response.id': `${RESPONSE['gen_ai.response.id']}-${i}` };
      const spans = [
        createSpan('11', 'serverError', { call, endMs: -600 }),
        createSpan('12', 'answer', { call, values: { ...response, ...RETRY } }),
        parent('answer', { call, values: response }),
      ];
      for (const batch of batches) await store.send(batch.map((index) => spans[index]));
    }
    expect(store.readWaiting()).toEqual(inEveryArrival('failure'));
  });
});
