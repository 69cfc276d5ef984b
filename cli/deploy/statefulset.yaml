# Three servers. The image contains `hamok`. To run your own server, change `command` and `args`.
apiVersion: v1
kind: Service
metadata: {name: players}
spec:
  clusterIP: None
  # The servers must find each other to become ready. Clients use players-0.players:7501 and so on.
  publishNotReadyAddresses: true
  selector: {app: players}
  ports: [{name: hamok, port: 7401}, {name: clients, port: 7501}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: players}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: players}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: players}
spec:
  serviceName: players
  replicas: 3
  # No server becomes ready alone.
  podManagementPolicy: Parallel
  # A rolling update would delete a pod while another one is down. docs/deployment.md shows how to update.
  updateStrategy: {type: OnDelete}
  selector: {matchLabels: {app: players}}
  template:
    metadata: {labels: {app: players}}
    spec:
      securityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: players}}}
      containers:
        - name: players
          image: hamok:1
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          command: [hamok, serve]
          args:
            - --address=$(POD).players:7401
            - --listen=0.0.0.0:7401
            - --seeds=players-0.players:7401,players-1.players:7401,players-2.players:7401
            - --data=/data
            - --http=0.0.0.0:8401
            - --clients=0.0.0.0:7501
            - --token-file=/secret/tokens
            - --ca=/tls/servers.crt
            - --operators=/tls/operators.crt
            - --cert=/tls/server.crt
            - --key=/tls/server.key
          ports:
            - {name: hamok, containerPort: 7401}
            - {name: clients, containerPort: 7501}
            - {name: http, containerPort: 8401}
          livenessProbe: {httpGet: {path: /live, port: http}, timeoutSeconds: 5}
          readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 3, timeoutSeconds: 3}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: tokens, mountPath: /secret, readOnly: true}
      volumes:
        - {name: tls, secret: {secretName: players-tls}}
        - {name: tokens, secret: {secretName: players-tokens}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
