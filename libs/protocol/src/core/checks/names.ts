/** The named security checks of the protocol. docs/design/tested-attacks.md describes how they are tested. */

/**
 * Maps the name of each check to the property that it enforces. Rejections report the name in their `check` field. Like
 * problem codes, these names never change.
 */
export const checks = {
  // Fleet documents
  'fleet.authority':
    'the policy and roster are signed by the trusted authority key, or by a successor through a hand-over',
  'fleet.newest': 'the policy and roster are the latest known, or were when the round was announced',
  'fleet.current': 'the policy and roster have not expired',
  'fleet.fresh': 'a recent freshness statement names the policy and roster as current',
  // Enrolment requests
  'enrolment.own_key': 'the party proves possession of the key to be certified in this fleet',
  'enrolment.authorised':
    'the party was invited by an operator on the roster, or holds the key of its current certificate',
  'enrolment.once': 'an invitation yields one certificate for one key',
  // Epochs
  'epoch.committee': 'the size, threshold, candidates and sealing suite match the policy',
  'epoch.organisations': 'no organisation has more members than the policy allows',
  'epoch.lifetime': 'the epoch has not expired and lasts no longer than the policy allows',
  'epoch.distinct_keys': 'no two members have the same key',
  'epoch.signed_by_all': 'every member signed the list of all keys',
  'epoch.own_keys': 'a member signs a key list only if it contains exactly the keys of its own seat',
  'epoch.one_list': 'a member signs only one key list per epoch',
  'epoch.newer': 'a member takes a seat only in an epoch above every epoch it knows',
  'epoch.not_older': 'a router rejects any epoch below the highest it has seen',
  'seat.secrets': 'the member still has the secret keys of its seat, which are never backed up',
  // Announcements
  'round.signed': 'a coordinator on the roster signed the announcement',
  'round.epoch': 'the announcement names the epoch whose certificate accompanies it',
  'round.times': "the round's times are in order, close to the participant's clock, and within the epoch",
  'round.since_restored': 'a router restored from a backup skips any round it may already have contributed to',
  'round.once': 'a party takes part in each round number only once, and round numbers only increase',
  'round.minimum':
    "the minimum number of routers is at most the greater of the cluster's routers and the signed minimum",
  'round.watched_pairs': 'the round has no more watched pairs than a plan can have',
  'policy.protocol': 'the policy allows the protocol version and the suite',
  'policy.delta': 'epsilon is reported at a delta the policy allows',
  'policy.privacy_unit': 'the privacy unit is allowed',
  'policy.min_participants': 'the minimum number of routers is at least what the policy requires',
  'policy.groups': 'a new round has one sum, and the groups of a stored round comply with its policy',
  'policy.colluders':
    'the assumed number of colluders covers both the policy minimum and the committee members that may be ' +
    'corrupt routers, and leaves at least one honest router',
  'policy.capacity': "the round's participant limits are consistent with each other",
  'policy.word_width': 'sums cannot wrap around',
  'policy.layout': 'the round has the input, measures and bounds that the policy signs',
  'policy.clip_norm': 'the declared clip norm covers the most that one router or request can send',
  'policy.noise': 'the round adds noise',
  'policy.noise_floor': 'the privacy cost of the round is within the policy limit',
  'policy.sampling': 'a stored sampled round meets the conditions of its privacy analysis',
  'policy.verified_inputs': 'the round verifies inputs, within the limits of the policy, if the policy requires it',
  // Periods
  'period.length': 'the round has a period exactly if the policy requires one, and the period is long enough',
  'period.participants': "a round with a period opens one sum over at least three quarters of the cluster's routers",
  'period.mark': 'a router contributes to a period only if it still has all of its data from that period',
  'period.elapsed': "at least nine tenths of a period have passed on the router's own clock",
  'period.attempts': 'a router prepares a limited number of rounds within the length of one period',
  // Carried totals
  'carry.participants': 'each earlier period that a round carries has as many routers as any period requires',
  'carry.totals': 'a router carries all the totals that a round names for it, and only if they stayed encrypted',
  // A party's own limits, which apply in addition to the policy
  'limits.privacy_unit': 'the round uses the privacy unit that this router requires',
  'limits.accepted_terms': "the policy is not weaker than the terms that this router's owner has accepted",
  'limits.honest_quorum': 'the round has enough honest routers',
  'limits.noise': 'the round adds noise',
  'limits.round_cost': "the privacy cost of the round is within this party's own limit",
  'limits.sampling': 'the round is not sampled',
  'limits.budget': "this router's remaining privacy budget covers the round",
  'ledger.once': 'the ledger charges each round once, in increasing order',
  // Contributions
  'header.certificate': 'the router is on the roster, with a certificate valid at the round time',
  'header.signature': 'the router signed the header',
  'header.cluster': 'the router is a member of the cluster',
  'header.round': 'the contribution is for this round',
  'header.epoch': 'the contribution is for this epoch',
  'header.config': 'the contribution is for this round configuration',
  'header.group': 'the contribution is in the group that the round assigns to the router',
  'header.digests': 'the boxes, commitments and ciphertext match the digests in the signed header',
  'headers.order': 'each router appears once, and the count is within the limit that the word size was chosen for',
  'headers.closing': 'the coordinator signed a closing for exactly the contributions shown',
  'box.bound': 'a box opens only for the router, round, epoch and member it was sealed for',
  'box.commitments':
    "the seeds in a box match the router's commitments, which are bound to the round and the router id",
  'input.proof': 'the proof of validity verifies against the verifier shares that the router signed',
  'input.shares': 'the verifier shares that the router signed follow from its seeds',
  'pad.bound': 'each keystream is bound to one router and one round',
  'timing.poll': 'the router sends its next poll before preparing a contribution, to hide how long preparation takes',
  'timing.slot': 'a contribution is sent at the time the router chose on seeing the round, or not at all',
  // Reports, votes and decisions
  'report.signed': 'a member of the epoch signed the report for this round',
  'report.headers': 'the report covers exactly the contributions shown',
  'report.once': 'a member reports only once per round',
  'proposal.signed': 'the coordinator signed the proposal for this round, and its reports come from distinct members',
  'set.usable': 'min(m, 2t-1) members can use each included contribution, so t honest members hold its seeds',
  'set.false_reports': 'up to t-1 members cannot exclude a contribution by falsely reporting it as unusable',
  'set.min_participants': 'a group below the minimum size is left out',
  'set.min_groups': 'more than half of the groups reach the minimum size',
  'vote.signed': 'a member of the epoch signed the vote for this round',
  'vote.once': 'a member votes only once per round, whatever is proposed',
  'abort.signed': 'the coordinator signed a request to abort this round',
  'vote.undivided': 'an abort is requested only while it can still reach a quorum, and members vote ready if they can',
  'decision.quorum': 'a quorum of distinct members signed identical bytes, ignoring the reason in the case of an abort',
  'decision.set': 'the decided set is the one derived from the headers and reports',
  'decision.kind': 'an abort decision is never treated as a ready decision, or the reverse',
  // Answers and results
  'answer.one_decision': 'a member opens only one set per round',
  'answer.signed': 'a member of the epoch signed the answer for this decision',
  'answer.once': 'a member gives only one answer to a decision',
  'answer.words': 'the words of a piece match the hash that the member signed',
  'piece.agreed': 't holders signed the same hash for each piece',
  'presence.audited':
    'a member opens a pair or a measure only after it has audited the earlier openings of the same decision',
  'presence.closed': 'no piece reveals the mask of a pair or a measure that too few routers supplied',
  'transfer.commitments': "seeds transferred after the decision match the router's commitments",
  'sum.recomputed': 'the published sum equals the sum of the ciphertexts minus the pieces',
  'outcome.signed': 'a member of the epoch signed the outcome for this decision',
  'outcome.attested': 't members attested exactly the sums shown',
  'transcript.same_round': 'the published round is the one that the router contributed to',
  'receipt.honoured': "a contribution that has a receipt appears in the round's list of contributions",
  // Unsigned responses
  'hint.retried': 'an unsigned response never advances a number, ends a wait or stops a retry',
  // Quarantine and exclusion
  'standing.notice': 'the coordinator signed the quarantine notice for this router and round',
  'standing.quarantine': 'the router is not in quarantine in this cluster',
  'standing.excluded': 'the party is not excluded for proven misbehaviour',
} as const;

export type CheckName = keyof typeof checks;
