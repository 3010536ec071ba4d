# Alert rules for a fleet. Severity `page` means that rounds have stopped or will stop within hours, and `ticket` can
# wait until working hours. The runbook is docs/reference/alerts.md.
# Name the jobs secagg-coordinator and secagg-router-node.
groups:
  - name: secagg-coordinator
    rules:
      - alert: SecaggCoordinatorDown
        # No replica is up, although one was up within the last day. The page then sustains itself while a target is
        # down, and the long range bridges an outage of Prometheus.
        expr: |
          sum(up{job="secagg-coordinator"}) == 0
            and count(max_over_time(ALERTS{alertname="SecaggCoordinatorDown", alertstate="firing"}[30d]))
          or sum(max_over_time(up{job="secagg-coordinator"}[1d])) > 0
            unless sum(up{job="secagg-coordinator"}) > 0
        for: 10m
        labels: { severity: page }
        annotations:
          summary: No coordinator is responding. Rounds have stopped but nodes keep their data.

      - alert: SecaggStoreUnwritable
        expr: min(secure_agg_not_ready{job="secagg-coordinator", reason="store_unwritable"}) == 1
        for: 5m
        labels: { severity: page }
        annotations:
          summary: The coordinator cannot write to its storage and is rejecting submissions.

      - alert: SecaggResultsBlocked
        # The coordinator applies the same rule as for `secagg status`. One working replica is enough.
        expr: min by (cluster) (federation_results_blocked) == 1
        for: 30m
        labels: { severity: page }
        annotations:
          summary: 'The next result of cluster {{ $labels.cluster }} is blocked or overdue. Run `secagg status`.'

      # A replica without its store rejects every poll, so it would blame healthy members. The alerts about waiting
      # rounds and the committee therefore ignore it.
      - alert: SecaggRoundsStopped
        # With back-to-back rounds, one is always waiting, so do not fire while rounds are still completing.
        expr: |
          max by (cluster, reason) (
            secure_agg_round_waits_for{reason=~"committee|documents|policy|reports|votes|answers|other"}
              unless on (instance) secure_agg_not_ready{reason="store_unwritable"} == 1
          ) == 1
            unless on (cluster) sum by (cluster) (increase(federated_rounds_completed_total{job="secagg-coordinator"}[30m])) > 0
        for: 30m
        labels: { severity: page }
        annotations:
          summary: 'Rounds in cluster {{ $labels.cluster }} are blocked. Waiting for: {{ $labels.reason }}.'

      - alert: SecaggCommitteeBelowQuorum
        expr: |
          max(federation_committee_answering unless on (instance) secure_agg_not_ready{reason="store_unwritable"} == 1)
            < max(federation_committee_quorum)
        for: 15m
        labels: { severity: page }
        annotations:
          summary: Only {{ $value }} committee members are online, which is below the quorum.

      - alert: SecaggStopsWithinHours
        expr: min by (document) (secure_agg_expires_in_seconds{job="secagg-coordinator", document!~"epoch|freshness_key"}) < 7200
        labels: { severity: page }
        annotations:
          summary: 'Rounds stop when the {{ $labels.document }} document expires. Time left: {{ $value | humanizeDuration }}.'

      # The maintainer signs a statement after a seventh of its lifetime, and an online key after a quarter.
      - alert: SecaggMaintainerStopped
        expr: |
          min(
            secure_agg_freshness_age_seconds{job="secagg-coordinator"}
              > ignoring (document) secure_agg_lifetime_seconds{document="freshness"} * 2 / 7
          )
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: No maintainer has renewed the freshness statement for {{ $value | humanizeDuration }}.

      - alert: SecaggCertificatesDue
        expr: min(federation_certificates_due) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $value }} certificates on the roster have expired or expire soon. Run `secagg status`.'

      # After a boot, the timer can wait for half an hour before it makes a missed backup.
      - alert: SecaggBackupFailing
        expr: max by (instance) (federation_backup_problem{reason=~"backup_failed|backup_overdue"}) == 1
        for: 45m
        labels: { severity: ticket }
        annotations:
          summary: The daily backup of {{ $labels.instance }} has failed or is overdue.

      - alert: SecaggDatabaseReplaced
        expr: max by (instance) (federation_backup_problem{reason="database_replaced"}) == 1
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} has started on an empty database, but the previous one has a backup.'

      - alert: SecaggCommitteeMemberAway
        expr: |
          max(federation_committee_answering unless on (instance) secure_agg_not_ready{reason="store_unwritable"} == 1)
            < max(federation_committee_seats)
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: Only {{ $value }} committee members are online. Losing another may stop rounds.

      - alert: SecaggRoundsGiveNothing
        expr: max by (cluster, reason) (secure_agg_rounds_put_off{reason!~"budget|low_traffic"}) == 1
        for: 1d
        labels: { severity: ticket }
        annotations:
          summary: 'Rounds in cluster {{ $labels.cluster }} have produced no result for a day: {{ $labels.reason }}.'

      - alert: SecaggInvalidInputs
        expr: max by (cluster) (federation_routers_invalid_input) > 0
        labels: { severity: ticket }
        annotations:
          summary: '{{ $value }} routers in cluster {{ $labels.cluster }} are proven to have sent an invalid input.'

      # This alert covers every problem that has no alert of its own. It follows SecaggCommitteeMemberAway, which
      # waits equally long. The alerts about the whole fleet have no instance label.
      - alert: SecaggCoordinatorUnwell
        expr: |
          federation_coordinator_well == 0
            unless on (instance) ALERTS{alertname=~"Secagg.+", alertname!="SecaggCoordinatorUnwell", alertstate="firing"}
            unless on () ALERTS{alertname=~"Secagg.+", alertstate="firing", instance=""}
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: 'The fleet of {{ $labels.instance }} has a problem. Run `secagg status`.'

  - name: secagg-any
    rules:
      - alert: SecaggInstanceDown
        expr: up{job=~"secagg-(coordinator|router-node)"} == 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.job }} at {{ $labels.instance }} is not responding.'

      - alert: SecaggNotReady
        expr: secure_agg_not_ready == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.job }} at {{ $labels.instance }} cannot participate in rounds: {{ $labels.reason }}.'

      # A short-lived document counts only in the last quarter of its life, which includes a statement's grace period.
      - alert: SecaggEndsSoon
        expr: |
          (
            secure_agg_expires_in_seconds{document=~"policy|roster|certificate|freshness_key"} < 14 * 86400
              unless secure_agg_expires_in_seconds >= secure_agg_lifetime_seconds / 4
          ) or (
            secure_agg_expires_in_seconds{document="freshness"} < 2 * 86400
              unless secure_agg_expires_in_seconds{document="freshness"}
                >= ignoring (document) group_left secure_agg_freshness_age_seconds / 3
          )
        # A node can need 19 minutes to fetch what the maintainer has renewed.
        for: 25m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.document }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.'

      - alert: SecaggTlsEndsSoon
        # The services apply the same rule as for `secagg status`. ACME clients renew before the last quarter.
        expr: secure_agg_tls_expires_in_seconds < clamp_max(secure_agg_tls_lifetime_seconds / 4, 14 * 86400)
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The coordinator's TLS {{ $labels.certificate }} certificate expires in {{ $value | humanizeDuration }}, according to {{ $labels.instance }}."

      - alert: SecaggBudgetEndsSoon
        expr: secure_agg_privacy_budget_ends_in_seconds <= 7 * 86400
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: 'The privacy budget of {{ $labels.instance }} is projected to block a round within seven days.'

      - alert: SecaggBudgetLow
        # Alert on blocked rounds, because a round may cost more than the remaining budget. Nodes have their own
        # budgets. The range bridges the gap between daily rounds.
        expr: |
          max by (cluster) (secure_agg_round_waits_for{reason="budget"}) == 1
            or increase(secure_agg_failures_total{job="secagg-router-node", reason="budget_exhausted"}[25h]) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: 'Insufficient privacy budget: {{ if $labels.cluster }}rounds in cluster {{ $labels.cluster }} are paused{{ else }}{{ $labels.instance }} is skipping rounds{{ end }}.'

      # SecaggInvalidInputs covers the kind invalid-input.
      - alert: SecaggMisbehaviour
        expr: |
          increase(secure_agg_misbehaviour_proven_total{kind!="invalid-input"}[1h]) > 0
            or increase(secure_agg_receipts_not_honoured_total[1h]) > 0
            or increase(secure_agg_rounds_implausible_total[1h]) > 0
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} detected a provable protocol violation or an implausible result.'

      - alert: SecaggInternalFailure
        expr: increase(secure_agg_failures_total{reason=~"recovery_failed|internal"}[1h]) > 0
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.job }} at {{ $labels.instance }} had an internal error: {{ $labels.reason }}.'

      # Your audit job exports this metric (docs/reference/rounds.md, "Audits").
      - alert: SecaggAuditFailed
        expr: secagg_audit_exit_status == 1
        labels: { severity: ticket }
        annotations:
          summary: 'A published round failed verification by `secagg audit` on {{ $labels.instance }}.'

      - alert: SecaggFailedAuthentications
        expr: increase(federation_failed_authentications_total[1h]) > 20
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} rejected {{ $value | humanize }} invalid keys, tokens or certificates in the last hour.'

      # All services report the same regression, so they share one alert. The range bridges a restart.
      - alert: SecaggModelRegressed
        expr: max by (cluster, model, measure) (max_over_time(secure_agg_model_regressions[10m])) > 0
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.model }} became worse in cluster {{ $labels.cluster }} ({{ $labels.measure }}).'

  - name: secagg-router-node
    rules:
      - alert: SecaggClockOff
        expr: abs(secure_agg_clock_offset_seconds) > 30
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: The clocks of {{ $labels.instance }} and its coordinator are {{ $value | humanizeDuration }} apart.

      - alert: SecaggResultOverdue
        # The node applies the same rule as for `secagg status`.
        expr: router_result_overdue == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The fleet's next result is overdue on {{ $labels.instance }}. Run `secagg status`."

      - alert: SecaggSignalOld
        # A node allows for a long period.
        expr: |
          time() - secure_agg_signal_timestamp_seconds{job="secagg-router-node"} > 3 * 86400
            unless time() - secure_agg_signal_timestamp_seconds <= router_result_max_age_seconds
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: The latest fleet result on {{ $labels.instance }} is {{ $value | humanizeDuration }} old.

      - alert: SecaggSlotMissed
        # The window covers three daily rounds. `increase` extrapolates, so two misses can slightly exceed 2.
        expr: increase(secure_agg_failures_total{reason="slot_missed"}[73h]) > 2.5
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} is skipping rounds because its contributions are not ready in time.'

      - alert: SecaggObservationsLost
        expr: |
          router_names_mismatched == 1
            or increase(router_observations_dropped_total{reason="expired"}[25h]) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} is dropping observations that no round has used.'

      # The node stores these two warnings. The range bridges its restarts.
      - alert: SecaggSignalsRejected
        expr: max_over_time(router_signal_warnings{code="signal_rejected"}[10m]) == 1
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} has rejected reward signals in the last day.'

      - alert: SecaggSignalBoundExceeded
        expr: max_over_time(router_signal_warnings{code="signal_bound_exceeded"}[10m]) == 1
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} received latencies or costs that epsilon does not cover.'

      # The range bridges short recoveries, so that a model that keeps relapsing also fires the alert.
      - alert: SecaggModelUnhealthy
        expr: sum by (instance, model) (max_over_time(router_models_unhealthy[1m])) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} is routing around {{ $labels.model }} because its calls fail.'

      - alert: SecaggNodeExcluded
        expr: router_rounds_excluded >= 3
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} was running, but several rounds left it out.'

      # This alert covers every problem that has no alert of its own, so it waits longer than the node's other alerts.
      # SecaggModelRegressed has no instance label, so its metric is used instead.
      - alert: SecaggNodeUnwell
        expr: |
          router_node_well == 0
            unless on (instance) ALERTS{alertname=~"Secagg.+", alertname!="SecaggNodeUnwell", alertstate="firing"}
            unless on (instance) secure_agg_model_regressions > 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} has a problem. Run `secagg status` on that node.'
