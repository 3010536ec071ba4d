/** Tests invitation files as people save them. */
import { generateIdentityKey } from '@secagg/crypto';
import { systemRandom } from '@secagg/host/identity-file';
import { invitationText, invite } from '@secagg/protocol/internal/core/fleet/enrolment';
import { clusterHash, partyId } from '@secagg/schema/internal/messages/fields';
import { type InvitationToken } from '@secagg/schema/internal/messages/fleet';
import * as fc from 'fast-check';
import { parseInvitations } from './invitation-file';
import { formatShortInvitation } from './short-invitation';

const operator = { id: partyId.parse('operator'), ...generateIdentityKey(systemRandom) };
const [berlin, lagos] = ['berlin', 'lagos'].map((id) => {
  const party = { id: partyId.parse(id), roles: ['router' as const], organisation: id };
  const times = { issuedAtMs: 1_800_000_000_000, notAfterMs: 1_800_259_200_000 };
  const fleet = { fleet: 'demo', authorityKey: systemRandom(32), cluster: clusterHash.parse('ab'.repeat(32)) };
  return invite(operator, { ...fleet, ...party, ...times }, systemRandom);
});

const parse = (content: string | Buffer): string[] =>
  [...parseInvitations(Buffer.from(content), 'FILE').values()].map(invitationText);
const wrap = (text: string, width: number, separator = '\r\n'): string =>
  text.replace(new RegExp(`.{${width}}`, 'g'), `$&${separator}`);

describe.each<[string, (token: InvitationToken) => string]>([
  ['short', formatShortInvitation],
  ['long', invitationText],
])('with the %s form', (_, format) => {
  const text = format(berlin);

  it.each<[string, string | Buffer]>([
    ['the whole command', `npx secagg join 'https://secagg1-eu.example' ${text} --start\n`],
    [
      'the printed instructions',
      `berlin: save this line as berlin.txt\n  ${text}\nNext to the file, its owner runs:\n`,
    ],
    ['the printed JSON', JSON.stringify({ invitations: [{ id: 'berlin', join: `secagg join URL ${text}` }] }, null, 2)],
    ['a quoted email', `Hello,\n\n> ${wrap(text, 70, '\n> ')}\n\nRegards`],
    ['a Windows-1252 greeting', Buffer.from(`Grüße\r\n${text}`, 'latin1')],
    ['UTF-16', Buffer.from(`\uFEFF${text}\r\n`, 'utf16le')],
    ['big-endian UTF-16', Buffer.from(`\uFEFF${text}\r\n`, 'utf16le').swap16()],
  ])('accepts %s', (_name, content) => expect(parse(content)).toEqual([invitationText(berlin)]));

  it('rejects UTF-16 without a byte order mark', () =>
    expect(() => parse(Buffer.from(text, 'utf16le'))).toThrow(
      /^FILE is not saved as UTF-8 \(zero byte at line 1\); save it as UTF-8 text$/,
    ));

  it('accepts commands that are wrapped at any width', async () => {
    const commands = [berlin, lagos].map((token) => `secagg join https://secagg.example ${format(token)} --start\n`);
    const property = fc.property(fc.integer({ min: 20, max: 400 }), (width) => {
      expect(parse(wrap(commands.join(''), width))).toEqual([berlin, lagos].map(invitationText));
    });
    await fc.assert(property, { numRuns: 50, examples: [[36], [40], [42], [43]] });
  });

  it.each([
    ['its end', text.slice(0, -10)],
    ['its prefix', text.slice(3)],
  ])('names the line of an invitation that has lost %s', (_name, damaged) =>
    expect(() => parse(`# Invitations\n${damaged}\n${format(lagos)}\n`)).toThrow(
      /^FILE, line 2: the invitation is corrupted; [a-z ]+$/,
    ),
  );

  it('skips an invitation in a comment', () =>
    expect(parse(`# ${text}\n${format(lagos)}`)).toEqual([invitationText(lagos)]));
});

it('rejects a file that contains only the command for a file', () =>
  expect(() => parse('npx secagg join URL @berlin.txt --start')).toThrow('line 1: found no invitation'));
