# The canary program. Arguments: the drill's directory and the forager's name.
# Each trial has a ledger. Nodes named hold-* keep running while the trial's hold file exists.
trial=$1/${ANTFARM_GRAPH%.*} forager=$2
record() {
  printf '{"event":"%s","graph":"%s","node":"%s","fence":%s,"forager":"%s"}\n' \
    "$1" "$ANTFARM_GRAPH" "$ANTFARM_NODE" "$ANTFARM_FENCE" "$forager" >>"$trial.ledger" || exit
}
record start
case $ANTFARM_NODE in
  hold-*) while [ -e "$trial.hold" ]; do sleep 0.1; record alive; done ;;
esac
echo null
