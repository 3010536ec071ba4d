/**
 * Converts a transcript to and from a set of files, one per published part. The caller does all disk I/O.
 *
 *     authority.pub                      the fleet authority's Ed25519 key: 64 hexadecimal digits and a newline
 *     policy.cbor  roster.cbor           signed by the authority
 *     epoch-certificate.cbor             signed by all committee members
 *     announcement.cbor                  signed by the coordinator
 *     contributions/<router>.header.cbor signed by the router
 *     contributions/<router>.ciphertext  packed words; only for contributions in the decided set
 *     reports/<member>.cbor              which contributions each member could use, by member index
 *     decision.cbor                      a quorum of identical votes
 *     answers/<member>.cbor              signed hashes of piece sums
 *     pieces/<group>-<piece>             piece sums, as packed words
 *     sums/<group>                       the opened sums, as packed words
 *     signal.json                        the result derived from the sums; absent for an aborted round
 *
 * Every bit of every file is covered by a signature, a digest or a recomputation.
 */
import { type Bytes, SecaggError, type Signed, type SubsetMask, type Transcript } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { decodeHexKey } from '@secagg/schema/internal/key-text';
import { epochCertificateMessage } from '@secagg/schema/internal/messages/epoch';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { answerMessage, decisionMessage, headerMessage, reportMessage } from '@secagg/schema/internal/messages/round';
import { hex, sameBytes } from '../core/wire/documents';
import { type AuditedRound } from '../core/result/audited-round';
import { type PublishedResult, publishedResult, publishedResultBytes } from '../core/result/published-result';
import { inPart } from '../core/wire/transcript-part';
import { auditTranscript } from './audit-round';
import { compare } from '../core/collections';

/** File contents indexed by relative path. Paths use `/` as the separator. */
export type TranscriptFiles = ReadonlyMap<string, Bytes>;

const authorityFile = 'authority.pub';
const signalFile = 'signal.json';
const singleFiles = {
  policy: 'policy.cbor',
  roster: 'roster.cbor',
  epoch_certificate: 'epoch-certificate.cbor',
  announcement: 'announcement.cbor',
  decision: 'decision.cbor',
} as const;

const readRouter = (header: Signed): string => headerMessage.decode(header.body).router;
const readMember = {
  reports: (signed: Signed) => reportMessage.decode(signed.body).member,
  answers: (signed: Signed) => answerMessage.decode(signed.body).member,
};

/** Maps every part of a transcript to its file path. Throws if a header, report or answer cannot be decoded. */
function listPaths(transcript: Transcript): Map<string, string> {
  const paths = new Map<string, string>([['authority_key', authorityFile], ...Object.entries(singleFiles)]);
  transcript.contributions.forEach(({ header }, i) => {
    paths.set(`contributions[${i}].header`, `contributions/${readRouter(header)}.header.cbor`);
    paths.set(`contributions[${i}].ciphertext`, `contributions/${readRouter(header)}.ciphertext`);
  });
  for (const kind of ['reports', 'answers'] as const) {
    transcript[kind].forEach((signed, i) => paths.set(`${kind}[${i}]`, `${kind}/${readMember[kind](signed)}.cbor`));
  }
  transcript.pieces.forEach(({ group, piece }, i) => paths.set(`pieces[${i}]`, `pieces/${group}-${piece}`));
  transcript.sums.forEach(({ group }, i) => paths.set(`sums[${i}]`, `sums/${group}`));
  return paths;
}

/** Splits a transcript into one file per part, and adds `signal.json` if `result` is given. */
export function splitTranscript(
  authorityKey: Bytes,
  transcript: Transcript,
  result?: PublishedResult,
): Map<string, Bytes> {
  checkBytes('authorityKey', authorityKey);
  const paths = listPaths(transcript);
  const files = new Map<string, Bytes>();
  const put = (part: string, bytes: Bytes) => files.set(paths.get(part) as string, bytes);
  put('authority_key', new TextEncoder().encode(`${hex(authorityKey)}\n`));
  for (const part of ['policy', 'roster', 'announcement'] as const) put(part, signedMessage.encode(transcript[part]));
  put('epoch_certificate', epochCertificateMessage.encode(transcript.epoch_certificate));
  put('decision', decisionMessage.encode(transcript.decision));
  transcript.contributions.forEach(({ header, ciphertext }, i) => {
    put(`contributions[${i}].header`, signedMessage.encode(header));
    if (ciphertext !== undefined) put(`contributions[${i}].ciphertext`, ciphertext);
  });
  for (const kind of ['reports', 'answers'] as const)
    transcript[kind].forEach((signed, i) => put(`${kind}[${i}]`, signedMessage.encode(signed)));
  for (const kind of ['pieces', 'sums'] as const)
    transcript[kind].forEach(({ words }, i) => put(`${kind}[${i}]`, words));
  if (result) files.set(signalFile, publishedResultBytes(result));
  return files;
}

export interface JoinedTranscript {
  readonly authorityKey: Bytes;
  readonly transcript: Transcript;
  /** The file path for each part name that an audit error can report. */
  readonly paths: ReadonlyMap<string, string>;
}

const router = '([a-z0-9][a-z0-9._-]{0,63})';
const number = '(0|[1-9][0-9]{0,9})';
const patterns = {
  headers: new RegExp(`^contributions/${router}\\.header\\.cbor$`),
  reports: new RegExp(`^reports/${number}\\.cbor$`),
  answers: new RegExp(`^answers/${number}\\.cbor$`),
  pieces: new RegExp(`^pieces/${number}-${number}$`),
  sums: new RegExp(`^sums/${number}$`),
};

