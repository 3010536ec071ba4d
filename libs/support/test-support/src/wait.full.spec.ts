import { pollUntil, eventually, until } from './wait';

it('polls until the condition is true', async () => {
  let polls = 0;
  await until(() => (polls += 1) === 3);
  await eventually('the fifth', async () => (polls += 1) >= 5);
  expect(polls).toBe(5);
});

it('describes the condition in the timeout error', async () => {
  await expect(eventually('the end', () => false, 0)).rejects.toThrow('timed out waiting for: the end');
  await expect(until(() => 1 > 2, 0)).rejects.toThrow('1 > 2');
  expect(await pollUntil(() => false, 0)).toBe(false);
});

it('propagates errors thrown by the condition', async () => {
  await expect(
    until(() => {
      throw new Error('broken');
    }),
  ).rejects.toThrow('broken');
});
