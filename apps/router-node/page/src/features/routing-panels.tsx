/** Shows which models are failing, and why the latest requests got their models. */
import { type RouterNodeStatus, type RoutingDecisions } from '@secagg/client';
import { type Polled } from '@secagg/dashboard/api/request';
import { formatTime, formatCount, formatUsd } from '@secagg/dashboard/parts/format';
import { Empty, Loaded, Panel, Status, type Tone } from '@secagg/dashboard/parts/panel.tsx';
import { Table } from '@secagg/dashboard/parts/table.tsx';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { explainDecision } from './explain-decision';

type ModelHealth = NonNullable<RouterNodeStatus['routing']>['models'][number];
type Decision = RoutingDecisions['decisions'][number];

/** The table lists failing models first, so the limit hides healthy ones. */
const MAX_MODELS = 12;

interface State {
  readonly tone: Tone;
  readonly label: string;
}

const STATES: Record<ModelHealth['health'], State> = {
  healthy: { tone: 'good', label: 'Healthy' },
  probing: { tone: 'due', label: 'Probing' },
  unhealthy: { tone: 'bad', label: 'Unhealthy' },
};

const MIN_FAILURES = 2;
const MIN_FAILED_SHARE = 0.2;

/** A breaker detects only a rise in failures, so it stays closed for a model that has always failed this often. */
const failsOften = ({ recent_failures: failures, recent_calls: calls }: ModelHealth): boolean =>
  failures >= MIN_FAILURES && failures >= MIN_FAILED_SHARE * calls;

/** @param isRouting false if the node chooses no models, and therefore sends no probes */
function getState(model: ModelHealth, isRouting: boolean): State {
  if (model.health === 'healthy') return failsOften(model) ? { tone: 'due', label: 'Often fails' } : STATES.healthy;
  return isRouting ? STATES[model.health] : STATES.unhealthy;
}

const needsAttention = (model: ModelHealth): boolean => model.health !== 'healthy' || failsOften(model);

const CAUSES: Record<NonNullable<ModelHealth['cause']>, string> = {
  error: 'errors or timeouts',
  rate_limit: 'rate limits',
  account: 'account errors',
  not_found: '"not found" errors',
  request: 'rejected requests',
};

interface HealthProps {
  readonly models: readonly ModelHealth[];
  readonly isRouting: boolean;
  readonly now: number;
}

export const HealthPanel = ({ models, isRouting, now }: HealthProps) => (
  <Panel id="health" title="Model health">
    {models.length === 0 ? (
      <Empty title="No calls reported since the node started">Each model appears here after its first call.</Empty>
    ) : (
      <Table
        panel="health"
        rows={[...models].sort((a, b) => Number(needsAttention(b)) - Number(needsAttention(a))).slice(0, MAX_MODELS)}
        keyOf={({ model }) => model}
        columns={[
          { title: 'Model', kind: 'head', cell: ({ model }) => model },
          {
            title: 'State',
            kind: 'lead',
            cell: (model) => <HealthState model={model} state={getState(model, isRouting)} now={now} />,
          },
          {
            title: 'Recent failures',
            kind: 'number',
            cell: ({ recent_failures: failures, recent_calls: calls }) => `${failures} of ${calls}`,
          },
        ]}
      />
    )}
    {models.length > MAX_MODELS ? (
      <p class="note">
        <code>/v1/status</code> lists all {formatCount(models.length)} models.
      </p>
    ) : null}
  </Panel>
);

function HealthState({ model, state, now }: { model: ModelHealth; state: State; now: number }) {
  const { cause, since, affected_callers: callers } = model;
  return (
    <>
      <Status tone={state.tone}>{state.label}</Status>
      {cause !== null && since !== null ? (
        <small>
          {CAUSES[cause]} for {formatDuration(now - Date.parse(since), 'elapsed')}
        </small>
      ) : null}
      {cause === null && callers > 0 ? (
        <small>failing for {callers === 1 ? '1 caller' : `${formatCount(callers)} callers`}</small>
      ) : null}
    </>
  );
}

export const DecisionsPanel = ({ decisions }: { decisions: Polled<RoutingDecisions> }) => (
  <Panel id="decisions" title="Latest routing decisions">
    <Loaded from={decisions}>
      {({ decisions: rows }) =>
        rows.length === 0 ? (
          <Empty title="No requests routed since the node started">
            Decisions appear here when the gateway calls <code>/v1/rank</code>.
          </Empty>
        ) : (
          <Table
            panel="decisions"
            rows={rows}
            keyOf={({ id }) => id}
            columns={[
              { title: 'Time', kind: 'head', cell: ({ time }) => formatTime(time) },
              { title: 'Task', cell: ({ task }) => task },
              {
                title: 'Model',
                kind: 'lead',
                cell: (decision) => (
                  <>
                    <strong>{decision.model}</strong>
                    {decision.shadow ? <small>shadow request</small> : null}
                    {[...explainDecision(decision), ...describeEstimates(decision)].map((line) => (
                      <small key={line}>{line}</small>
                    ))}
                  </>
                ),
              },
            ]}
          />
        )
      }
    </Loaded>
  </Panel>
);

/** Describes the estimated quality and cost of the chosen model and of the model that it is compared with. */
const describeEstimates = ({ compared = [] }: Decision): string[] =>
  compared.flatMap(({ model, expected_quality: quality, expected_cost_usd: cost }) => {
    const parts = [
      ...(quality === null ? [] : [`quality ${quality.toFixed(2)}`]),
      ...(cost === null ? [] : [formatUsd(cost)]),
    ];
    return parts.length > 0 ? [`${model}: ${parts.join(', ')}`] : [];
  });
