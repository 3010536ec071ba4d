# Checks that each alert fires on its failure and none fires for a healthy fleet. Run `promtool test rules
# rules.test.yml`.
rule_files: [rules.yml]
evaluation_interval: 2m

tests:
  - name: fires no alerts during two healthy days with an upgrade and a member restart
    interval: 1m
    input_series:
      - { series: 'up{job="secagg-coordinator", instance="c"}', values: '1x1000 0x5 1x1875' }
      - { series: 'up{job="secagg-router-node", instance="r"}', values: '1x2880' }
      - {
          series: 'secure_agg_not_ready{job="secagg-coordinator", instance="c", reason="store_unwritable"}',
          values: '0x2880',
        }
      - {
          series: 'secure_agg_not_ready{job="secagg-router-node", instance="r", reason="coordinator_unreachable"}',
          values: '0x1000 1x8 0x1872',
        }
      - {
          series: 'secure_agg_round_waits_for{job="secagg-coordinator", cluster="a", reason="interval"}',
          values: '1x2880',
        }
      # Every scrape happens while members are reporting, but rounds still complete.
      - {
          series: 'secure_agg_round_waits_for{job="secagg-coordinator", cluster="a", reason="reports"}',
          values: '1x2880',
        }
      - { series: 'federated_rounds_completed_total{job="secagg-coordinator", cluster="a"}', values: '0+1x2880' }
      - { series: 'federation_committee_seats{job="secagg-coordinator"}', values: '4x2880' }
      - { series: 'federation_committee_quorum{job="secagg-coordinator"}', values: '3x2880' }
      - { series: 'federation_committee_answering{job="secagg-coordinator"}', values: '4x500 3x10 4x2370' }
      - {
          series: 'secure_agg_rounds_put_off{job="secagg-coordinator", cluster="a", reason="too_few_routers"}',
          values: '0x600 1x600 0x1680',
        }
      - {
          series: 'secure_agg_rounds_put_off{job="secagg-coordinator", cluster="a", reason="budget"}',
          values: '1x2880',
        }
      - {
          series: 'secure_agg_rounds_put_off{job="secagg-coordinator", cluster="a", reason="low_traffic"}',
          values: '1x2880',
        }
      - {
          series: 'secure_agg_expires_in_seconds{job="secagg-coordinator", instance="c", document="policy"}',
          values: '8000000-60x2880',
        }
      - {
          series: 'secure_agg_expires_in_seconds{job="secagg-coordinator", instance="c", document="epoch"}',
          values: '9000-1x2880',
        }
      - {
          series: 'secure_agg_expires_in_seconds{job="secagg-coordinator", instance="c", document="freshness"}',
          values: '691200-60x2520 691200-60x360',
        }
      # A round is briefly blocked until earlier spending leaves the budget window.
      - {
          series: 'secure_agg_round_waits_for{job="secagg-coordinator", instance="c", cluster="a", reason="budget"}',
          values: '0x600 1x10 0x2270',
        }
      - {
          series: 'secure_agg_failures_total{job="secagg-router-node", instance="r", reason="budget_exhausted"}',
          values: '3x2880',
        }
      - {
          series: 'secure_agg_misbehaviour_proven_total{job="secagg-coordinator", instance="c", kind="two-votes"}',
          values: '0x2880',
        }
      - {
          series: 'secure_agg_failures_total{job="secagg-router-node", instance="r", reason="internal"}',
          values: '0x2880',
        }
      - {
          series: 'secure_agg_failures_total{job="secagg-router-node", instance="r", reason="slot_missed"}',
          values: '0x1000 1x1880',
        }
      - {
          series: 'federation_failed_authentications_total{job="secagg-coordinator", instance="c"}',
          values: '0x1000 5x1880',
        }
      # The audit could not run because the coordinator was unreachable or the round was unfinished.
      - { series: 'secagg_audit_exit_status{instance="r"}', values: '0x1000 69x5 0x1875' }
      - { series: 'secure_agg_clock_offset_seconds{job="secagg-router-node", instance="r"}', values: '-1x2880' }
      # Test time starts at 0, so this signal is always current.
      - {
          series: 'secure_agg_signal_timestamp_seconds{job="secagg-router-node", instance="r", cluster="a"}',
          values: '0+60x2880',
        }
      - { series: 'router_names_mismatched{job="secagg-router-node", instance="r"}', values: '0x2880' }
      - {
          series: 'router_observations_dropped_total{job="secagg-router-node", instance="r", reason="expired"}',
          values: '0x2880',
        }
    promql_expr_test:
      - { expr: 'count(max_over_time(ALERTS{alertstate="firing"}[2d]))', eval_time: 2d, exp_samples: [] }

  - name: pages when rounds stop
    interval: 1m
    input_series:
      - { series: 'up{job="secagg-coordinator", instance="a"}', values: '1x60 0x60' }
      - { series: 'up{job="secagg-coordinator", instance="b"}', values: '1x30 _x90' }
      - {
          series: 'secure_agg_not_ready{job="secagg-coordinator", instance="b", reason="store_unwritable"}',
          values: '1x30',
        }
      - {
          series: 'secure_agg_round_waits_for{job="secagg-coordinator", instance="a", cluster="x", reason="committee"}',
          values: '1x120',
        }
      - { series: 'federated_rounds_completed_total{job="secagg-coordinator", cluster="x"}', values: '7x120' }
      - { series: 'federation_committee_answering{job="secagg-coordinator", instance="a"}', values: '2x120' }
      - { series: 'federation_committee_quorum{job="secagg-coordinator", instance="a"}', values: '3x120' }
      - { series: 'federation_committee_seats{job="secagg-coordinator", instance="a"}', values: '4x120' }
      - {
          series: 'secure_agg_expires_in_seconds{job="secagg-coordinator", instance="a", document="roster"}',
          values: '7260-60x120',
        }
    alert_rule_test:
      - { alertname: SecaggCoordinatorDown, eval_time: 65m, exp_alerts: [] }
      - alertname: SecaggCoordinatorDown
        eval_time: 75m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations: { summary: No coordinator is responding. Rounds have stopped but nodes keep their data. }
      - alertname: SecaggStoreUnwritable
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations: { summary: 'The coordinator cannot write to its storage and is rejecting submissions.' }
      - { alertname: SecaggRoundsStopped, eval_time: 20m, exp_alerts: [] }
      - alertname: SecaggRoundsStopped
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: page, cluster: x, reason: committee }
            exp_annotations: { summary: 'Rounds in cluster x are blocked. Waiting for: committee.' }
      - alertname: SecaggCommitteeBelowQuorum
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: 'Only 2 committee members are online, which is below the quorum.'
      - alertname: SecaggCommitteeMemberAway
        eval_time: 70m
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: Only 2 committee members are online. Losing another may stop rounds.
      - alertname: SecaggInstanceDown
        eval_time: 95m
        exp_alerts:
          - exp_labels: { severity: ticket, job: secagg-coordinator, instance: a }
            exp_annotations: { summary: secagg-coordinator at a is not responding. }
      - { alertname: SecaggStopsWithinHours, eval_time: 0m, exp_alerts: [] }
      - alertname: SecaggStopsWithinHours
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: page, document: roster }
            exp_annotations: { summary: 'Rounds stop when the roster document expires. Time left: 1h 59m 0s.' }

  - name: raises tickets for non-urgent problems
    interval: 1m
    input_series:
      - { series: 'secure_agg_rounds_put_off{cluster="x", reason="all_withheld"}', values: '1x1600' }
      - { series: 'federation_routers_invalid_input{instance="a", cluster="x"}', values: '0x100 2x99 0x1400' }
      - { series: 'federation_routers_invalid_input{instance="b", cluster="x"}', values: '0x100 2x99 0x1400' }
      - { series: 'secure_agg_misbehaviour_proven_total{instance="a", kind="invalid-input"}', values: '0x100 2x1500' }
      - {
          series: 'secure_agg_not_ready{job="secagg-router-node", instance="r", reason="not_on_roster"}',
          values: '1x1600',
        }
      - { series: 'secure_agg_expires_in_seconds{instance="r", document="certificate"}', values: '864000x1600' }
      - { series: 'secure_agg_expires_in_seconds{instance="r", document="freshness"}', values: '43200x1600' }
      - { series: 'secure_agg_round_waits_for{job="j", instance="c", cluster="x", reason="budget"}', values: '1x1600' }
      # The budget is exhausted at the coordinator and at a node whose owner set a lower limit.
      - {
          series: 'secure_agg_failures_total{job="secagg-router-node", instance="r", reason="budget_exhausted"}',
          values: '0x10 1x1590',
        }
      - { series: 'secure_agg_misbehaviour_proven_total{instance="r", kind="two-votes"}', values: '0x100 1x1500' }
      - { series: 'secure_agg_failures_total{job="j", instance="r", reason="recovery_failed"}', values: '0x100 1x1500' }
      - { series: 'secure_agg_failures_total{job="j", instance="r", reason="slot_missed"}', values: '0+1x1600' }
      - { series: 'secagg_audit_exit_status{instance="r"}', values: '0x100 1x1500' }
      - { series: 'federation_failed_authentications_total{instance="r"}', values: '0+1x1600' }
      - { series: 'secure_agg_clock_offset_seconds{instance="r"}', values: '-90x1600' }
      - {
          series: 'secure_agg_signal_timestamp_seconds{job="secagg-router-node", instance="r", cluster="x"}',
          values: '-345600x1600',
        }
      - { series: 'router_names_mismatched{instance="r"}', values: '1x1600' }
    alert_rule_test:
      - { alertname: SecaggRoundsGiveNothing, eval_time: 20h, exp_alerts: [] }
      - alertname: SecaggRoundsGiveNothing
        eval_time: 25h
        exp_alerts:
          - exp_labels: { severity: ticket, cluster: x, reason: all_withheld }
            exp_annotations: { summary: 'Rounds in cluster x have produced no result for a day: all_withheld.' }
      # Two replicas raise one alert, which ends when the routers are revoked.
      - { alertname: SecaggInvalidInputs, eval_time: 1h, exp_alerts: [] }
      - alertname: SecaggInvalidInputs
        eval_time: 2h
        exp_alerts:
          - exp_labels: { severity: ticket, cluster: x }
            exp_annotations: { summary: 2 routers in cluster x are proven to have sent an invalid input. }
      - { alertname: SecaggInvalidInputs, eval_time: 4h, exp_alerts: [] }
      - alertname: SecaggNotReady
        eval_time: 1h
        exp_alerts:
          - exp_labels: { severity: ticket, job: secagg-router-node, instance: r, reason: not_on_roster }
            exp_annotations: { summary: 'secagg-router-node at r cannot participate in rounds: not_on_roster.' }
      - alertname: SecaggEndsSoon
        eval_time: 1h
        exp_alerts:
          - exp_labels: { severity: ticket, instance: r, document: certificate }
            exp_annotations: { summary: certificate on r expires in 10d 0h 0m 0s. }
          - exp_labels: { severity: ticket, instance: r, document: freshness }
            exp_annotations: { summary: freshness on r expires in 12h 0m 0s. }
      - alertname: SecaggBudgetLow
        eval_time: 1h
        exp_alerts:
          - exp_labels: { severity: ticket, cluster: x }
            exp_annotations:
              summary: 'Insufficient privacy budget: rounds in cluster x are paused.'
          - exp_labels: { severity: ticket, job: secagg-router-node, instance: r, reason: budget_exhausted }
            exp_annotations:
              summary: 'Insufficient privacy budget: r is skipping rounds.'
      - alertname: SecaggMisbehaviour
        eval_time: 2h
        exp_alerts:
          - exp_labels: { severity: ticket, instance: r, kind: two-votes }
            exp_annotations:
              summary: 'r detected a provable protocol violation or an implausible result.'
      - alertname: SecaggInternalFailure
        eval_time: 2h
        exp_alerts:
          - exp_labels: { severity: ticket, job: j, instance: r, reason: recovery_failed }
            exp_annotations: { summary: 'j at r had an internal error: recovery_failed.' }
      - alertname: SecaggAuditFailed
        eval_time: 2h
        exp_alerts:
          - exp_labels: { severity: ticket, instance: r }
            exp_annotations: { summary: 'A published round failed verification by `secagg audit` on r.' }
      - alertname: SecaggFailedAuthentications
        eval_time: 2h
        exp_alerts:
          - exp_labels: { severity: ticket, instance: r }
            exp_annotations:
              summary: 'r rejected 60 invalid keys, tokens or certificates in the last hour.'
      - alertname: SecaggClockOff
        eval_time: 1h
        exp_alerts:
          - exp_labels: { severity: ticket, instance: r }
            exp_annotations: { summary: The clocks of r and its coordinator are 1m 30s apart. }
      - alertname: SecaggSignalOld
        eval_time: 1h
        exp_alerts:
          - exp_labels: { severity: ticket, job: secagg-router-node, instance: r, cluster: x }
            exp_annotations: { summary: The latest fleet result on r is 4d 1h 0m 0s old. }
      - alertname: SecaggSlotMissed
        eval_time: 8h
        exp_alerts:
          - exp_labels: { severity: ticket, instance: r, job: j, reason: slot_missed }
            exp_annotations: { summary: 'r is skipping rounds because its contributions are not ready in time.' }
      - alertname: SecaggObservationsLost
        eval_time: 1h
        exp_alerts:
          - exp_labels: { severity: ticket, instance: r }
            exp_annotations: { summary: r is dropping observations that no round has used. }

  - name: fires once when two replicas report the same state
    interval: 1m
    input_series:
      - { series: 'up{job="secagg-coordinator", instance="a"}', values: '1x200 0x100' }
      - { series: 'up{job="secagg-coordinator", instance="b"}', values: '1x100 0x200' }
      - { series: 'federation_committee_seats{instance="a"}', values: '4x300' }
      - { series: 'federation_committee_seats{instance="b"}', values: '4x300' }
      - { series: 'federation_committee_quorum{instance="a"}', values: '3x300' }
      - { series: 'federation_committee_quorum{instance="b"}', values: '3x300' }
      - { series: 'federation_committee_answering{instance="a"}', values: '4x60 2x240' }
      - { series: 'federation_committee_answering{instance="b"}', values: '4x60 2x240' }
      # The database is unreachable for one replica, and for ten minutes for both.
      - {
          series: 'secure_agg_not_ready{job="secagg-coordinator", instance="a", reason="store_unwritable"}',
          values: '1x300',
        }
      - {
          series: 'secure_agg_not_ready{job="secagg-coordinator", instance="b", reason="store_unwritable"}',
          values: '0x60 1x9 0x230',
        }
      - { series: 'secure_agg_round_waits_for{instance="a", cluster="x", reason="votes"}', values: '0x60 1x240' }
      - { series: 'secure_agg_round_waits_for{instance="b", cluster="x", reason="votes"}', values: '0x60 1x240' }
      # Each replica counts only the rounds that it completed.
      - {
          series: 'federated_rounds_completed_total{job="secagg-coordinator", instance="a", cluster="x"}',
          values: '0+1x60 60x240',
        }
      - {
          series: 'federated_rounds_completed_total{job="secagg-coordinator", instance="b", cluster="x"}',
          values: '0x300',
        }
    promql_expr_test:
      - { expr: 'ALERTS{severity="page", alertstate="firing"}', eval_time: 60m, exp_samples: [] }
    alert_rule_test:
      - { alertname: SecaggCommitteeBelowQuorum, eval_time: 80m, exp_alerts: [] }
      - alertname: SecaggCommitteeBelowQuorum
        eval_time: 90m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: 'Only 2 committee members are online, which is below the quorum.'
      - alertname: SecaggStoreUnwritable
        eval_time: 70m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations: { summary: 'The coordinator cannot write to its storage and is rejecting submissions.' }
      - alertname: SecaggRoundsStopped
        eval_time: 130m
        exp_alerts:
          - exp_labels: { severity: page, cluster: x, reason: votes }
            exp_annotations: { summary: 'Rounds in cluster x are blocked. Waiting for: votes.' }
      - { alertname: SecaggCoordinatorDown, eval_time: 190m, exp_alerts: [] }
      - alertname: SecaggCoordinatorDown
        eval_time: 220m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations: { summary: No coordinator is responding. Rounds have stopped but nodes keep their data. }

  - name: raises tickets for rejected signals and false bounds, across a restart
    interval: 1m
    input_series:
      - { series: 'router_signal_warnings{instance="r", code="signal_fields_withheld"}', values: '1x40' }
      - series: 'router_signal_warnings{instance="r", code="signal_rejected"}'
        values: '_x5 1x5 stale _x2 1x10 stale'
      - series: 'router_signal_warnings{instance="r", code="signal_bound_exceeded"}'
        values: '_x5 1x5 stale _x2 1x10 stale'
    alert_rule_test:
      - { alertname: SecaggSignalsRejected, eval_time: 4m, exp_alerts: [] }
      - alertname: SecaggSignalsRejected
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: r, code: signal_rejected }
            exp_annotations: { summary: r has rejected reward signals in the last day. }
      - { alertname: SecaggSignalsRejected, eval_time: 36m, exp_alerts: [] }
      - { alertname: SecaggSignalBoundExceeded, eval_time: 4m, exp_alerts: [] }
      - alertname: SecaggSignalBoundExceeded
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: r, code: signal_bound_exceeded }
            exp_annotations: { summary: r received latencies or costs that epsilon does not cover. }
      - { alertname: SecaggSignalBoundExceeded, eval_time: 36m, exp_alerts: [] }

  - name: raises a ticket when a model stays unhealthy
    interval: 1m
    input_series:
      # The cause changes during the incident, which must not restart the wait.
      - { series: 'router_models_unhealthy{instance="r", model="large", cause="error"}', values: '1x3 stale' }
      - { series: 'router_models_unhealthy{instance="r", model="large", cause="account"}', values: '_x4 1x10 stale' }
      - { series: 'router_models_unhealthy{instance="r", model="small", cause="error"}', values: '_x3 1x1 stale' }
    alert_rule_test:
      - { alertname: SecaggModelUnhealthy, eval_time: 4m, exp_alerts: [] }
      - alertname: SecaggModelUnhealthy
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: r, model: large }
            exp_annotations: { summary: r is routing around large because its calls fail. }
      - { alertname: SecaggModelUnhealthy, eval_time: 20m, exp_alerts: [] }

  - name: raises one ticket for a regression, until the model recovers
    interval: 1m
    input_series:
      # Both services restart after ten minutes.
      - series: 'secure_agg_model_regressions{instance="c", cluster="x", model="large", measure="success"}'
        values: '_x5 1x5 stale _x2 1x10 stale'
      - series: 'secure_agg_model_regressions{instance="r", cluster="x", model="large", measure="success"}'
        values: '_x5 1x5 stale _x2 1x10 stale'
    alert_rule_test:
      - { alertname: SecaggModelRegressed, eval_time: 4m, exp_alerts: [] }
      - alertname: SecaggModelRegressed
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: ticket, cluster: x, model: large, measure: success }
            exp_annotations: { summary: large became worse in cluster x (success). }
      - { alertname: SecaggModelRegressed, eval_time: 36m, exp_alerts: [] }

  - name: raises a ticket while a member's result is overdue
    interval: 1m
    input_series:
      - { series: 'router_result_overdue{instance="r", cluster="x"}', values: '0x10 1x30 0x10' }
    alert_rule_test:
      - { alertname: SecaggResultOverdue, eval_time: 20m, exp_alerts: [] }
      - alertname: SecaggResultOverdue
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: r, cluster: x }
            exp_annotations: { summary: "The fleet's next result is overdue on r. Run `secagg status`." }
      - { alertname: SecaggResultOverdue, eval_time: 45m, exp_alerts: [] }

  - name: raises a ticket for mismatched names, but not for a member's own model
    interval: 1m
    input_series:
      - { series: 'router_observations_dropped_total{instance="own", reason="unlisted"}', values: '0+1x30' }
      - { series: 'router_names_mismatched{instance="own"}', values: '0x30' }
      - { series: 'router_names_mismatched{instance="r"}', values: '1x30' }
    alert_rule_test:
      - alertname: SecaggObservationsLost
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: r }
            exp_annotations: { summary: r is dropping observations that no round has used. }

  - name: raises a ticket after the third round without a running node
    interval: 1m
    input_series:
      - { series: 'router_rounds_excluded{instance="r"}', values: '2x5 3x5' }
    alert_rule_test:
      - { alertname: SecaggNodeExcluded, eval_time: 4m, exp_alerts: [] }
      - alertname: SecaggNodeExcluded
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: r }
            exp_annotations: { summary: 'r was running, but several rounds left it out.' }

  - name: pages if every replica reports that results are blocked
    interval: 1m
    input_series:
      - { series: 'federation_results_blocked{instance="a", cluster="x"}', values: '1x120' }
      - { series: 'federation_results_blocked{instance="b", cluster="x"}', values: '0x60 1x59' }
    alert_rule_test:
      - { alertname: SecaggResultsBlocked, eval_time: 80m, exp_alerts: [] }
      - alertname: SecaggResultsBlocked
        eval_time: 100m
        exp_alerts:
          - exp_labels: { severity: page, cluster: x }
            exp_annotations: { summary: 'The next result of cluster x is blocked or overdue. Run `secagg status`.' }

  - name: an unwell node raises the general ticket only without a specific alert
    interval: 1m
    input_series:
      - { series: 'router_node_well{instance="well"}', values: '1x60' }
      - { series: 'router_node_well{instance="unexplained"}', values: '0x60' }
      - { series: 'router_node_well{instance="overdue"}', values: '0x60' }
      - { series: 'router_result_overdue{instance="overdue"}', values: '1x60' }
      - { series: 'router_node_well{instance="regressed"}', values: '0x60' }
      - { series: 'secure_agg_model_regressions{instance="regressed", model="m"}', values: '1x60' }
    alert_rule_test:
      - { eval_time: 29m, alertname: SecaggNodeUnwell, exp_alerts: [] }
      - eval_time: 45m
        alertname: SecaggNodeUnwell
        exp_alerts:
          - exp_labels: { severity: ticket, instance: unexplained }
            exp_annotations: { summary: 'unexplained has a problem. Run `secagg status` on that node.' }

  - name: a TLS certificate raises a ticket in the last quarter of its life, but at most 14 days ahead
    interval: 1m
    input_series:
      - { series: 'secure_agg_tls_lifetime_seconds{instance="13-of-90",certificate="server"}', values: 7776000x30 }
      - { series: 'secure_agg_tls_expires_in_seconds{instance="13-of-90",certificate="server"}', values: 1123200x30 }
      - { series: 'secure_agg_tls_lifetime_seconds{instance="15-of-90",certificate="server"}', values: 7776000x30 }
      - { series: 'secure_agg_tls_expires_in_seconds{instance="15-of-90",certificate="server"}', values: 1296000x30 }
      - { series: 'secure_agg_tls_lifetime_seconds{instance="1-of-6",certificate="root"}', values: 518400x30 }
      - { series: 'secure_agg_tls_expires_in_seconds{instance="1-of-6",certificate="root"}', values: 86400x30 }
      - { series: 'secure_agg_tls_lifetime_seconds{instance="2-of-6",certificate="server"}', values: 518400x30 }
      - { series: 'secure_agg_tls_expires_in_seconds{instance="2-of-6",certificate="server"}', values: 172800x30 }
    alert_rule_test:
      - alertname: SecaggTlsEndsSoon
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: 13-of-90, certificate: server }
            exp_annotations:
              summary: The coordinator's TLS server certificate expires in 13d 0h 0m 0s, according to 13-of-90.
          - exp_labels: { severity: ticket, instance: 1-of-6, certificate: root }
            exp_annotations:
              summary: The coordinator's TLS root certificate expires in 1d 0h 0m 0s, according to 1-of-6.

  - name: a budget that ends in seven days raises a ticket, and one that ends in eight does not
    interval: 1m
    input_series:
      - { series: 'secure_agg_privacy_budget_ends_in_seconds{instance="seven",cluster="x"}', values: 604800x30 }
      - { series: 'secure_agg_privacy_budget_ends_in_seconds{instance="eight",cluster="x"}', values: 691200x30 }
    alert_rule_test:
      - alertname: SecaggBudgetEndsSoon
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: seven, cluster: x }
            exp_annotations:
              summary: The privacy budget of seven is projected to block a round within seven days.

  - name: a statement raises a ticket after two sevenths of its lifetime
    interval: 1m
    input_series:
      - { series: 'secure_agg_freshness_age_seconds{job="secagg-coordinator", instance="c"}', values: 169200+60x120 }
      - {
          series: 'secure_agg_lifetime_seconds{job="secagg-coordinator", instance="c", document="freshness"}',
          values: 604800x120,
        }
    alert_rule_test:
      - { alertname: SecaggMaintainerStopped, eval_time: 70m, exp_alerts: [] }
      - alertname: SecaggMaintainerStopped
        eval_time: 2h
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations: { summary: No maintainer has renewed the freshness statement for 2d 1h 0m 0s. }

  - name: short-lived documents raise a ticket only in the last quarter of their life
    interval: 1m
    input_series:
      - { series: 'secure_agg_expires_in_seconds{instance="early", document="certificate"}', values: 172800x30 }
      - { series: 'secure_agg_lifetime_seconds{instance="early", document="certificate"}', values: 518400x30 }
      - { series: 'secure_agg_expires_in_seconds{instance="early", document="freshness"}', values: 14400x30 }
      - { series: 'secure_agg_freshness_age_seconds{instance="early"}', values: 28800x30 }
      - { series: 'secure_agg_expires_in_seconds{instance="late", document="certificate"}', values: 86400x30 }
      - { series: 'secure_agg_lifetime_seconds{instance="late", document="certificate"}', values: 518400x30 }
      - { series: 'secure_agg_expires_in_seconds{instance="late", document="freshness"}', values: 7200x30 }
      - { series: 'secure_agg_freshness_age_seconds{instance="late"}', values: 36000x30 }
      - { series: 'federation_certificates_due{instance="late"}', values: 2x30 }
    alert_rule_test:
      - { alertname: SecaggEndsSoon, eval_time: 20m, exp_alerts: [] }
      - alertname: SecaggEndsSoon
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: late, document: certificate }
            exp_annotations: { summary: certificate on late expires in 1d 0h 0m 0s. }
          - exp_labels: { severity: ticket, instance: late, document: freshness }
            exp_annotations: { summary: freshness on late expires in 2h 0m 0s. }
      - alertname: SecaggCertificatesDue
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              { summary: '2 certificates on the roster have expired or expire soon. Run `secagg status`.' }

  - name: a backup raises a ticket, unless the timer catches up after a boot
    interval: 1m
    input_series:
      - { series: 'federation_backup_problem{instance="booted", reason="backup_overdue"}', values: 1x35 0x25 }
      - { series: 'federation_backup_problem{instance="full", reason="backup_failed"}', values: 1x60 }
      - { series: 'federation_backup_problem{instance="empty", reason="database_replaced"}', values: 1x60 }
    alert_rule_test:
      - { alertname: SecaggBackupFailing, eval_time: 34m, exp_alerts: [] }
      - alertname: SecaggBackupFailing
        eval_time: 1h
        exp_alerts:
          - exp_labels: { severity: ticket, instance: full }
            exp_annotations: { summary: The daily backup of full has failed or is overdue. }
      - alertname: SecaggDatabaseReplaced
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: empty }
            exp_annotations: { summary: 'empty has started on an empty database, but the previous one has a backup.' }

  - name: pages for as long as the coordinator is down
    interval: 4m
    input_series:
      - { series: 'up{job="secagg-coordinator", instance="c"}', values: '1x15 0x1080 1x15' }
    alert_rule_test:
      - alertname: SecaggCoordinatorDown
        eval_time: 72h
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations: { summary: No coordinator is responding. Rounds have stopped but nodes keep their data. }
      - { alertname: SecaggCoordinatorDown, eval_time: 74h, exp_alerts: [] }

  - name: ends the page for a coordinator that is no longer a target
    interval: 4m
    input_series:
      - { series: 'up{job="secagg-coordinator", instance="c"}', values: '1x15 0x450 stale' }
    alert_rule_test:
      - { alertname: SecaggCoordinatorDown, eval_time: 32h, exp_alerts: [] }

  - name: never pages for a coordinator that has never been up
    interval: 4m
    input_series:
      - { series: 'up{job="secagg-coordinator", instance="c"}', values: '0x30' }
    alert_rule_test:
      - { alertname: SecaggCoordinatorDown, eval_time: 2h, exp_alerts: [] }

  - name: raises the coordinator's general ticket after an hour, despite a node's alert
    interval: 2m
    input_series:
      - { series: 'federation_coordinator_well{instance="c"}', values: '0x45' }
      - { series: 'router_result_overdue{instance="r"}', values: '1x45' }
    alert_rule_test:
      - { alertname: SecaggCoordinatorUnwell, eval_time: 58m, exp_alerts: [] }
      - alertname: SecaggCoordinatorUnwell
        eval_time: 80m
        exp_alerts:
          - exp_labels: { severity: ticket, instance: c }
            exp_annotations: { summary: The fleet of c has a problem. Run `secagg status`. }

  - name: omits the general ticket during an alert about the fleet
    interval: 2m
    input_series:
      - { series: 'federation_coordinator_well{instance="c"}', values: '0x45' }
      - { series: 'federation_committee_answering{instance="c"}', values: '3x45' }
      - { series: 'federation_committee_seats{instance="c"}', values: '4x45' }
    alert_rule_test:
      - { alertname: SecaggCoordinatorUnwell, eval_time: 58m, exp_alerts: [] }
      - { alertname: SecaggCoordinatorUnwell, eval_time: 60m, exp_alerts: [] }
      - { alertname: SecaggCoordinatorUnwell, eval_time: 80m, exp_alerts: [] }

  - name: omits the general ticket during an alert about the same coordinator
    interval: 2m
    input_series:
      - { series: 'federation_coordinator_well{instance="c"}', values: '0x45' }
      - { series: 'federation_backup_problem{instance="c", reason="backup_failed"}', values: '1x45' }
    alert_rule_test:
      - { alertname: SecaggCoordinatorUnwell, eval_time: 58m, exp_alerts: [] }
      - { alertname: SecaggCoordinatorUnwell, eval_time: 60m, exp_alerts: [] }
      - { alertname: SecaggCoordinatorUnwell, eval_time: 80m, exp_alerts: [] }

  - name: accepts an old result until the limit of a quiet fleet
    interval: 2m
    input_series:
      - { series: 'secure_agg_signal_timestamp_seconds{job="secagg-router-node", instance="r"}', values: '-428400x60' }
      - { series: 'router_result_max_age_seconds{job="secagg-router-node", instance="r"}', values: '432000x60' }
    alert_rule_test:
      - { alertname: SecaggSignalOld, eval_time: 1h, exp_alerts: [] }
      - alertname: SecaggSignalOld
        eval_time: 2h
        exp_alerts:
          - exp_labels: { severity: ticket, job: secagg-router-node, instance: r }
            exp_annotations: { summary: The latest fleet result on r is 5d 1h 0m 0s old. }

  - name: reports a node that misses three daily rounds, but not one that misses two
    interval: 1h
    input_series:
      - { series: 'secure_agg_failures_total{instance="slow", reason="slot_missed"}', values: '0x2 1x23 2x23 3x8' }
      - { series: 'secure_agg_failures_total{instance="busy", reason="slot_missed"}', values: '0x2 1x23 2x32' }
    alert_rule_test:
      - { alertname: SecaggSlotMissed, eval_time: 50h, exp_alerts: [] }
      - alertname: SecaggSlotMissed
        eval_time: 52h
        exp_alerts:
          - exp_labels: { severity: ticket, instance: slow, reason: slot_missed }
            exp_annotations: { summary: 'slow is skipping rounds because its contributions are not ready in time.' }
