import { ACTIVE_WINDOW_MS, RouterActivity } from './router-activity';

function poll(activity: RouterActivity, origin: 'signed' | 'unsigned', markMs: number, atMs: number): RouterActivity {
  if (origin === 'signed') activity.recordSignature('a', atMs);
  activity.recordPoll('a', 'cluster', undefined, atMs);
  activity.recordMark('a', { markMs, atMs });
  return activity;
}

describe('a signed poll', () => {
  it('replaces a lower unsigned mark immediately', () => {
    const activity = poll(poll(new RouterActivity(), 'unsigned', 0, 1000), 'signed', 500, 1001);
    expect(activity.listMarks('cluster', 1001).get('a')?.markMs).toBe(500);
  });

  it('prevails over a later unsigned poll at another replica', () => {
    const replicas = [poll(new RouterActivity(), 'signed', 500, 1000), poll(new RouterActivity(), 'unsigned', 0, 2000)];
    const shared = replicas.flatMap((replica) => replica.serialize(2000));
    for (const replica of replicas) {
      replica.merge(shared);
      expect(replica.get('a')).toMatchObject({ signedMs: 1000, lastMs: 1000, mark: { markMs: 500 } });
    }
  });

  it('does not exclude a downgraded node forever', () => {
    const activity = poll(new RouterActivity(), 'signed', 500, 1000);
    expect([0, 1].map((ms) => activity.isSigning('a', 1000 + ACTIVE_WINDOW_MS + ms))).toEqual([true, false]);
  });
});
