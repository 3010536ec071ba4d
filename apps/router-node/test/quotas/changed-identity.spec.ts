/** Tests the documented limit that a store forgets its request ids when it opens with another identity key. */
import { random } from '@secagg/test-support/random';
import { CLUSTER, next, open, report, runRound, score, sign, store } from './quota-store';

it.each([
  ['recognises a request', 'the same', { samples: 1, quality_samples: 1 }],
  ['counts a request twice and loses its score', 'another', { samples: 2, quality_samples: 0 }],
])('%s with %s identity key', async (_, key, sums) => {
  await open(sign(true));
  await report('a', 1);
  const { secretKey } = store.identity;
  if (key === 'another') Object.assign(store.identity, { secretKey: random(32) });
  await store.restart(CLUSTER);
  // The round needs the key that the roster lists.
  Object.assign(store.identity, { secretKey });
  await score(0, 1);
  expect((await runRound('unused'))['a:general']).toMatchObject({ samples: 1, quality_samples: sums.quality_samples });
  next.sequence = 0;
  await report('a', 1);
  expect((await runRound())['a:general']).toMatchObject({ samples: sums.samples });
});
