# One of two pods runs the mailer, and the other stands by. `kubectl get lease mailer` shows the leader.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mailer
spec:
  replicas: 2
  selector:
    matchLabels: {app: mailer}
  template:
    metadata:
      labels: {app: mailer}
    spec:
      serviceAccountName: holdfast
      containers:
        - name: mailer
          image: registry.example/mailer:1.4
          command: [holdfast, run, --standby, --probe-file, /dev/shm/mailer, mailer, --, mailer]
          # A standby is ready too, or a rollout would never end. The mailer's own check may follow the file's name.
          readinessProbe:
            exec:
              command: [holdfast, probe, /dev/shm/mailer]
          env:
            - name: HOLDFAST_STORE
              value: "kubernetes:"
