// Verifies the fleet documents, the certificates and the epoch certificate (docs/design/protocol.md, "Fleet documents"
// and "Epochs").
import { describeCommittee } from './committee.mjs';
import { checkSignature, domainHash, isUsableKemKey } from './crypto.mjs';
import { check, createCheck } from './errors.mjs';
import { parse, parseSigned } from './messages.mjs';

/** Verifies the chain of hand-overs against `trustedKey` and returns the key that must have signed the documents. */
function authorityAfter(trustedKey, fleet, handOvers) {
  if (!handOvers) return trustedKey;
  const keys = [];
  handOvers.forEach(({ body, signature, next_signature: nextSignature }, i) => {
    const what = `hand-over ${i}`;
    const { fleet: namedFleet, previous, next } = parse('handOver', body, what);
    checkSignature(previous, 'hand-over', fleet, { body, signature }, what);
    checkSignature(next, 'hand-over', fleet, { body, signature: nextSignature }, what);
    check(namedFleet === fleet, 'bad_signature', `${what}: belongs to a different fleet`);
    if (i === 0) keys.push(previous);
    check(previous.equals(keys[i]), 'policy', `${what}: does not continue from the previous hand-over`);
    check(!keys.some((key) => key.equals(next)), 'policy', `${what}: returns to an earlier key`);
    keys.push(next);
  });
  check(
    keys.some((key) => key.equals(trustedKey)),
    'bad_signature',
    'the trusted authority key is not in the hand-over chain of the roster',
  );
  return keys[keys.length - 1];
}

export function openFleet(trustedKey, files) {
  const [policy, signedPolicy] = parseSigned('policy', files.policy, 'policy');
  const [roster, signedRoster] = parseSigned('roster', files.roster, 'roster');
  const authorityKey = authorityAfter(trustedKey, policy.fleet, roster.hand_overs);
  checkSignature(authorityKey, 'policy', policy.fleet, signedPolicy, 'policy');
  checkSignature(authorityKey, 'roster', policy.fleet, signedRoster, 'roster');
  check(roster.fleet === policy.fleet, 'policy', 'the roster and the policy belong to different fleets');
  const { candidates, size, threshold } = policy.committee;
  check(size >= 2 * threshold - 1, 'policy', `a committee of ${size} is too small for threshold ${threshold}`);
  check(
    candidates.length >= size,
    'policy',
    `expected at least ${size} committee candidates, got ${candidates.length}`,
  );
  return {
    policy,
    roster,
    parties: openCertificates(authorityKey, policy.fleet, roster),
    revoked: new Set(roster.revoked_serials),
  };
}

function openCertificates(authorityKey, fleet, roster) {
  const parties = new Map();
  roster.certificates.forEach((signed, i) => {
    const what = `certificate ${i}`;
    const certificate = parse('certificate', signed.body, what);
    checkSignature(authorityKey, 'certificate', fleet, signed, what);
    check(certificate.fleet === fleet, 'bad_certificate', `${what}: belongs to a different fleet`);
    check(!parties.has(certificate.id), 'bad_certificate', `${what}: duplicate id ${certificate.id}`);
    parties.set(certificate.id, certificate);
  });
  return parties;
}

export function partyInRole(documents, id, role, time) {
  const certificate = documents.parties.get(id);
  check(certificate !== undefined, 'unknown_party', id);
  check(!documents.revoked.has(certificate.serial), 'revoked', id);
  check(certificate.not_before_ms <= time && time <= certificate.not_after_ms, 'expired', id);
  check(certificate.roles.includes(role), 'wrong_role', `${id} does not have the role ${role}`);
  return certificate;
}

export function openEpoch(documents, bytes, roundTime) {
  const certificate = parse('epochCertificate', bytes, 'epoch certificate');
  const epoch = parse('epoch', certificate.body, 'epoch');
  const { policy } = documents;
  const terms = policy.committee;
  const checkPolicy = createCheck('policy', 'epoch');
  checkPolicy(epoch.fleet === policy.fleet, 'belongs to a different fleet');
  const emptySeats = terms.size - epoch.members.length;
  const mayLeaveSeatEmpty = terms.threshold > 1 && terms.size === 3 * (terms.threshold - 1) + 1;
  checkPolicy(
    (emptySeats === 0 || (emptySeats === 1 && mayLeaveSeatEmpty)) && epoch.threshold === terms.threshold,
    'committee size or threshold does not match the policy',
  );
  checkPolicy((policy.protocol_versions ?? [1]).includes(epoch.v), 'protocol version is not allowed by the policy');
  const suites = epoch.policy_version === policy.version ? policy.sealing_suites.slice(0, 1) : policy.sealing_suites;
  checkPolicy(suites.includes(epoch.sealing_suite), 'sealing suite is not allowed by the policy');
  checkPolicy(
    epoch.not_after_ms <= roundTime + terms.max_epoch_ms + policy.clock_tolerance_ms,
    'lifetime exceeds max_epoch_ms',
  );
  for (const field of ['kem_key', 'vote_key']) {
    const keys = new Set(epoch.members.map((member) => member[field].toString('hex')));
    checkPolicy(keys.size === epoch.members.length, `two members have the same ${field}`);
  }
  const identities = epoch.members.map((member) => {
    checkPolicy(isUsableKemKey(epoch.sealing_suite, member.kem_key), `${member.id} has an invalid KEM key`);
    checkPolicy(terms.candidates.includes(member.id), `${member.id} is not a candidate`);
    return partyInRole(documents, member.id, 'committee', roundTime);
  });
  for (const { organisation } of identities) {
    const seats = identities.filter((identity) => identity.organisation === organisation).length;
    checkPolicy(
      seats <= (terms.max_per_organisation ?? 30),
      `organisation ${organisation} holds ${seats} seats, which exceeds max_per_organisation`,
    );
  }
  check(roundTime <= epoch.not_after_ms, 'wrong_epoch', 'epoch: expired before the round');
  check(
    certificate.signatures.length === epoch.members.length,
    'bad_signature',
    `epoch: expected ${epoch.members.length} signatures, got ${certificate.signatures.length}`,
  );
  certificate.signatures.forEach((signature, i) => {
    const { id, public_key: key } = identities[i];
    checkSignature(key, 'epoch', policy.fleet, { body: certificate.body, signature }, `epoch signature of ${id}`);
  });
  return {
    ...epoch,
    hash: domainHash('epoch', certificate.body),
    committee: describeCommittee(epoch.members.length, epoch.threshold),
  };
}
