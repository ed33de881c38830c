# shellcheck shell=bash
# A Kubernetes cluster of one node, whose components are transient units of the guest. It needs common.sh.
export PATH=$HOME/bin:$PATH KUBECONFIG=$HOME/node/kubeconfig

# The address of the node and its DNS server, on the pods' bridge.
node=10.244.0.1

# within SECONDS COMMAND...: like `await`, with longer pauses, which leave the only CPU to the cluster.
within() {
  local deadline=$(($(uptime_seconds) + $1))
  while (($(uptime_seconds) < deadline)); do
    if "${@:2}" > /dev/null 2>&1; then return; fi
    sleep 3
  done
  "${@:2}"
}

# Calls the API server with curl, which starts much faster than kubectl.
api() { curl --silent --show-error --fail --cacert ~/node/pki/ca.pem --oauth2-bearer test "https://localhost:6443$1"; }

# Collecting garbage less often saves much of the emulated CPU.
daemon() { systemd-run --quiet --unit "$1" --same-dir --setenv GOGC=400 "$HOME/bin/$1" "${@:2}"; }

start_node() {
  mkdir node && cd node || return
  start_network
  start_containerd
  start_control_plane
  start_kubelet
  daemon kube-proxy --kubeconfig kubeconfig --cluster-cidr 10.244.0.0/24 --conntrack-max-per-core 0
  cat > Corefile << END
cluster.local {
  bind $node
  kubernetes {
    kubeconfig $HOME/node/kubeconfig test
    ttl 5
  }
}
END
  daemon coredns
  echo "nameserver $node" > /etc/resolv.conf
  for number in {0..5}; do volume "volume-$number"; done | kubectl create --filename - > /dev/null
  within 180 node_is_ready
  within 60 getent hosts kubernetes.default.svc.cluster.local
  api /api/v1/nodes/guest | jq --raw-output '.status.nodeInfo | "kubelet \(.kubeletVersion), \(.containerRuntimeVersion), Linux \(.kernelVersion)"'
}

node_is_ready() { api /api/v1/nodes/guest | jq --exit-status '.status.conditions | any(.type == "Ready" and .status == "True")'; }

start_network() {
  modprobe --all overlay br_netfilter
  sysctl --quiet net.ipv4.ip_forward=1
  ip link add cni0 address 02:00:00:00:00:01 type bridge
  ip address add $node/24 dev cni0
  ip link set cni0 up
  ip route add 10.96.0.0/24 dev cni0
  rm -f /etc/cni/net.d/*
  install -D -m 0644 /dev/stdin /etc/cni/net.d/pods.conflist << END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
}

start_containerd() {
  cat > /etc/containerd/config.toml << END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:test"
cni.bin_dir = "/usr/lib/cni"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options.SystemdCgroup = true
END
  systemctl restart containerd
  for image in ~/images/*.tar; do ctr --namespace k8s.io images import "$image" > /dev/null; done
  rm -r ~/images
}

start_control_plane() {
  antfarm cluster init --queen localhost --out pki > /dev/null 2>&1 # for a certificate
  local cert=pki/localhost/queen/cert.pem key=pki/localhost/queen/key.pem
  echo test,test,1,system:masters > tokens.csv
  install -m 0600 /dev/stdin kubeconfig << END
apiVersion: v1
kind: Config
current-context: test
clusters: [{name: test, cluster: {server: "https://localhost:6443", certificate-authority: $HOME/node/pki/ca.pem}}]
users: [{name: test, user: {token: test}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
END
  daemon etcd --data-dir /run/etcd
  daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address $node \
    --service-cluster-ip-range 10.96.0.0/24 --token-auth-file tokens.csv --tls-cert-file $cert --tls-private-key-file $key \
    --service-account-issuer test --service-account-key-file $cert --service-account-signing-key-file $key \
    --kubelet-preferred-address-types InternalIP --enable-priority-and-fairness=false
  within 180 api /readyz
  daemon kube-scheduler --kubeconfig kubeconfig --secure-port 0 --leader-elect=false
  daemon kube-controller-manager --kubeconfig kubeconfig --secure-port 0 --leader-elect=false \
    --controllers statefulset,disruption,endpointslice,garbagecollector,serviceaccount,nodelifecycle \
    --controllers persistentvolume-binder,pvc-protection
}

start_kubelet() {
  cat > kubelet.yaml << END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
tlsCertFile: $HOME/node/pki/localhost/queen/cert.pem
tlsPrivateKeyFile: $HOME/node/pki/localhost/queen/key.pem
cgroupDriver: systemd
clusterDNS: [$node]
clusterDomain: cluster.local
resolvConf: ""
END
  daemon kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip $node
}

# A local volume, because the kubelet does not apply `fsGroup` to a hostPath.
volume() {
  mkdir -p "/srv/volumes/$1"
  cat << END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $1}
spec:
  capacity: {storage: 20Gi}
  accessModes: [ReadWriteOnce, ReadWriteMany]
  local: {path: /srv/volumes/$1}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
END
}
