/** Tests the trace that an OpenTelemetry collector receives from all processes in a round. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { listen, getPort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';

interface Span {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
  readonly name: string;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly party: string;
}
interface Attribute {
  readonly key: string;
  readonly value: { readonly stringValue?: string; readonly intValue?: number };
}
interface Batch {
  readonly resourceSpans: readonly {
    readonly resource: { readonly attributes: readonly Attribute[] };
    readonly scopeSpans: readonly { readonly spans: readonly Omit<Span, 'party'>[] }[];
  }[];
}

const ids = ['router-0', 'router-1', 'router-2'];
const spans: Span[] = [];
/** The method, path and content type of each request received. */
const types = new Set<string>();
let collector: Server;
/** If true, the collector accepts requests but never responds. */
let isHanging = false;
let fleet: Fleet;

beforeAll(async () => {
  collector = createServer((request, response) => void receive(request, response));
  await listen(collector);
  fleet = new Fleet(ids);
  // Use the shipped programs, which load OpenTelemetry from their own chunks.
  fleet.program = findShippedProgram;
});
afterAll(async () => {
  await fleet.close();
  collector.closeAllConnections();
  collector.close();
});

async function receive(request: IncomingMessage, response: ServerResponse): Promise<void> {
  if (isHanging) return;
  const chunks: Buffer[] = [];
  for await (const chunk of request) chunks.push(chunk as Buffer);
  const type = String(request.headers['content-type']);
  types.add(`${request.method} ${request.url} ${type}`);
  if (type === 'application/json') take(JSON.parse(Buffer.concat(chunks).toString('utf8')) as Batch);
  response.writeHead(200, { 'content-type': type }).end(type === 'application/json' ? '{}' : '');
}

function take({ resourceSpans }: Batch): void {
  for (const { resource, scopeSpans } of resourceSpans) {
    const named = resource.attributes.find(({ key }) => key === 'service.instance.id');
    for (const { spans: found } of scopeSpans)
      spans.push(...found.map((span) => ({ ...span, party: named?.value.stringValue ?? '' })));
  }
}

it('joins the spans of all parties into one trace per round', async () => {
  const tracing = {
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${getPort(collector)}`,
    OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json',
    OTEL_BSP_SCHEDULE_DELAY: '200',
    // Far longer than a service may take to shut down.
    OTEL_BSP_EXPORT_TIMEOUT: '120000',
    OTEL_EXPORTER_OTLP_TIMEOUT: '120000',
  };
  await fleet.initialise({ options: '--models m --committee 3', minRouters: 3 });
  await fleet.startCoordinator(tracing);
  await fleet.enrol();
  const [binary, ...others] = ids;
  await fleet.startNode(binary, { ...tracing, OTEL_EXPORTER_OTLP_PROTOCOL: '' });
  await fleet.startNodes(tracing);
  await fleet.runRound();

  const named = (name: string) => spans.filter((span) => span.name === name);
  const nodeSteps = ['contribute', 'settle', 'vote'];
  await eventually("the round's span", () => named('round').length > 0);
  for (const step of nodeSteps) await eventually(`the ${step} spans`, () => named(step).length >= others.length);
  await eventually('an export in each encoding', () => types.size >= 2);
  const [whole] = named('round');
  expect(whole.parentSpanId ?? '').toBe('');
  for (const span of spans.filter((each) => each !== whole))
    expect(span).toMatchObject({ traceId: whole.traceId, parentSpanId: whole.spanId });
  for (const phase of ['collecting', 'checking', 'voting', 'answering']) {
    expect(named(phase).map(({ party }) => party)).toEqual(['coordinator']);
    expect(BigInt(named(phase)[0].startTimeUnixNano)).toBeGreaterThanOrEqual(BigInt(whole.startTimeUnixNano));
    expect(BigInt(named(phase)[0].endTimeUnixNano)).toBeLessThanOrEqual(BigInt(whole.endTimeUnixNano));
  }
  for (const step of nodeSteps) expect(new Set(named(step).map(({ party }) => party))).toEqual(new Set(others));
  // A node with no protocol configured uses the standard's default, protobuf.
  expect([...types].sort()).toEqual(['POST /v1/traces application/json', 'POST /v1/traces application/x-protobuf']);

  isHanging = true;
  await fleet.runRound();
  expect(await fleet.coordinator?.process.stop()).toEqual({ code: 0, signal: null });
});
