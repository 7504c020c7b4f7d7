# Three pods that are one cluster, with the image of Containerfile. First make the key, once:
#   kubectl create secret generic meshnode --from-literal=key="$(meshnode keygen)"
apiVersion: v1
kind: Service
metadata:
  name: meshnode # the name under which the pods find each other
spec:
  clusterIP: None
  publishNotReadyAddresses: true # they do so before they are ready
  selector: { app: shop }
  ports:
    - { name: peers, port: 7946 }
---
apiVersion: v1
kind: Service
metadata:
  name: shop # for clients
spec:
  type: LoadBalancer
  selector: { app: shop }
  ports:
    - { name: http, port: 80, targetPort: 3000 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop
spec:
  replicas: 3
  serviceName: meshnode
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels: { app: shop }
    spec:
      terminationGracePeriodSeconds: 180 # browsers forget its address, and open connections may finish
      securityContext: { fsGroup: 1000, runAsNonRoot: true }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: shop }
      containers:
        - name: shop
          image: registry.example.com/shop:1
          env:
            - { name: MESHNODE_JOIN, value: "shop-0.meshnode" } # the first pod founds the cluster, the others join it
            - name: MESHNODE_KEY
              valueFrom:
                secretKeyRef: { name: meshnode, key: key }
            - { name: MESHNODE_HTTP, value: "0.0.0.0:7947" } # for the probe
          ports:
            - { name: http, containerPort: 3000 }
            - { name: peers, containerPort: 7946 }
            - { name: gossip, containerPort: 7946, protocol: UDP }
            - { name: health, containerPort: 7947 }
          readinessProbe:
            httpGet: { path: /healthz, port: health }
          resources:
            requests: { cpu: "1", memory: 512Mi }
          volumeMounts:
            - { name: state, mountPath: /var/lib/meshnode }
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 1Gi }