/**
 * Reassembles a transcript from its files.
 * @throws SecaggError `not_found`, `invalid` or a decoding error. `details.part` names the file.
 */
export function joinTranscript(files: TranscriptFiles): JoinedTranscript {
  const used = new Set<string>([signalFile]);
  const read = <T>(path: string, decode: (bytes: Bytes) => T): T => {
    const bytes = files.get(path);
    if (!bytes) throw new SecaggError('not_found', `${path} is missing`, { part: path });
    used.add(path);
    return inPart(path, () => decode(bytes));
  };
  /** Reads all files of one kind in transcript order, passing the names captured from each path to `decode`. */
  const readAll = <T>(kind: keyof typeof patterns, decode: (bytes: Bytes, names: readonly string[]) => T): T[] => {
    const found = [...files.keys()].flatMap((path) => {
      const names = patterns[kind].exec(path)?.slice(1);
      return names ? [{ path, names }] : [];
    });
    found.sort((a, b) => (kind === 'headers' ? compare(a.names[0], b.names[0]) : compareNumbers(a.names, b.names)));
    return found.map(({ path, names }) => read(path, (bytes) => decode(bytes, names)));
  };
  const transcript: Transcript = {
    v: 1,
    policy: read(singleFiles.policy, signedMessage.decode),
    roster: read(singleFiles.roster, signedMessage.decode),
    epoch_certificate: read(singleFiles.epoch_certificate, epochCertificateMessage.decode),
    announcement: read(singleFiles.announcement, signedMessage.decode),
    contributions: readAll('headers', (bytes, [name]) => {
      const header = decodeSigned(bytes, readRouter, name);
      const path = `contributions/${name}.ciphertext`;
      return files.has(path) ? { header, ciphertext: read(path, (ciphertext) => ciphertext) } : { header };
    }),
    reports: readAll('reports', (bytes, [name]) => decodeSigned(bytes, readMember.reports, name)),
    decision: read(singleFiles.decision, decisionMessage.decode),
    answers: readAll('answers', (bytes, [name]) => decodeSigned(bytes, readMember.answers, name)),
    pieces: readAll('pieces', (words, [group, piece]) => ({
      group: Number(group),
      piece: Number(piece) as SubsetMask,
      words,
    })),
    sums: readAll('sums', (words, [group]) => ({ group: Number(group), words })),
  };
  const authorityKey = read(authorityFile, decodeAuthorityFile);
  const surplus = [...files.keys()].find((path) => !used.has(path));
  if (surplus !== undefined)
    throw new SecaggError('invalid', `${surplus} is not part of a transcript`, { part: surplus });
  return { authorityKey, transcript, paths: listPaths(transcript) };
}

function decodeSigned(bytes: Bytes, readOwner: (signed: Signed) => string | number, name: string): Signed {
  const signed = signedMessage.decode(bytes);
  const owner = readOwner(signed);
  if (String(owner) !== name)
    throw new SecaggError('invalid', `the file is named after ${name} but contains a message from ${owner}`);
  return signed;
}

/** Every file of a transcript has exactly one valid encoding, so that an audit detects any changed byte. */
function decodeAuthorityFile(bytes: Bytes): Bytes {
  const key = decodeHexKey(bytes);
  if (key && sameBytes(bytes, new TextEncoder().encode(`${hex(key)}\n`))) return key;
  throw new SecaggError('invalid', 'invalid authority key: expected 64 lower-case hexadecimal digits and a newline');
}

function compareNumbers(a: readonly string[], b: readonly string[]): number {
  const first = a.findIndex((name, i) => name !== b[i]);
  return first < 0 ? 0 : Number(a[first]) - Number(b[first]);
}

export type AuditedFiles =
  | { readonly audited: Extract<AuditedRound, { kind: 'aborted' }> }
  | { readonly audited: Extract<AuditedRound, { kind: 'opened' }>; readonly result: PublishedResult };

/**
 * Audits all the files of a transcript, including `signal.json`.
 * @param authorityKey The expected authority key. If omitted, the key in the files is trusted.
 * @throws SecaggError if any check fails. `details.file` names the file.
 */
export function auditFiles(files: TranscriptFiles, authorityKey?: Bytes): AuditedFiles {
  if (authorityKey !== undefined) checkBytes('authorityKey', authorityKey);
  let paths: ReadonlyMap<string, string> = new Map();
  try {
    const joined = joinTranscript(files);
    ({ paths } = joined);
    if (authorityKey && !sameBytes(authorityKey, joined.authorityKey)) {
      throw new SecaggError('bad_signature', 'the transcript belongs to a different fleet authority', {
        part: 'authority_key',
      });
    }
    const audited = auditTranscript(joined.authorityKey, joined.transcript);
    const published = files.get(signalFile);
    if (audited.kind === 'aborted') {
      if (published)
        throw new SecaggError('invalid', 'the transcript of an aborted round must not contain a signal', {
          part: signalFile,
        });
      return { audited };
    }
    const result = publishedResult(audited);
    if (!published) throw new SecaggError('not_found', `${signalFile} is missing`, { part: signalFile });
    const problem = 'the published signal does not match the one recomputed from the opened sums';
    if (!sameBytes(published, publishedResultBytes(result)))
      throw new SecaggError('invalid', problem, { part: signalFile });
    return { audited, result };
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    const part = typeof error.details.part === 'string' ? error.details.part : '';
    const file = paths.get(part) ?? (part === '' || part.includes('[') ? undefined : part);
    throw new SecaggError(error.code, error.message, { ...error.details, file });
  }
}
