// Verifies the messages of a round: headers, reports, the decided set, the decision, the answers and the sums
// (docs/design/protocol.md, "Collecting" to "Publishing and auditing").
import { encodeMap } from './cbor.mjs';
import { createCipher } from './ciphers.mjs';
import { holds } from './committee.mjs';
import { checkSignature, domainHash, merkleRoot } from './crypto.mjs';
import { check, createCheck, fail } from './errors.mjs';
import { checkIncreasing } from './fields.mjs';
import { partyInRole } from './fleet.mjs';
import { getDimension, parse, parseSigned } from './messages.mjs';
import { unpack } from './packing.mjs';
import { applyMinimums } from './presence.mjs';

function checkInRound(context, body, what) {
  const { config, epoch } = context;
  const same = body.fleet === config.fleet && body.cluster === config.cluster && body.round === config.round;
  check(
    same && body.epoch_hash.equals(epoch.hash) && body.config_hash.equals(config.hash),
    'wrong_config',
    `${what} belongs to a different round`,
  );
}

function getSeat(context, member, what) {
  check(member < context.epoch.members.length, 'no_seat', `${what}: the epoch has no member ${member}`);
  return context.epoch.members[member];
}

// Parses and verifies the report or answer in the file of `member`.
function openMemberMessage(context, type, { member, bytes }, what) {
  const [message, signed] = parseSigned(type, bytes, what);
  checkSignature(getSeat(context, message.member, what).vote_key, type, context.config.fleet, signed, what);
  checkInRound(context, message, what);
  check(message.member === member, 'invalid', `${what}: the file contains the ${type} of member ${message.member}`);
  return [message, signed];
}

export function openDecision(context, bytes) {
  const { config, epoch } = context;
  const decision = parse('decision', bytes, 'decision');
  const vote = parse('vote', decision.body, 'vote');
  checkInRound(context, vote, 'decision');
  for (const { member, signature, reason } of decision.votes) {
    const what = `vote of member ${member}`;
    check(
      reason === undefined || vote.kind === 'abort',
      'no_decision',
      `${what}: only an abort vote can have a reason`,
    );
    const body = reason === undefined ? decision.body : encodeMap({ ...vote, reason });
    checkSignature(getSeat(context, member, what).vote_key, 'vote', config.fleet, { body, signature }, what);
  }
  check(
    decision.votes.some(({ reason }) => reason === undefined),
    'no_decision',
    'no member signed the decision body itself',
  );
  const voters = new Set(decision.votes.map((entry) => entry.member));
  check(voters.size === decision.votes.length, 'no_decision', 'the decision contains two votes from the same member');
  check(
    voters.size >= epoch.committee.quorum,
    'no_decision',
    `expected at least ${epoch.committee.quorum} votes, got ${voters.size}`,
  );
  return { ...vote, hash: domainHash('decision', decision.body) };
}

export function openHeaders(context, contributions) {
  check(
    contributions.length <= context.config.max_participants,
    'round_full',
    `expected at most ${context.config.max_participants} contributions, got ${contributions.length}`,
  );
  const headers = contributions.map((entry) => openHeader(context, entry));
  checkIncreasing(headers, (header) => header.router, 'contributions');
  return headers;
}

