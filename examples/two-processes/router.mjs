// A router contributes its signal, serves on the committee and verifies the result.
import { readFileSync } from 'node:fs';
import { parseRouterKeys, SecureRewardAggregatorNode } from '@secagg/protocol';
import { SignalAccumulator } from '@secagg/schema';
import { saveTo } from './save-file.mjs';

const [file, url, successRate] = process.argv.slice(2);
const node = new SecureRewardAggregatorNode(parseRouterKeys(readFileSync(file)), { url, save: saveTo(file) });

// Replace these invented requests with your router's. The accumulator bounds the effect of each one.
const accumulator = new SignalAccumulator();
for (let i = 0; i < 5000; i++)
  accumulator.add({ model: 'gpt-4', task: 'code', success: i < 5000 * Number(successRate), latency_s: 1.5 });

const result = await node.participate(accumulator.take());
if (!result) throw new Error('the round was aborted');
const fleet = result.signal.reward_signals['gpt-4:code'];
console.log(
  `${node.routerId}: own success rate ${Number(successRate).toFixed(2)}, fleet ${fleet.success_rate.toFixed(2)}`,
);
