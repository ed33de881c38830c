# shellcheck shell=bash
# shellcheck disable=SC2016 # the programs expand their own variables
# The steps of kubelet.sh that use the chart. Each builds on the earlier ones, and they need common.sh and node.sh.
trap '[ $? = 0 ] || describe_cluster' EXIT

# The store's directory in the pods, where programs also record what they do.
shared=/srv/store

describe_cluster() {
  set +e
  trap - ERR
  kubectl get pods
  kubectl get events --field-selector type=Warning | tail -n 20
  tail -n 15 /var/log/pods/*/*/*.log
}

deploy() { helm upgrade --install antfarm deploy/helm --values colony/values.json --values kubelet/own.yaml --timeout 10m "$@"; }

# Unlike a forwarded port, the Service outlasts a pod.
connect_to_service() {
  connect
  export ANTFARM_SERVER=https://antfarm.antfarm.svc.cluster.local:7101
}

pod() { api "/api/v1/namespaces/antfarm/pods/$1" | jq --raw-output "$2"; }
container() { pod "$1" '.status.containerStatuses[0] | "\(.containerID) \(.restartCount) \(.state | keys)"'; }
has_two_foragers() { same "$(client --json forager list | grep -o 'antfarm-forager-.-0' | sort -u | wc -l)" 2; }

# The store's directory on the node.
store() { api /api/v1/namespaces/antfarm/persistentvolumeclaims/store | jq --raw-output '"/srv/volumes/" + .spec.volumeName'; }
allow() { touch "$(store)/$1.go"; }

# A shell command that records its start, and runs until `allow GRAPH`.
held="cd $shared"'; echo $ANTFARM_NODE >> $ANTFARM_GRAPH; until [ -e $ANTFARM_GRAPH.go ]; do sleep 1; done'

# The commands of docs/kubernetes.md, in a namespace that enforces the restricted level.
install_chart() {
  antfarm cluster init --kubernetes antfarm --allow-drills --store "file://$shared" --out colony > /dev/null 2>&1
  kubectl create namespace antfarm
  kubectl label namespace antfarm pod-security.kubernetes.io/enforce=restricted
  kubectl config set-context --current --namespace antfarm
  kubectl apply --filename colony/secrets.json > /dev/null
  kubectl create configmap wheels --from-file wheels
  kubectl create --filename - <<< '{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "store"},
    "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}}'
  deploy --wait > /dev/null

  kubectl port-forward service/antfarm 7101 &> port-forward.log &
  connect
  within 60 client cluster status --all
  client cluster status --all
  within 60 has_two_foragers
  kill $!
}

runs_python() {
  connect_to_service
  PYTHONPATH=client timeout 600 python3 kubelet/tasks.py 2>&1 | cat # no terminal, so no progress bar
  # The value that went from one forager to the other.
  find "$(store)" -type f -size +7M | grep . > /dev/null
  runs 'grep -q "^Seccomp:.2" /proc/self/status && ! touch /var/tmp/file && touch ~/file && uv venv --quiet ~/venv'
}

survives_deleted_leader() {
  local before leader uid
  connect_to_service
  client --quiet submit - > /dev/null << END
id: failover
nodes:
  a: {run: '$held'}
  b: {run: '$held'}
  c: {run: '$held', after: [a, b]}
END
  within 60 has_started failover 'a b'
  before=$(leader_id)
  leader=antfarm-queen-$((before - 1))
  uid=$(pod $leader .metadata.uid)
  kubectl delete pod $leader
  within 60 has_other_leader "$before"
  outlast_lease
  allow failover
  timeout 120 antfarm --quiet graph wait failover
  has_started failover 'a b c'
  kubectl rollout status --timeout 5m statefulset/antfarm-queen > /dev/null
  not same "$(pod $leader .metadata.uid)" "$uid" 2> /dev/null
  within 60 client cluster status --all
  client cluster status --all
}

has_started() { same "$(sort "$(store)/$1" | xargs)" "$2"; }
leader_id() { client --json cluster status | jq --exit-status .leader; }
has_other_leader() {
  local leader
  leader=$(leader_id) && ((leader != $1))
}

survives_greedy_programs() {
  local forager=antfarm-forager-1-0 before
  connect_to_service
  before=$(container $forager)
  submit neighbor "$held" "pin: $forager"
  within 60 has_started neighbor a
  client forager show $forager | grep '^allocated\|^enforcement'

  submit modest 'tail /dev/zero' "pin: $forager, resources: {memory: 64MiB}"
  fails_with modest 'limit of 64MiB'
  submit greedy 'tail /dev/zero' "pin: $forager"
  fails_with greedy 'together exceeded 384MiB'

  # The default size of /dev/shm leaves enough of the reserve, even while it is full.
  submit filler 'cat /dev/zero > /dev/shm/full' "pin: $forager"
  fails_with filler 'No space left'
  submit crowded 'tail /dev/zero' "pin: $forager"
  fails_with crowded 'together exceeded 384MiB'
  runs 'rm /dev/shm/full' "pin: $forager"

  allow neighbor
  timeout 60 antfarm --quiet graph wait neighbor
  has_started neighbor a
  same "$(container $forager)" "$before"
  same "$(pod $forager '.status.containerStatuses[0].restartCount')" 0
}

# The pods that check an upgrade run first. Then the foragers drain and return on their volumes.
upgrades_chart() {
  connect_to_service
  deploy --wait --set foragers.overrides.1.sharedMemory=96Mi > /dev/null
  runs 'df -m /dev/shm | grep -w 96' 'pin: antfarm-forager-1-0'
  kubectl get pods
}