function openHeader(context, { name, header: bytes, ciphertext }) {
  const { documents, config, epoch, rules } = context;
  const what = `header of ${name}`;
  const [header, signed] = parseSigned('header', bytes, what);
  const certificate = partyInRole(documents, header.router, 'router', config.round_time_ms);
  checkSignature(certificate.public_key, 'contribution', config.fleet, signed, what);
  check(
    rules.members.length === 0 || rules.members.includes(header.router),
    'policy',
    `${what}: the router is not a member of the cluster`,
  );
  const sameRound = header.fleet === config.fleet && header.cluster === config.cluster && header.round === config.round;
  check(sameRound, 'stale_round', `${what}: belongs to a different round`);
  check(header.epoch_hash.equals(epoch.hash), 'wrong_epoch', what);
  check(header.config_hash.equals(config.hash), 'wrong_config', what);
  check(header.group === assignGroup(config, epoch, header.router), 'wrong_group', what);
  check(
    header.box_digests.length === epoch.members.length,
    'invalid',
    `${what}: expected ${epoch.members.length} box digests, got ${header.box_digests.length}`,
  );
  check(
    header.proof?.share_digests.length === (config.verified_inputs ? epoch.members.length : undefined),
    'invalid',
    `${what}: expected ${config.verified_inputs ? `a proof with ${epoch.members.length} share digests` : 'no proof'}`,
  );
  check(header.router === name, 'invalid', `${what}: the file contains the header of ${header.router}`);
  return { ...header, hash: domainHash('contribution-header', signed.body), ciphertext };
}

function assignGroup(config, epoch, router) {
  return domainHash('group', epoch.hash, config.cluster, config.round, router).readUIntBE(0, 6) % config.groups;
}

export function openReports(context, headers, entries) {
  const root = merkleRoot(headers.map((header) => header.hash));
  const signedParts = [];
  const reports = entries.map((entry) => {
    const what = `report of member ${entry.member}`;
    const [report, signed] = openMemberMessage(context, 'report', entry, what);
    const checkReport = createCheck('bad_proposal', what);
    checkReport(
      report.headers_root.equals(root) && report.count === headers.length,
      'refers to a different list of headers',
    );
    checkReport(report.usable.length === Math.ceil(headers.length / 8), 'the usable bitmap has the wrong length');
    const last = headers.length % 8;
    checkReport(
      last === 0 || report.usable[report.usable.length - 1] >> last === 0,
      'padding bits in the usable bitmap must be zero',
    );
    if (report.disputes) checkDisputes(context.config, report, what);
    signedParts.push(signed.body, signed.signature);
    return report;
  });
  checkIncreasing(reports, (report) => report.member, 'reports');
  check(reports.length > 0, 'bad_proposal', 'the transcript contains no reports');
  return { reports, hash: domainHash('reports', ...signedParts) };
}

function checkDisputes(config, { disputes, count }, what) {
  check(config.verified_inputs !== undefined, 'invalid', `${what}: disputes require a round with verified inputs`);
  const { index } = disputes.at(-1);
  check(index < count, 'invalid', `${what}: expected a disputed index below ${count}, got ${index}`);
}

export function deriveSet(context, headers, reports) {
  const { config, epoch } = context;
  const marks = (report, i) => (report.usable[i >> 3] >> (i & 7)) & 1;
  const usable = headers.filter(
    (_, i) => reports.filter((report) => marks(report, i)).length >= epoch.committee.usableThreshold,
  );
  const kept = new Set(usable);
  const leftOut = headers
    .filter((header) => !kept.has(header))
    .map((header) => ({ router: header.router, reason: 'unusable' }));
  const groups = [];
  for (let group = 0; group < config.groups; group++) {
    const members = usable.filter((header) => header.group === group);
    if (members.length >= config.min_participants_per_group) groups.push({ group, members });
    else leftOut.push(...members.map((header) => ({ router: header.router, reason: 'group_too_small' })));
  }
  check(
    groups.length >= Math.floor(config.groups / 2) + 1,
    'insufficient_participants',
    `only ${groups.length} of ${config.groups} groups have enough participants`,
  );
  return { groups, leftOut };
}

export function checkDecided(decision, groups, reportsHash) {
  check(decision.reports_hash.equals(reportsHash), 'no_decision', 'the decision refers to different reports');
  check(decision.groups.length === groups.length, 'no_decision', 'the decision refers to a different number of groups');
  decision.groups.forEach((decided, i) => {
    const { group, members } = groups[i];
    const root = merkleRoot(members.map((header) => header.hash));
    const same = decided.group === group && decided.size === members.length && decided.set_root.equals(root);
    check(same, 'no_decision', `the decision refers to a different set of contributions in group ${group}`);
  });
}

