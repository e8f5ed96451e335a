# Runs one peer as three pods on three nodes: a leader, and two followers that sell and take over on failure (docs/guides/cluster.md).
# First create the secret:
#   kubectl create secret generic hyperspace --from-literal=database='postgres://hyperspace:PASSWORD@HOST/peer?sslmode=require' --from-file=keys
#   kubectl create secret tls hyperspace-tls --cert fullchain.pem --key privkey.pem
# To create the keys file, run 'hyperspace identity' and 'hyperspace cluster export keys' on any machine.
# Agents use HYPERSPACE_URL=https://hyperspace-agents.NAMESPACE.svc, which the certificate must name, and a remote token (docs/guides/production.md):
#   kubectl exec -it hyperspace-0 -- hyperspace token create shop --scope remote --task-type support
# Akka.NET applications dial hyperspace-agents.NAMESPACE.svc:7440, with a key from 'hyperspace akka allow' (docs/guides/akka.md).
apiVersion: v1
kind: Service
metadata:
  name: hyperspace-agents
spec:
  selector: { app: hyperspace }
  ports:
    - { name: https, port: 443, targetPort: remote }
    - { name: akka, port: 7440, targetPort: akka }
---
# The Service above reaches only the leader. To spread agents over all pods, give this name to a proxy that tries the next pod after a refused connection.
apiVersion: v1
kind: Service
metadata:
  name: hyperspace-processes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: hyperspace }
  ports:
    - { name: https, port: 7425 }
---
apiVersion: v1
kind: Service
metadata:
  name: hyperspace
spec:
  # Traffic goes to the ready pod, which is always the leader.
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
  replicas: 3
  selector:
    matchLabels: { app: hyperspace }
  # A follower is never ready, so the pods must not wait for each other. To roll out a new image, delete the pods one at a time, followers first.
  podManagementPolicy: Parallel
  updateStrategy: { type: OnDelete }
  template:
    metadata:
      labels: { app: hyperspace }
    spec:
      terminationGracePeriodSeconds: 90
      securityContext: { runAsUser: 7421, runAsGroup: 7421, fsGroup: 7421, runAsNonRoot: true }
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
            # Lets the pods share work and all serve the API. Any NetworkPolicy must allow traffic between them on port 7423.
            - { name: HYPERSPACE_CLUSTER_LISTEN, value: "$(POD_IP):7423" }
            - name: NODE_IP
              valueFrom:
                fieldRef: { fieldPath: status.hostIP }
            # Buyers dial a follower at its node. The leader serves the buyers that cannot reach the nodes.
            - { name: HYPERSPACE_CLUSTER_SALES, value: "$(NODE_IP):7431" }
            - { name: HYPERSPACE_REMOTE_LISTEN, value: "$(POD_IP):7425" }
            - name: NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            # Akka.Remote accepts only messages for its public address, so every pod names the Service.
            - { name: HYPERSPACE_AKKA_LISTEN, value: "$(POD_IP):7440" }
            - { name: HYPERSPACE_AKKA_PUBLIC, value: "hyperspace-agents.$(NAMESPACE).svc:7440" }
            - { name: HYPERSPACE_TLS_CERTIFICATE, value: /tls/tls.crt }
            - { name: HYPERSPACE_TLS_KEY, value: /tls/tls.key }
            - name: HYPERSPACE_DATABASE
              valueFrom:
                secretKeyRef: { name: hyperspace, key: database }
          ports:
            - { name: libp2p, containerPort: 7421 }
            - { name: remote, containerPort: 7425 }
            - { name: akka, containerPort: 7440 }
            - { name: sales, containerPort: 7431, hostPort: 7431 }
          # Only the leader is ready, so that other peers connect to it. The API listens only on loopback, so the probe runs inside the pod.
          readinessProbe:
            periodSeconds: 2
            timeoutSeconds: 5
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
            - { name: tls, mountPath: /tls, readOnly: true }
      volumes:
        - name: tls
          secret: { secretName: hyperspace-tls, defaultMode: 0440 }
        - name: keys
          secret: { secretName: hyperspace, items: [{ key: keys, path: keys }], defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          # The run log can reach 2 GiB, and an erasure rebuilds its file beside the other databases.
          requests: { storage: 10Gi }
