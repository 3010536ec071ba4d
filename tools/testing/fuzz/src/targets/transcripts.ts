/** Targets for published transcripts, both as a single message and as a set of files. */
import { auditFiles, auditTranscript, publishedResult } from '@secagg/protocol';
import {
  answerMessage,
  type Bytes,
  decodeCanonical,
  encodeCanonical,
  headerMessage,
  policyMessage,
  reportMessage,
  rosterMessage,
  roundConfigMessage,
  type Signed,
  type Transcript,
  transcriptMessage,
} from '@secagg/schema';
import { mutateBytes } from '../mutate/bytes';
import { mutateMessage } from '../mutate/message';
import { envelope, getMessages, type Fixture } from '../fixture';
import { CRUDE, type Make } from './inputs';
import { type Target } from './target';

/** Mutates a transcript at a random position, or mutates one signed part and re-signs it with the original key. */
export function transcripts(fixture: Fixture): Make {
  const seeds = fixture.transcripts;
  const decoded = seeds.map((bytes) => transcriptMessage.decode(bytes));
  const resign = resigner(fixture);
  return (draw) => {
    const at = draw.chance(0.8) ? 0 : 1;
    if (draw.chance(0.4)) return mutateMessage(seeds[at], draw, getMessages(fixture, 'signed'), CRUDE);
    const transcript = structuredClone(decoded[at]);
    resign(transcript, draw);
    return transcriptMessage.encode(transcript);
  };
}

function resigner(fixture: Fixture): (transcript: Transcript, draw: Parameters<Make>[0]) => void {
  const { authority, coordinator, routers, view } = fixture.fleet;
  const routerKey = (signed: Signed) =>
    routers.find(({ identity }) => identity.id === headerMessage.decode(signed.body).router)?.identity
      .secretKey as Bytes;
  return (transcript, draw) => {
    const mutateAndSign = (type: string, signed: Signed, key: Bytes): void => {
      Object.assign(signed, envelope(type, view.fleet, mutateMessage(signed.body, draw, [], CRUDE), key));
    };
    const parts = [
      () => mutateAndSign(policyMessage.type, transcript.policy, authority.secretKey),
      () => mutateAndSign(rosterMessage.type, transcript.roster, authority.secretKey),
      () => mutateAndSign(roundConfigMessage.type, transcript.announcement, coordinator.context.identity.secretKey),
      ...transcript.contributions.map(
        ({ header }) =>
          () =>
            mutateAndSign(headerMessage.type, header, routerKey(header)),
      ),
      ...transcript.reports.map(
        (signed) => () =>
          mutateAndSign(reportMessage.type, signed, fixture.voteSecrets[reportMessage.decode(signed.body).member]),
      ),
      ...transcript.answers.map(
        (signed) => () =>
          mutateAndSign(answerMessage.type, signed, fixture.voteSecrets[answerMessage.decode(signed.body).member]),
      ),
    ];
    draw.pick(parts)();
  };
}

export function transcriptTargets(fixture: Fixture): Target[] {
  const { publicKey } = fixture.fleet.authority;
  return [
    {
      name: 'auditTranscript',
      weight: 0.5,
      make: transcripts(fixture),
      run: (input) => {
        const audited = auditTranscript(publicKey, transcriptMessage.decode(input));
        if (audited.kind === 'opened') publishedResult(audited);
      },
    },
    {
      name: 'auditFiles',
      weight: 0.5,
      make: files(fixture),
      run: (input) => void auditFiles(unpack(input), publicKey),
    },
  ];
}

/** Generates a list of transcript files and their paths, with one file mutated, added or removed. */
function files(fixture: Fixture): Make {
  const paths = [...fixture.files.keys()];
  const surplus = ['', '..', 'contributions/x.header.cbor', 'reports/99.cbor', 'pieces/0-x', 'sums/-1', '__proto__'];
  const all = [...fixture.files.values()];
  const packed = (changed: ReadonlyMap<string, Bytes>) => encodeCanonical([...changed]);
  return (draw) => {
    const changed = new Map(fixture.files);
    const path = draw.pick(paths);
    const bytes = fixture.files.get(path) as Bytes;
    const change = draw.below(20);
    if (change === 0) changed.delete(path);
    else if (change === 1) changed.set(draw.pick(surplus), bytes);
    else changed.set(path, path.endsWith('.cbor') ? mutateMessage(bytes, draw, all) : mutateBytes(bytes, draw, all));
    return packed(changed);
  };
}

const unpack = (input: Bytes): Map<string, Bytes> => new Map(decodeCanonical(input) as [string, Bytes][]);
