"""Tasks as functions: `build` turns calls into a graph, `submit` sends it, and `runtime` runs it on a forager."""
