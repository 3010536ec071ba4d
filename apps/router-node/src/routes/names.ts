/** Reports which model and task names of waiting observations are in the catalogue, and previews aliases. */
import { nameReportSchema } from '@secagg/client/internal/router-node/replies';
import { aliasRules } from '@secagg/gateway-formats/aliases';
import { describeReply, json, JSON_TYPE } from '@secagg/http/content';
import { defineOperation, type Operation, type Reply } from '@secagg/http/operation';
import { type ObservationStore } from '../worker/observation-store';

const MAX_BODY_BYTES = 8 * 1024 * 1024;
const PATH = '/v1/names';

/** The report can list thousands of keys, so the store's thread has already serialised it. */
const reportReply = (body: Uint8Array): Reply => ({ status: 200, type: JSON_TYPE, body });

export const nameRoutes = (observations: ObservationStore): Operation[] => [
  defineOperation({
    id: 'get-names',
    path: PATH,
    summary: 'Reports which waiting observations are in the catalogue, and why the others are not',
    replies: { 200: describeReply(json(nameReportSchema), 'The report, by model–task pair') },
    handle: async () => reportReply(await observations.names()),
  }),
  defineOperation({
    id: 'post-names',
    method: 'post',
    path: PATH,
    summary: 'Previews the name report with these aliases applied, without changing anything',
    request: [json(aliasRules)],
    replies: { 200: describeReply(json(nameReportSchema), 'The report, by model–task pair') },
    handle: async (call) =>
      reportReply(await observations.names({ aliases: new Uint8Array(await call.body(MAX_BODY_BYTES)) })),
  }),
];
