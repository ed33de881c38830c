# Four nodes, one of each effect class, that lose their forager. See docs/effect-classes.md.
#
#   antfarm dev --allow-shell --foragers 2
#   antfarm submit examples/effects/effects.yaml
#
# Pause the forager that runs them with `kill -STOP PID`; `dev` has printed its pid. Then watch the nodes for 15 s:
#
#   antfarm graph show effects --nodes
#
# Resume the forager with `kill -CONT PID`.
id: effects
nodes:
  resize: {run: sleep 60, effects: pure}
  upload: {run: sleep 60, effects: idempotent}
  migrate: {run: sleep 60, effects: guarded}
  charge: {run: sleep 60, effects: irrevocable}
