/** Checks the announcements of a coordinator across all of its databases and keys. */
import { type ProxiedAnswer } from '@secagg/fixtures/proxy';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type Signed } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { workMessage } from '@secagg/schema/internal/messages/work';
import { type Exchange, Witness } from '@secagg/testbed/crashes/witness';

/** Also reads the members' work, because a router does not poll for a number that it has already answered. */
export class AnnouncementWitness extends Witness {
  private readonly bodies = new Map<number, string>();
  private readonly certifiedEpochs = new Set<number>();
  /** The epochs that were certified before the latest loss. Their members may have erased the secrets. */
  private earlierEpochs = new Set<number>();
  private lostAtMs = 0;

  constructor(private readonly fail: (problem: string) => void) {
    super(fail);
  }

  recordEpoch(epoch: number): void {
    this.certifiedEpochs.add(epoch);
  }

  recordLoss(nowMs: number): void {
    this.earlierEpochs = new Set(this.certifiedEpochs);
    this.lostAtMs = nowMs;
  }

  override onResponse(request: Exchange, response: ProxiedAnswer): void {
    super.onResponse(request, response);
    if (response.status !== 200 || !request.path.startsWith('/v1/committee/work')) return;
    for (const item of workMessage.decode(response.body).items)
      if ('announcement' in item) this.check(item.announcement);
  }

  private check({ body }: Signed): void {
    const { round, epoch, round_time_ms: announcedAtMs } = roundConfigMessage.decode(body);
    const earlier = this.bodies.get(round);
    if (earlier === hex(body)) return;
    this.bodies.set(round, hex(body));
    if (earlier !== undefined) this.fail(`the coordinator has signed round ${round} twice`);
    if (announcedAtMs > this.lostAtMs && this.earlierEpochs.has(epoch))
      this.fail(`round ${round} uses epoch ${epoch}, which is from before the recovery`);
    this.recordEpoch(epoch);
  }
}
