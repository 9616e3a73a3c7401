# Alert rules for Prometheus. Adapt the thresholds to your jobs.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastStoreDown
        # The node exporter keeps serving an old file, so an old timestamp counts as down too.
        expr: holdfast_store_scrape_success == 0 or time() - holdfast_store_scrape_timestamp_seconds > 300
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no current view of the lock store {{ $labels.store }}"
          action: >-
            Run "holdfast metrics" on that host; its message names the cause. If the store is unreachable, restore it:
            no lock can be acquired, and holders lose theirs when their leases end. If only the list times out, raise
            --timeout. If the command succeeds, repair the timer that runs it.

      - alert: HoldfastStoreUnsafe
        expr: max by (store, topic) (holdfast_store_finding_severity) == 2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The finding {{ $labels.topic }} endangers locks in {{ $labels.store }}"
          action: Run "holdfast doctor", and follow the advice in the rows marked DANGER.

      - alert: HoldfastLockStuck
        # A leader holds its lock for good. Exclude the prefixes of leaders here and in the next rule.
        expr: max by (store, prefix) (holdfast_store_oldest_holder_age_seconds{prefix!~"leader"}) > 3600
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "A lock under {{ $labels.prefix }} has been held for {{ $value | humanizeDuration }}"
          action: >-
            Run "holdfast top", which lists the oldest holder first. If its job hangs, end that process. Break the lock
            only if it is a forgotten token, or if you cannot reach the holder.

      - alert: HoldfastLongWait
        # Some waiters on Redis have no age. For them, the second part finds a queue that is never empty.
        expr: >-
          max by (store, prefix) (holdfast_store_oldest_waiter_age_seconds{prefix!~"leader"}) > 300
          or max by (store, prefix) (
            min_over_time(holdfast_store_waiting{prefix!~"leader"}[5m]) > 0
            and holdfast_store_waiting offset 5m
            and holdfast_store_waiting
            unless holdfast_store_oldest_waiter_age_seconds
          )
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Locks under {{ $labels.prefix }} have been waited for longer than five minutes"
          action: >-
            Run "holdfast top --sort waiters", and press Enter for the queue. If the holder never changes, its job may
            hang. If it does change, shorten the work under the lock, split the lock, or make it fair.

      - alert: HoldfastLockLost
        # increase() misses a loss in the first run of a job, so runs are judged by their timestamp.
        expr: increase(holdfast_client_lost_total[15m]) > 0 or time() - holdfast_run_last_loss_timestamp_seconds < 900
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} lost {{ or $labels.name \"a lock\" }}"
          action: >-
            Check the guarded data, because the work was interrupted or overlapped with the next holder. Then look for
            an outage of the store, a paused machine, a break, or a job that outlasted its lease or --max-hold.
            If the program lets a lease run out on purpose, let it release the lock with a minimum hold time instead.

      - alert: HoldfastJobLate
        # Needs "holdfast metrics --schedule FILE". It has no "for", because each line of the file has its own limit.
        expr: max by (store, name) (holdfast_job_late) == 1
        labels:
          severity: warning
        annotations:
          summary: "The job {{ $labels.name }} was not done in time"
          action: >-
            Run "holdfast jobs --schedule FILE NAME" for the scheduled time and the reason. Repair the job or its timer,
            and run it again. If the job is retired, remove its line and run "holdfast jobs --forget NAME".

      - alert: HoldfastPeriodMissed
        # For the jobs that the schedule file leaves out. It does not notice a single lost run.
        # The time of the scrape, not time(): an old file says nothing about a short period.
        expr: >-
          min by (store, name) (
            holdfast_store_scrape_timestamp_seconds - ignoring (name) group_right holdfast_job_due_timestamp_seconds
          ) > 0 unless on (store, name) holdfast_job_late
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The job {{ $labels.name }} has had no success for a whole period"
          action: >-
            Run "holdfast jobs NAME". If the job is running, it may hang. If its last run is recent, read its log.
            Otherwise repair its timer. If the job is retired, run "holdfast jobs --forget NAME".

      - alert: HoldfastOutputLost
        expr: max by (store, name) (holdfast_job_output_lost) == 1
        labels:
          severity: warning
        annotations:
          summary: "The job {{ $labels.name }} has succeeded, but its output is incomplete"
          action: >-
            Run "holdfast show NAME" for the host and the cause, such as a full disk. Repeat the job with --force if
            that is safe. Otherwise accept the run: give its usual line --force, and "true" as the command.

      - alert: HoldfastClockWrong
        expr: max by (store, host) (abs(holdfast_job_clock_skew_seconds)) > 60
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.host }} differed from the store's when it ran a periodic job"
          action: >-
            Synchronise the clocks of that host and of the store. Its run may have had the wrong period; "holdfast show
            NAME" gives the label. The alert ends when each such job has succeeded with a right clock.

      - alert: HoldfastJobsUnknown
        expr: max by (store) (holdfast_store_jobs_listed) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A missed period in {{ $labels.store }} would go unnoticed"
          action: >-
            Run "holdfast metrics"; its message names the cause. Let its account read marks, or raise --timeout. If the
            store has no periodic jobs, add --no-jobs.

  - name: holdfast-services
    rules:
      - alert: HoldfastLockHot
        # Five callers wait on average, each for more than half a second. During an outage, all locks would look hot.
        # One waiter in each instance is no queue, because that is how the standbys of a leader or a job look.
        expr: >-
          sum by (job, prefix) (avg_over_time(holdfast_client_prefix_waiting{prefix!~"leader"}[1m]) > 1) >= 5
          > 0.5 * sum by (job, prefix) (rate(holdfast_client_prefix_waits_total[1m]))
          unless on (job) sum by (job) (rate(holdfast_client_request_errors_total[1m]))
          > 0.1 * sum by (job) (rate(holdfast_client_acquires_total{outcome="acquired"}[1m]))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanize }} callers of {{ $labels.job }} wait for locks under {{ $labels.prefix }}"
          action: >-
            Find the lock and its holder, as "My service is slow" in the manual's troubleshooting page shows. If the
            holder never changes, its work hangs. Otherwise shorten the work under the lock, or split the lock.

      - alert: HoldfastStoreUnreachable
        expr: rate(holdfast_client_request_errors_total[1m]) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Requests of {{ $labels.instance }} to its lock store keep failing"
          action: Run "holdfast doctor" on that host, with the service's store. Its message names the cause.

      - alert: HoldfastAgentDied
        expr: >-
          increase(holdfast_client_agent_restarts_total[15m]) > 0 or min_over_time(holdfast_client_agents_down[1m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "The agent of {{ $labels.instance }} has died, or does not answer"
          action: >-
            The service's log says how it ended. Look for a memory limit, or a script that ends unknown processes. The
            names that it held stay taken until their leases end.

      - alert: HoldfastStaleHolder
        expr: increase(holdfast_client_transactions_total{outcome="stale"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has tried to write after its lock had passed on, and was refused"
          action: >-
            The guarded data is right. Check what else that work does, such as calls of other services. Then look for
            a pause of the process, or an outage of the store.

      - alert: HoldfastTakeOver
        expr: increase(holdfast_client_take_overs_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has ended the transaction of a silent holder"
          action: Its log names the lock and that connection. Find out whether the holder has died, or was only slow.

      - alert: HoldfastCommitUnknown
        expr: increase(holdfast_client_transactions_total{outcome="unknown"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not know whether a transaction has committed"
          action: Repeat that call if it has a key. Otherwise look at its rows first.
