import { buildPairHistory } from '@secagg/coordinator-api/history/build-history';
import { type HistorySource } from '@secagg/coordinator-api/history/pair-rounds';
import { pairHistorySchema } from '@secagg/coordinator-api/history/schema';
import { describeReply, json } from '@secagg/http/content';
import { defineOperation, jsonReply, type Operation } from '@secagg/http/operation';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { omitsFailedLatencies } from '@secagg/schema/internal/layout/fields';
import { describePairParameter } from '@secagg/schema/internal/signal/key';
import { type Config } from '../config';
import { type RoundMembers } from '../rounds/round-members';
import { type RoundHistory } from '../store/router/round-history';
import { type RouterStore } from '../store/router/router-store';

export const getSignalHistory = (config: Config, roundMembers: RoundMembers, store: RouterStore): Operation =>
  defineOperation({
    id: 'get-signal-history',
    path: '/v1/signal/history',
    summary: "Returns the fleet's measures of one model–task pair over the verified rounds that this node retains",
    query: { pair: describePairParameter() },
    replies: { 200: describeReply(json(pairHistorySchema), 'The history') },
    async handle({ query: { pair }, signal }) {
      const history = await buildPairHistory(pair, readHistory(store.history, config.cluster), signal);
      return jsonReply({ ...history, members: roundMembers.getHistory() });
    },
  });

/** Reads one round at a time, because this thread also receives the gateway's reports. */
function* readHistory(history: RoundHistory, cluster: string): Generator<HistorySource | undefined> {
  for (const number of history.list(cluster)) {
    const round = history.getUnlessDamaged(cluster, number);
    if (round) yield round === 'damaged' ? undefined : toSource(round);
  }
}

function toSource(round: KnownRound): HistorySource {
  const { source, layout, timeMs } = round;
  if (source.kind === 'sums') return { ...round, source };
  return {
    timeMs,
    result: { signal: { reward_signals: source.signals }, details: source.details },
    isRobust: true,
    omitsFailedLatencies: omitsFailedLatencies(layout.fields),
  };
}
