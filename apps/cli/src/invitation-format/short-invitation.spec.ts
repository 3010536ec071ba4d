import { generateIdentityKey } from '@secagg/crypto';
import { systemRandom } from '@secagg/host/identity-file';
import { invitationText, invite } from '@secagg/protocol/internal/core/fleet/enrolment';
import { clusterHash, partyId } from '@secagg/schema/internal/messages/fields';
import { codePoint } from '@secagg/test-support/code-point';
import * as fc from 'fast-check';
import { formatShortInvitation, parseAnyInvitation } from './short-invitation';

const operator = { id: partyId.parse('operator'), ...generateIdentityKey(systemRandom) };
const createToken = (cluster: string, organisation = 'demo') => {
  const party = { id: partyId.parse('router-0'), roles: ['router' as const], organisation };
  const times = { issuedAtMs: 1_800_000_000_000, notAfterMs: 1_800_259_200_000 };
  const fleet = { fleet: 'demo', authorityKey: systemRandom(32), cluster: clusterHash.parse(cluster) };
  return invite(operator, { ...fleet, ...party, ...times }, systemRandom);
};
const short = formatShortInvitation(createToken('ab'.repeat(32)));

it('expands to the same signed token as the long form', async () => {
  const name = fc.string({ minLength: 1, maxLength: 20, unit: codePoint });
  const terms = [fc.stringMatching(/^[0-9a-f]{16,64}$/), name, fc.option(name)] as const;
  const property = fc.property(...terms, (cluster, organisation, clusterName) => {
    const token = { ...createToken(cluster, organisation), ...(clusterName && { cluster_name: clusterName }) };
    for (const text of [formatShortInvitation(token), invitationText(token)])
      expect(invitationText(parseAnyInvitation(` ${text}\r\n`))).toBe(invitationText(token));
  });
  await fc.assert(property, { numRuns: 50 });
});

describe.each([short, invitationText(parseAnyInvitation(short))])('form %#', (text) => {
  it('accepts line breaks that an email has inserted', () =>
    expect(parseAnyInvitation(text.replace(/.{72}/g, '$&\r\n'))).toEqual(parseAnyInvitation(short)));

  it.each(['""', "''", '``', '“”'])('accepts the quotes %s', ([open, close]) =>
    expect(parseAnyInvitation(open + text + close)).toEqual(parseAnyInvitation(short)),
  );
});

it.each(['', 'invitation.txt', short.slice(1)])('names both prefixes if text %# has neither', (text) =>
  expect(() => parseAnyInvitation(text)).toThrow('must start with secagg2- or secagg1-'),
);

it('rejects every truncation without revealing the text', () => {
  for (let length = 'secagg2-'.length; length < short.length; length++)
    expect(() => parseAnyInvitation(short.slice(0, length))).toThrow(/^the invitation is corrupted; [a-z ]+$/);
});
