# A pod with the volume of one stopped server, for `hamok restore` and `hamok recover`.
apiVersion: v1
kind: Pod
metadata: {name: maintenance}
spec:
  securityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
  containers:
    - name: hamok
      image: hamok:1
      command: [sleep, infinity]
      volumeMounts: [{name: data, mountPath: /data}]
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: data-players-0}}
