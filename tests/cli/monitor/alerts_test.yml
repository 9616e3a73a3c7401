# For `promtool test rules`. Each alert has series that must fire it, and series that must not.
rule_files: [../../../examples/prometheus/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'holdfast_store_scrape_success{store="down"}', values: 0x10}
      - {series: 'holdfast_store_scrape_success{store="blip"}', values: 1x8 0 0}
      - {series: 'holdfast_store_scrape_timestamp_seconds{store="stale"}', values: 0x10}
      - {series: 'holdfast_store_scrape_timestamp_seconds{store="fresh"}', values: 0+60x10}
    promql_expr_test:
      - expr: count by (alertname, store) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="HoldfastStoreDown", store="down"}', value: 1}
          - {labels: '{alertname="HoldfastStoreDown", store="stale"}', value: 1}

  - interval: 1m
    input_series:
      - {series: 'holdfast_store_finding_severity{topic="eviction", instance="a"}', values: 2x10}
      - {series: 'holdfast_store_finding_severity{topic="eviction", instance="b"}', values: 2x10}
      - {series: 'holdfast_store_finding_severity{topic="version"}', values: 1x10}
    promql_expr_test:
      - expr: count by (alertname, topic) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="HoldfastStoreUnsafe", topic="eviction"}', value: 1}

  - interval: 1m
    input_series:
      - {series: 'holdfast_store_oldest_holder_age_seconds{prefix="nightly"}', values: 3300+60x10}
      - {series: 'holdfast_store_oldest_holder_age_seconds{prefix="leader"}', values: 9000+60x10}
      - {series: 'holdfast_store_oldest_holder_age_seconds{prefix="order"}', values: 0+60x10}
    promql_expr_test:
      - expr: count by (alertname, prefix) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, prefix) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="HoldfastLockStuck", prefix="nightly"}', value: 1}

  - interval: 1m
    input_series:
      - {series: 'holdfast_store_oldest_waiter_age_seconds{prefix="slow"}', values: 0+60x10}
      - {series: 'holdfast_store_oldest_waiter_age_seconds{prefix="brisk"}', values: 2x10}
      - {series: 'holdfast_store_waiting{prefix="brisk"}', values: 9x10}
      - {series: 'holdfast_store_waiting{prefix="ageless"}', values: 3x10}
      - {series: 'holdfast_store_waiting{prefix="ageless-new"}', values: _x7 3x3}
    promql_expr_test:
      - expr: count by (alertname, prefix) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="HoldfastLongWait", prefix="slow"}', value: 1}
          - {labels: '{alertname="HoldfastLongWait", prefix="ageless"}', value: 1}

  - interval: 1m
    input_series:
      - {series: 'holdfast_client_lost_total{instance="service"}', values: 0x20 1x20}
      - {series: 'holdfast_client_lost_total{instance="long-ago"}', values: 4x41}
      - {series: 'holdfast_run_last_loss_timestamp_seconds{instance="first-run"}', values: _x20 1200x20}
      - {series: 'holdfast_run_last_loss_timestamp_seconds{instance="never"}', values: 0x41}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="HoldfastLockLost", instance="service"}', value: 1}
          - {labels: '{alertname="HoldfastLockLost", instance="first-run"}', value: 1}
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: []

  - interval: 1m
    input_series:
      - {series: 'holdfast_store_scrape_timestamp_seconds{store="s"}', values: 0+60x60}
      - {series: 'holdfast_job_due_timestamp_seconds{store="s", name="stopped"}', values: 300x60}
      - {series: 'holdfast_job_due_timestamp_seconds{store="s", name="mended"}', values: 300x20 9000x39}
      - {series: 'holdfast_job_due_timestamp_seconds{store="s", name="minutely"}', values: 60+60x60}
      - {series: 'holdfast_job_due_timestamp_seconds{store="s", name="weekdays"}', values: 300x60}
      - {series: 'holdfast_job_late{store="s", name="weekdays"}', values: 0x60}
      - {series: 'holdfast_job_late{store="s", name="unknown"}', values: 0x8 1x3 0x47}
      - {series: 'holdfast_store_scrape_timestamp_seconds{store="stale"}', values: 0x60}
      - {series: 'holdfast_job_due_timestamp_seconds{store="stale", name="unseen"}', values: 60x60}
      - {series: 'holdfast_store_jobs_listed{store="s"}', values: 1x60}
      - {series: 'holdfast_store_jobs_listed{store="denied"}', values: 0x60}
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="HoldfastPeriodMissed"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (name) (ALERTS{alertname="HoldfastPeriodMissed", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{name="stopped"}', value: 1}
          - {labels: '{name="mended"}', value: 1}
      - expr: count by (name) (ALERTS{alertname="HoldfastPeriodMissed", alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{name="stopped"}', value: 1}
      - expr: count by (name) (ALERTS{alertname="HoldfastJobLate", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{name="unknown"}', value: 1}
      - expr: count by (name) (ALERTS{alertname="HoldfastJobLate"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (store) (ALERTS{alertname="HoldfastJobsUnknown", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{store="denied"}', value: 1}

  - interval: 1m
    input_series:
      - {series: 'holdfast_job_output_lost{store="s", name="cut"}', values: 1x10}
      - {series: 'holdfast_job_output_lost{store="s", name="whole"}', values: 0x10}
      - {series: 'holdfast_job_clock_skew_seconds{store="s", name="cut", host="behind"}', values: -3600x10}
      - {series: 'holdfast_job_clock_skew_seconds{store="s", name="whole", host="close"}', values: 15x10}
    promql_expr_test:
      - expr: count by (alertname, name, host) (ALERTS{alertstate="firing", store="s"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="HoldfastOutputLost", name="cut"}', value: 1}
          - {labels: '{alertname="HoldfastClockWrong", host="behind"}', value: 1}

  - interval: 15s
    input_series:
      - {series: 'holdfast_client_prefix_waiting{job="hot", prefix="stock"}', values: 40x20}
      - {series: 'holdfast_client_prefix_waits_total{job="hot", prefix="stock"}', values: 0+150x20}
      - {series: 'holdfast_client_prefix_waiting{job="stuck", prefix="stock"}', values: 6x20}
      - {series: 'holdfast_client_prefix_waits_total{job="stuck", prefix="stock"}', values: 7x20}
      - {series: 'holdfast_client_prefix_waiting{job="quick", prefix="stock"}', values: 40x20}
      - {series: 'holdfast_client_prefix_waits_total{job="quick", prefix="stock"}', values: 0+90000x20}
      - {series: 'holdfast_client_prefix_waiting{job="burst", prefix="stock"}', values: 0x16 40x3}
      - {series: 'holdfast_client_prefix_waits_total{job="burst", prefix="stock"}', values: 0+150x20}
      - {series: 'holdfast_client_prefix_waiting{job="standby", prefix="leader"}', values: 9x20}
      - {series: 'holdfast_client_prefix_waits_total{job="standby", prefix="leader"}', values: 1x20}
      - {series: 'holdfast_client_prefix_waiting{job="standby", prefix="mailer", instance="a"}', values: 1x20}
      - {series: 'holdfast_client_prefix_waiting{job="standby", prefix="mailer", instance="b"}', values: 1x20}
      - {series: 'holdfast_client_prefix_waiting{job="standby", prefix="mailer", instance="c"}', values: 1x20}
      - {series: 'holdfast_client_prefix_waiting{job="standby", prefix="mailer", instance="d"}', values: 1x20}
      - {series: 'holdfast_client_prefix_waiting{job="standby", prefix="mailer", instance="e"}', values: 1x20}
      - {series: 'holdfast_client_prefix_waits_total{job="standby", prefix="mailer"}', values: 1x20}
      - {series: 'holdfast_client_prefix_waiting{job="outage", prefix="stock"}', values: 40x20}
      - {series: 'holdfast_client_prefix_waits_total{job="outage", prefix="stock"}', values: 0+15x20}
      - {series: 'holdfast_client_request_errors_total{job="outage"}', values: 0+30x20}
      - {series: 'holdfast_client_acquires_total{job="outage", outcome="acquired"}', values: 5x20}
      - {series: 'holdfast_client_request_errors_total{job="hot"}', values: 0x18 1 1}
      - {series: 'holdfast_client_acquires_total{job="hot", outcome="acquired"}', values: 0+150x20}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="HoldfastLockHot", job="hot"}', value: 1}
          - {labels: '{alertname="HoldfastLockHot", job="stuck"}', value: 1}
          - {labels: '{alertname="HoldfastStoreUnreachable", job="outage"}', value: 1}

  - interval: 15s
    input_series:
      - {series: 'holdfast_client_agent_restarts_total{job="restarted"}', values: 0x9 1x10}
      - {series: 'holdfast_client_agent_restarts_total{job="long ago"}', values: 1x20}
      - {series: 'holdfast_client_agents_down{job="dead"}', values: 0x9 1x10}
      - {series: 'holdfast_client_agents_down{job="slow once"}', values: 0x19 1}
      - {series: 'holdfast_client_take_overs_total{job="waiter"}', values: 0x9 1x10}
      - {series: 'holdfast_client_transactions_total{job="stale", outcome="stale"}', values: 0x9 1x10}
      - {series: 'holdfast_client_transactions_total{job="unknown", outcome="unknown"}', values: 0x9 1x10}
      - {series: 'holdfast_client_transactions_total{job="repeated", outcome="repeated"}', values: 0x9 1x10}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="HoldfastAgentDied", job="restarted"}', value: 1}
          - {labels: '{alertname="HoldfastAgentDied", job="dead"}', value: 1}
          - {labels: '{alertname="HoldfastTakeOver", job="waiter"}', value: 1}
          - {labels: '{alertname="HoldfastStaleHolder", job="stale"}', value: 1}
          - {labels: '{alertname="HoldfastCommitUnknown", job="unknown"}', value: 1}
