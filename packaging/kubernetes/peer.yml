# One peer as two pods, of which one runs it and the other stands by and shares its work (docs/cluster.md). Before:
#   kubectl create secret generic hyperspace --from-literal=database='postgres://hyperspace:PASSWORD@HOST/peer?sslmode=require' --from-file=keys
# where keys is written by 'hyperspace identity' and 'hyperspace cluster export keys' on any machine.
apiVersion: v1
kind: Service
metadata:
  name: hyperspace
spec:
  # Other peers reach the pod that is ready, and that is the one which runs the peer.
  type: LoadBalancer
  selector: { app: hyperspace }
  ports:
    - { name: libp2p, port: 7421 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hyperspace
spec:
  serviceName: hyperspace
  replicas: 2
  selector:
    matchLabels: { app: hyperspace }
  # A pod that stands by is never ready, so neither may wait for the other. After a new image delete the pods one by one, the one that stands by first.
  podManagementPolicy: Parallel
  updateStrategy: { type: OnDelete }
  template:
    metadata:
      labels: { app: hyperspace }
    spec:
      terminationGracePeriodSeconds: 30
      securityContext: { runAsUser: 7421, runAsGroup: 7421, fsGroup: 7421, runAsNonRoot: true }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: hyperspace }
      initContainers:
        - name: keys
          image: hyperspace
          command: [sh, -ec, "test -e /data/peer/identity.key || hyperspace cluster import /keys/keys"]
          env:
            - { name: HYPERSPACE_DATA, value: /data/peer }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: keys, mountPath: /keys, readOnly: true }
      containers:
        - name: peer
          image: hyperspace
          args: [start]
          env:
            - { name: HYPERSPACE_DATA, value: /data/peer }
            - { name: HYPERSPACE_CLUSTER, value: kubernetes }
            - name: POD_IP
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
            # By this the pods share the work, and the API is in both. A NetworkPolicy must let them reach each other at 7423 and 7424.
            - { name: HYPERSPACE_CLUSTER_LISTEN, value: "$(POD_IP):7423" }
            - name: HYPERSPACE_DATABASE
              valueFrom:
                secretKeyRef: { name: hyperspace, key: database }
          ports:
            - { name: libp2p, containerPort: 7421 }
          # Ready is who runs the peer, since other peers are sent there. The API listens on the pod's loopback only, so the probe asks from inside.
          readinessProbe:
            periodSeconds: 2
            exec:
              command:
                - bash
                - -c
                - |
                  test ! -e /data/peer/standing-by && exec 3<>/dev/tcp/127.0.0.1/7420 && printf 'GET /readyz HTTP/1.0\r\nHost: localhost\r\n\r\n' >&3 && head -n 1 <&3 | grep -q ' 200 '
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
      volumes:
        - name: keys
          secret: { secretName: hyperspace, items: [{ key: keys, path: keys }], defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 2Gi }