// Parses every ciphertext in the transcript. Each contribution in the decided set must have one. Transcripts from
// earlier releases also include the ciphertexts of excluded contributions.
export function openCiphertexts(context, headers, groups) {
  const cipher = createCipher(context);
  const words = new Map();
  const decided = new Set(groups.flatMap(({ members }) => members));
  for (const header of headers) {
    const what = `ciphertext of ${header.router}`;
    if (header.ciphertext === undefined) {
      check(!decided.has(header), 'malformed', `${what} is missing`);
      continue;
    }
    check(domainHash('ciphertext-digest', header.ciphertext).equals(header.ciphertext_digest), 'wrong_digest', what);
    words.set(header, cipher.open(header.ciphertext, what));
    cipher.verify?.(header, words.get(header), what);
  }
  return words;
}

// Verifies the answers and counts how many members signed each hash, per group and piece.
export function openAnswers(context, decision, groups, entries) {
  const counts = new Map();
  checkIncreasing(entries, ({ member }) => member, 'answers');
  for (const { member, bytes } of entries) {
    const what = `answer of member ${member}`;
    const [answer] = openMemberMessage(context, 'answer', { member, bytes }, what);
    check(answer.decision_hash.equals(decision.hash), 'no_decision', `${what}: refers to a different decision`);
    const held = context.epoch.committee.pieces.filter((piece) => holds(member, piece));
    const expected = groups.flatMap(({ group }) => held.map((piece) => `${group}-${piece}`));
    const given = answer.hashes.map((entry) => `${entry.group}-${entry.piece}`);
    check(
      given.join() === expected.join(),
      'wrong_answer',
      `${what}: must list exactly the pieces that the member holds`,
    );
    answer.hashes.forEach((entry, i) => {
      const key = `${expected[i]} ${entry.hash.toString('hex')}`;
      counts.set(key, (counts.get(key) ?? 0) + 1);
    });
  }
  return counts;
}

export function checkSums(context, decision, groups, ciphertextWords, counts, pieces, sums) {
  const { config, epoch } = context;
  const cipher = createCipher(context);
  const names = groups.flatMap(({ group }) => epoch.committee.pieces.map((piece) => `${group}-${piece}`));
  checkNames(pieces, names, 'pieces');
  const groupNames = groups.map(({ group }) => `${group}`);
  checkNames(sums, groupNames, 'sums');
  return groups.map(({ group, members }) => {
    const opened = epoch.committee.pieces.map((piece) => {
      const what = `piece ${group}-${piece}`;
      const words = pieces.get(`${group}-${piece}`);
      const hash = domainHash('piece-sum', config.hash, decision.hash, group, piece, words);
      const signers = counts.get(`${group}-${piece} ${hash.toString('hex')}`) ?? 0;
      check(
        signers >= epoch.threshold,
        'wrong_answer',
        `${what}: expected at least ${epoch.threshold} holders to sign its hash, got ${signers}`,
      );
      return cipher.openPiece(words, what);
    });
    const ciphertexts = members.map((header) => ciphertextWords.get(header));
    const total = applyMinimums(config, members.length, cipher.total(ciphertexts, opened), opened);
    const published = unpack(sums.get(`${group}`), getDimension(config), config.layout.word_bits, `sum ${group}`);
    check(
      published.every((word, i) => word === total[i]),
      'wrong_answer',
      `sum ${group} does not equal the ciphertexts minus the pieces`,
    );
    return total;
  });
}

function checkNames(found, names, what) {
  for (const name of names) if (!found.has(name)) fail('malformed', `${what}: ${name} is missing`);
  check(found.size === names.length, 'malformed', `${what}: expected ${names.length} files, got ${found.size}`);
}
