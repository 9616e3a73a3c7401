# Kubernetes may start a CronJob twice. The report still succeeds only once for each scheduled time.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: nightly-report
spec:
  schedule: "0 3 * * *"
  timeZone: Etc/UTC
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        spec:
          serviceAccountName: holdfast
          restartPolicy: Never
          containers:
            - name: report
              image: registry.example/report:1.4
              command: [holdfast, once, --every, "0 3 * * *", --zone, UTC, nightly-report, --, report]
              env:
                - name: HOLDFAST_STORE
                  value: "kubernetes:"
