/** Divides a gateway's log into the bodies of the requests with which it would have reached a node. */
import { type BodyPart } from '@secagg/gateway-formats/log-replay';
import { type ReportSource } from '@secagg/gateway-formats/sources';
import { InvalidValueError } from '@secagg/host';

/** All parts but a body's last have this size, so that the node's batches do not depend on how the file arrives. */
export const PART_BYTES = 256 * 1024;

const [NEWLINE, QUOTE, BACKSLASH, LEFT_BRACE, RIGHT_BRACE, LEFT_BRACKET, RIGHT_BRACKET, COMMA] =
  Buffer.from('\n"\\{}[],');
const SPACE = 0x20;
const OTLP_SOURCES: ReadonlyMap<string, ReportSource | 'metrics'> = new Map([
  ['resourceSpans', 'traces'],
  ['resourceLogs', 'logs'],
  ['resourceMetrics', 'metrics'],
]);

/**
 * An OpenTelemetry Collector writes one export after another, and LiteLLM's loggers write JSON Lines or one array for
 * each batch. This class only finds the boundaries. The node's parser validates everything between them.
 */
export class BodySplitter {
  /** The number of exports that contain metrics, which describe no single call. */
  metricExports = 0;
  private parts: BodyPart[] = [];
  private pending: Buffer = Buffer.alloc(0);
  private body: { readonly line: number; source?: ReportSource | 'metrics' } | undefined;
  /** JSON Lines form one body, in which the node rejects a damaged line alone. */
  private isOneBody: boolean | undefined;
  private line = 1;
  private depth = 0;
  private isInString = false;
  private isEscaped = false;

  constructor(private readonly format: 'litellm' | 'otlp') {}

  /**
   * Returns the parts that the chunk completes.
   * @throws InvalidValueError if the file has other text between its bodies
   */
  write(chunk: Buffer): BodyPart[] {
    for (let at = 0; at < chunk.length;) {
      if (!this.body) at = this.findBody(chunk, at);
      if (!this.body) break;
      const end = this.isOneBody ? chunk.length : this.findEnd(chunk, at);
      this.append(chunk.subarray(at, end), !this.isOneBody && this.depth === 0);
      at = end;
    }
    return this.parts.splice(0);
  }

  end(): BodyPart[] {
    if (this.body) this.append(Buffer.alloc(0), true);
    return this.parts.splice(0);
  }

  /** Returns the position at which the next body starts, or the chunk's length. */
  private findBody(chunk: Buffer, from: number): number {
    const { format } = this;
    for (let at = from; at < chunk.length; at++) {
      const byte = chunk[at];
      if (byte === NEWLINE) this.line += 1;
      // Exports can be the items of an array.
      if (byte <= SPACE || (format === 'otlp' && [LEFT_BRACKET, COMMA, RIGHT_BRACKET].includes(byte))) continue;
      this.isOneBody ??= format === 'litellm' && byte !== LEFT_BRACKET;
      if (!this.isOneBody && byte !== LEFT_BRACE && byte !== LEFT_BRACKET)
        throw new InvalidValueError(`has text that is not JSON in line ${this.line}; remove that text`);
      this.body = { line: this.line };
      return at;
    }
    return chunk.length;
  }

  /** Returns the position after the body's last bracket, or the chunk's length. */
  private findEnd(chunk: Buffer, from: number): number {
    for (let at = from; at < chunk.length; at++) {
      const byte = chunk[at];
      if (byte === NEWLINE) this.line += 1;
      if (this.isEscaped) this.isEscaped = false;
      else if (byte === QUOTE) this.isInString = !this.isInString;
      else if (this.isInString) this.isEscaped = byte === BACKSLASH;
      else if (byte === LEFT_BRACE || byte === LEFT_BRACKET) this.depth += 1;
      else if ((byte === RIGHT_BRACE || byte === RIGHT_BRACKET) && --this.depth === 0) return at + 1;
    }
    return chunk.length;
  }

  private append(bytes: Buffer, endsBody: boolean): void {
    this.pending = Buffer.concat([this.pending, bytes]);
    while (this.pending.length > PART_BYTES) this.addPart(PART_BYTES, false);
    if (!endsBody) return;
    this.addPart(this.pending.length, true);
    this.body = undefined;
  }

  private addPart(length: number, endsBody: boolean): void {
    const body = this.body!;
    const bytes = this.pending.subarray(0, length);
    this.pending = this.pending.subarray(length);
    body.source ??= this.format === 'litellm' ? 'litellm' : findOtlpSource(bytes, body.line);
    // A thread would receive the whole buffer behind a view, so the part is a copy.
    if (body.source !== 'metrics')
      this.parts.push({ source: body.source, line: body.line, bytes: new Uint8Array(bytes), endsBody });
    else if (endsBody) this.metricExports += 1;
  }
}

/** An export request has only one field. The node would find no rows under another name. */
function findOtlpSource(start: Buffer, line: number): ReportSource | 'metrics' {
  const [, field] = /^\{\s*(?:"(\w+)"|\})/.exec(start.toString('latin1', 0, 1024)) ?? [undefined, ''];
  const source = field === undefined ? 'traces' : OTLP_SOURCES.get(field);
  if (source) return source;
  throw new InvalidValueError(
    `has an export in line ${line} that does not start with resourceSpans or resourceLogs; ` +
      "save it as OTLP JSON, as the Collector's file exporter does",
  );
}
