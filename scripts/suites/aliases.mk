# SPDX-License-Identifier: MIT
# The targets and variables by which earlier releases ran a suite.

# These suites no longer exist. Their targets remain, so that run-suite can list the suites that do.
removed_bench  = bench-jobs bench-once bench-settle

check_aliases  = test-kubernetes test-clients test-transactions spring
faults_aliases = torture matrix sweep neighbours mutants model year month cron-times bank bank-kills bank-web bank-cancel
bench_aliases  = $(addprefix bench-,redis peers service sale clients marks python guards protection) $(removed_bench)
.PHONY: $(check_aliases) $(faults_aliases) $(bench_aliases)

test-clients: ARGS = $(CLIENTS)
test-transactions: ARGS = $(TRANSACTIONS)
torture: ARGS = $(TORTURE)
matrix: ARGS = $(MATRIX)
sweep: ARGS = $(SWEEP)
neighbours: ARGS = $(NEIGHBOURS)
bank bank-kills bank-web bank-cancel bench-guards bench-protection: ARGS = $(BANK)
$(addprefix bench-,redis peers service sale clients marks python): ARGS = $(BENCH)

$(check_aliases):
	@$(run_suite) check $(@:test-%=%) $(ARGS)

$(faults_aliases):
	@$(run_suite) faults $@ $(ARGS)

$(bench_aliases):
	@$(run_suite) bench $(@:bench-%=%) $(ARGS)
