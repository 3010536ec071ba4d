// Reads a transcript directory and rejects unexpected files (docs/design/protocol.md, "Publishing and auditing").
import { readdirSync, readFileSync } from 'node:fs';
import { check, fail } from './errors.mjs';

const SINGLE = {
  'authority.pub': 'authority',
  'policy.cbor': 'policy',
  'roster.cbor': 'roster',
  'announcement.cbor': 'announcement',
  'epoch-certificate.cbor': 'epochCertificate',
  'decision.cbor': 'decision',
  'signal.json': 'signal',
};
const NUMBER = '(0|[1-9][0-9]*)';
const HEADER = /^(.+)\.header\.cbor$/;
const CIPHERTEXT = /^(.+)\.ciphertext$/;

export function readTranscript(directory) {
  const files = {};
  const directories = { contributions: [], reports: [], answers: [], pieces: [], sums: [] };
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (entry.isDirectory() && Object.hasOwn(directories, entry.name))
      directories[entry.name] = readDirectory(`${directory}/${entry.name}`);
    else if (entry.isFile() && Object.hasOwn(SINGLE, entry.name))
      files[SINGLE[entry.name]] = readFileSync(`${directory}/${entry.name}`);
    else fail('malformed', `${entry.name} does not belong in a transcript`);
  }
  for (const [file, name] of Object.entries(SINGLE)) {
    check(name === 'signal' || files[name] !== undefined, 'malformed', `${file} is missing`);
  }
  return {
    ...files,
    authority: authorityKey(files.authority),
    contributions: parseContributions(directories.contributions),
    reports: byMember(directories.reports, 'reports'),
    answers: byMember(directories.answers, 'answers'),
    pieces: indexByName(directories.pieces, new RegExp(`^${NUMBER}-${NUMBER}$`), 'pieces'),
    sums: indexByName(directories.sums, new RegExp(`^${NUMBER}$`), 'sums'),
  };
}

function readDirectory(directory) {
  return readdirSync(directory, { withFileTypes: true }).map((entry) => {
    check(entry.isFile(), 'malformed', `${entry.name} does not belong in a transcript`);
    return { name: entry.name, bytes: readFileSync(`${directory}/${entry.name}`) };
  });
}

function authorityKey(file) {
  const text = file.toString('latin1');
  check(
    /^[0-9a-f]{64}\n$/.test(text),
    'malformed',
    'authority.pub must contain 64 lower-case hex digits followed by a newline',
  );
  return Buffer.from(text.trim(), 'hex');
}

function parseContributions(entries) {
  const contributions = new Map();
  const place = (name, part) => contributions.set(name, { name, ...contributions.get(name), ...part });
  for (const { name, bytes } of entries) {
    if (HEADER.test(name)) place(HEADER.exec(name)[1], { header: bytes });
    else if (CIPHERTEXT.test(name)) place(CIPHERTEXT.exec(name)[1], { ciphertext: bytes });
    else fail('malformed', `contributions/${name} does not belong in a transcript`);
  }
  for (const { name, header } of contributions.values()) {
    check(header, 'malformed', `contribution of ${name} has no header`);
  }
  return [...contributions.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function byMember(entries, directory) {
  const members = entries.map(({ name, bytes }) => {
    const match = new RegExp(`^${NUMBER}\\.cbor$`).exec(name);
    check(match, 'malformed', `${directory}/${name} does not belong in a transcript`);
    return { member: Number(match[1]), bytes };
  });
  return members.sort((a, b) => a.member - b.member);
}

function indexByName(entries, pattern, directory) {
  for (const { name } of entries)
    check(pattern.test(name), 'malformed', `${directory}/${name} does not belong in a transcript`);
  return new Map(entries.map(({ name, bytes }) => [name, bytes]));
}
