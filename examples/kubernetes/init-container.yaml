# The pods of all releases take turns at migrating, so the lock's name has no version. The database itself records which
# migrations it has, so `migrate` does nothing in the later pods. A mark of `holdfast once` would outlive that database.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 3
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      serviceAccountName: holdfast
      initContainers:
        - name: migrate
          image: registry.example/shop:1.4
          command: [holdfast, run, shop-migration, --, migrate]
          env:
            - name: HOLDFAST_STORE
              value: "kubernetes:"
      containers:
        - name: shop
          image: registry.example/shop:1.4
