/** Serves the current priors: immediately, by long poll, or as a stream of change events. */
import { type Choices, type RoundHistoryPage } from '@secagg/client';
import { choicesSchema, roundHistorySchema } from '@secagg/client/internal/router-node/replies';
import { describeReply, events, EVENTS_TYPE, json, JSON_TYPE } from '@secagg/http/content';
import { defineOperation, jsonReply, type Operation } from '@secagg/http/operation';
import { integerText, waitParameter } from '@secagg/http/parameters';
import { type PriorsPack } from '@secagg/priors';
import { priorsPackSchema } from '@secagg/priors/internal/pack';
import { SecaggError } from '@secagg/schema';
import { joinKey, modelSchema, signalKeySchema, taskSchema } from '@secagg/schema/internal/signal/key';
import * as z from 'zod';
import { type PriorCache } from '../beliefs/prior-cache';
import { type RoutingParts } from '../parts';

/** The keep-alive interval of an idle event stream. */
const ALIVE_MS = 15_000;

const kind = z
  .enum(['private', 'published'])
  .default('private')
  .describe("`private` includes this node's own requests; `published` uses only published rounds and is safe to share");

/** How long to wait for the first priors, which are ready within seconds of start-up. */
export const FIRST_PRIORS_WAIT_MS = 5_000;

export const priorRoutes = ({ priors, jobs }: RoutingParts): Operation[] => [
  defineOperation({
    id: 'get-priors',
    path: '/v1/priors',
    summary: 'Returns the priors for each model and task. With If-None-Match, waits for a newer version',
    query: {
      kind,
      model: modelSchema.optional().describe('return only the priors for this model'),
      task: taskSchema.optional().describe('return only the priors for this task'),
      wait_ms: waitParameter(0),
    },
    waits: null,
    replies: {
      200: describeReply(json(priorsPackSchema), 'The priors, and any problems with them'),
      304: 'the priors did not change before the wait expired',
    },
    async handle({ query: { kind, model, task, wait_ms: waitMs }, headers, signal }) {
      const known = headers['if-none-match'];
      if (priors.current === undefined || priors.current[kind].etag === known)
        await priors.changes.next(waitMs, signal);
      const served = priors.ready[kind];
      const { pack, etag } = served;
      if (etag === known) return { status: 304, headers: { etag } };
      const isWhole = model === undefined && task === undefined;
      const body = isWhole ? served.json() : JSON.stringify(filterPack(pack, model, task));
      return { status: 200, type: JSON_TYPE, body, headers: { etag } };
    },
  }),
  defineOperation({
    id: 'get-prior-events',
    path: '/v1/priors/events',
    summary: 'Streams a server-sent `priors` event with the entity tag, immediately and after each recomputation',
    query: { kind },
    waits: null,
    replies: { 200: describeReply(events, 'A stream of events that lasts until the client disconnects') },
    async handle({ query: { kind }, signal }) {
      return { status: 200, type: EVENTS_TYPE, stream: changes(priors, kind, signal) };
    },
  }),
  defineOperation({
    id: 'get-choices',
    path: '/v1/choices',
    summary: "Returns each task's most reliable model, based on this node's own requests alone and on all its evidence",
    waits: null,
    replies: {
      200: describeReply(json(choicesSchema), 'One entry for each task'),
      503: 'the priors are still being computed',
    },
    async handle({ signal }) {
      if (!priors.current) await priors.changes.next(FIRST_PRIORS_WAIT_MS, signal);
      return jsonReply({ choices: [...priors.ready.choices] } satisfies Choices);
    },
  }),
  defineOperation({
    id: 'get-history',
    path: '/v1/history',
    summary: "Returns each verified round's statistics for one model and task, latest first",
    query: {
      model: modelSchema.describe('the model'),
      task: taskSchema.describe('the task'),
      limit: integerText(1, 256).default(100).describe('maximum number of rounds'),
    },
    replies: {
      200: describeReply(
        json(roundHistorySchema),
        'The stored rounds, including those whose catalogue lacks this model–task pair',
      ),
    },
    async handle({ query: { model, task, limit } }) {
      const key = joinKey(model, task);
      if (!signalKeySchema.safeParse(key).success)
        throw new SecaggError('invalid', 'model and task do not form a valid model–task pair', { path: 'task' });
      const rounds = await jobs.history({ key, limit });
      return jsonReply({ model, task, rounds } satisfies RoundHistoryPage);
    },
  }),
];

const filterPack = (pack: PriorsPack, model: string | undefined, task: string | undefined): PriorsPack => ({
  ...pack,
  priors: pack.priors.filter(
    (prior) => (model === undefined || prior.model === model) && (task === undefined || prior.task === task),
  ),
});

async function* changes(priors: PriorCache, kind: PriorsPack['kind'], signal: AbortSignal): AsyncIterable<string> {
  let lastEtag: string | undefined;
  while (!signal.aborted) {
    const served = priors.current?.[kind];
    if (served && served.etag !== lastEtag) {
      lastEtag = served.etag;
      const { made_at, expires_at, problems } = served.pack;
      const data = JSON.stringify({ etag: lastEtag, made_at, expires_at, problems });
      yield `event: priors\nid: ${lastEtag}\ndata: ${data}\n\n`;
    } else yield ': nothing new\n\n';
    await priors.changes.next(ALIVE_MS, signal);
  }
}
