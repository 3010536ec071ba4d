import { type Condition } from '@secagg/conditions/condition';
import { formatAction, type Reader, renderCondition } from '@secagg/conditions/render';
import { shellQuote } from '@secagg/host/shell-quote';
import { type NotReady } from '@secagg/schema/internal/readiness';
import { type Logger } from 'pino';

/** The party that reads a node's status and log. It runs both the node and the gateway. */
export const NODE_READER: Reader = { actors: ['node_owner', 'gateway_owner'], quote: shellQuote };

/** Renders a condition for `/readyz` and `not_ready`. */
export function toNotReady(condition: Condition): NotReady {
  const { reason, detail } = condition;
  return { reason, detail, action: formatAction(renderCondition(condition, NODE_READER)) };
}

/** Renders a condition for a list of warnings or notes. */
export function toWarning(condition: Condition): { code: string; detail: string; action: string } {
  const { reason, detail, action } = toNotReady(condition);
  return { code: reason, detail, action };
}

/** Renders a condition for a log line or an error message. */
export function formatCondition(condition: Condition): string {
  const { detail, action } = toNotReady(condition);
  return `${detail}; ${action}`;
}

export const logCondition = (log: Pick<Logger, 'warn'>, condition: Condition): void =>
  log.warn({ code: condition.reason }, formatCondition(condition));
