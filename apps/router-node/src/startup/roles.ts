/** Creates the parts that deal with the coordinator: the fleet's documents, and the node's two roles in a round. */
import { type Loop } from '@secagg/host/parts';
import { certificateProblem } from '@secagg/protocol/internal/core/fleet/fleet-problems';
import { Committee } from '../committee/committee';
import { type Member } from '../committee/member';
import { named } from '../config';
import { DocumentsDirectory } from '../fleet/documents-directory';
import { Enrolment } from '../fleet/enrolment';
import { FreshnessPoller } from '../fleet/freshness-poller';
import { type Node } from '../node';
import { type Stores } from '../recovery/open-stores';
import { Participant } from '../rounds/participant';
import { pollPlan } from '../rounds/plan-poller';
import { type RouterStore } from '../store/router/router-store';
import { type RouterParts } from './router';

export interface Roles {
  /** Follows the fleet's documents, on which both roles depend. */
  readonly freshness: FreshnessPoller;
  /** Contributes to rounds as a router. */
  readonly participant: Participant;
  /** The state of a committee member. Undefined if the node has no store key, which a seat requires. */
  readonly member: Member | undefined;
  readonly committee: Committee | undefined;
  /** The loops that contact the coordinator. A standalone node does not run them. */
  readonly loops: readonly Loop[];
}

export function createRoles(node: Node, { seats }: Stores, router: RouterParts): Roles {
  const freshness = followDocuments(node, router.store);
  const participant = new Participant(router);
  router.vectors.followRounds(() => participant.progress);
  const member = seats && { ...node, store: seats, misbehaviour: router.misbehaviour };
  const committee = member && new Committee(member);
  const loops: Loop[] = [
    (signal) => participant.run(signal),
    (signal) => freshness.run(signal),
    (signal) => freshness.watch(signal),
    (signal) => new Enrolment(node).run(signal),
    (signal) => pollPlan(router, signal),
    (signal) => router.budgetForecast.poll(signal),
    (signal) => router.roundMembers.run(signal),
    (signal) => (committee ? committee.run(signal) : warnWithoutStoreKey(node, signal)),
  ];
  return { freshness, participant, member, committee, loops };
}

/** Loads the fleet's documents from the journal and from `documentsDir`, and returns the poller for later versions. */
function followDocuments(node: Node, store: RouterStore): FreshnessPoller {
  const { config, fleet, log } = node;
  fleet.add(store.journal);
  const path = config.documentsDir;
  const directory = path === undefined ? undefined : new DocumentsDirectory(path, fleet, log);
  directory?.check();
  return new FreshnessPoller(node, directory);
}

async function warnWithoutStoreKey({ fleet, context, now, log }: Node, signal: AbortSignal): Promise<void> {
  const view = await fleet.untilKnown(signal).catch(() => undefined);
  const isCertifiedForCommittee = view && !certificateProblem(view, context.identity, 'committee', now());
  if (isCertifiedForCommittee)
    log.warn(`this node may serve on the committee, but cannot take a seat without ${named('storeKeyFile')}`);
}
