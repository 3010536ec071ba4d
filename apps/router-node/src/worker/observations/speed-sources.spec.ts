/** Follows the length of an answer from each format, through the store, into the speed knots of a contribution. */
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { createNames } from '@secagg/gateway-formats/names';
import { toIncomingRow } from '@secagg/gateway-formats/observations';
import { Evaluations } from '@secagg/gateway-formats/otlp/evaluations';
import { type IncomingRow } from '@secagg/gateway-formats/rows';
import { MAPPERS } from '@secagg/gateway-formats/sources';
import { accumulate, type RoundLayout } from '@secagg/schema';
import { buildSignedFields, createSignedLayout, KNOTS } from '@secagg/schema/internal';
import { useTestFolder } from '../../../test/support/test-directory';
import { openObservationTables } from '../../store/observations/observation-tables';
import { RowAdder } from './row-adder';

const START_S = 1_800_000_000;
const config = { countRateLimits: true, taskAttribute: 'secagg.task', defaultTask: 'general', foundTasks: [] };
const settings = {
  ...config,
  evaluations: new Evaluations({}),
  names: createNames(createAliases(NO_ALIASES), config, () => false),
} as never;
const signed = createSignedLayout({ measures: ['success', 'speed'], pairs: { models: ['m'], maxRequests: 1 } });
const layout = { keys: ['m:general'], fields: buildSignedFields(signed), max_requests_per_router: 1 } as RoundLayout;

const mapObservation = (tokens: object) =>
  toIncomingRow({ model: 'm', task: 'general', success: true, latency_s: 4, ...tokens });

function mapPayload(tokens: object, reasoning: number) {
  const metadata = { usage_object: { completion_tokens_details: { reasoning_tokens: reasoning } } };
  const times = { startTime: START_S, endTime: START_S + 4 };
  return MAPPERS.litellm(
    { model_group: 'm', status: 'success', ...times, prompt_tokens: 50, ...tokens, metadata },
    settings,
  );
}

function mapSpan(usage: Record<string, number>) {
  const attributes = [
    { key: 'gen_ai.operation.name', value: { stringValue: 'chat' } },
    { key: 'gen_ai.request.model', value: { stringValue: 'm' } },
    ...Object.entries({ input_tokens: 50, ...usage }).map(([name, count]) => ({
      key: `gen_ai.usage.${name}`,
      value: { intValue: String(count) },
    })),
  ];
  const times = { startTimeUnixNano: `${START_S}000000000`, endTimeUnixNano: `${START_S + 4}000000000` };
  return MAPPERS.traces(
    { traceId: 'ab'.repeat(16), spanId: 'cd'.repeat(8), ...times, attributes, status: {} },
    settings,
  );
}

const directory = useTestFolder();

it.each([
  ['an observation that includes reasoning', mapObservation({ output_tokens: 256, reasoning_tokens: 200 })],
  ['an observation that excludes it', mapObservation({ output_tokens: 56, reasoning_tokens: 200 })],
  ['a payload that includes reasoning', mapPayload({ completion_tokens: 256, total_tokens: 306 }, 200)],
  ['a payload that has it only in the total', mapPayload({ completion_tokens: 200, total_tokens: 306 }, 56)],
  ['a span that includes reasoning', mapSpan({ output_tokens: 256, 'reasoning.output_tokens': 200 })],
  ['a span that excludes it', mapSpan({ output_tokens: 56, 'reasoning.output_tokens': 200 })],
])('contributes 64 tokens per second from %s', (_, rows) => {
  const tables = openObservationTables({ dataDir: directory(), hash: (text) => text });
  const limits = { maxObservations: 10, maxRequestsPerRound: 10, maxUnlistedObservations: 10 };
  const id = tables.observations.nextId;
  tables.transaction(() => new RowAdder(tables, limits, () => 1000 * START_S).add([rows].flat() as IncomingRow[]));
  const { vector } = accumulate(layout, tables.observations.read([id]));
  tables.close();
  expect([...vector.slice(2)]).toEqual(KNOTS.speed.map((knot) => (knot === 64 ? 9600 : 0)));
});
