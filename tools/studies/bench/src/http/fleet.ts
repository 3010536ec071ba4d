/**
 * The fleet for HTTP benchmarks. The coordinator and members are real processes, and this process simulates the
 * routers.
 */
import { clusterTerms, type Identity } from '@secagg/protocol';
import { TrialFleetDirectory } from '@secagg/sandbox/fleet';
import { UNLIMITED_BUDGET } from '../services';

export const COMMITTEE = { size: 7, threshold: 3 } as const;

export class BenchFleet extends TrialFleetDirectory {
  readonly operator: Identity;
  readonly members: readonly Identity[];
  /** The first router has a key file, so it can also run as a real node. */
  readonly routers: readonly Identity[];

  constructor(folder: string, routers: number) {
    super({ name: 'bench', folder });
    this.enrol('coordinator', ['coordinator']);
    this.members = Array.from({ length: COMMITTEE.size }, (_, i) => this.enrol(`member-${i}`, ['committee']));
    for (const { id } of this.members) this.writeStoreKey(id);
    this.operator = this.certify('operator', ['operator']);
    const [first, ...others] = Array.from({ length: routers }, (_, i) => `router-${i}`);
    this.routers = [this.enrol(first, ['router']), ...others.map((id) => this.certify(id, ['router']))];
    this.signDocuments({
      clusters: [
        clusterTerms(this.cluster, {
          // Committee members are dedicated parties that do not contribute.
          members: this.routers.map(({ id }) => id).sort(),
          min_participants_per_group: 2,
          ...UNLIMITED_BUDGET,
        }),
      ],
      committee: { candidates: this.members.map(({ id }) => id), ...COMMITTEE },
    });
    this.writeDocuments();
  }
}
