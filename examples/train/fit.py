"""Fits a line to a file with one integer per row, and prints the model as JSON."""

import json
import sys

from lib.regression import fit_line

with open(sys.argv[1]) as rows:
    values = [int(row) for row in rows]
slope, intercept = fit_line(values)
print(json.dumps({"rows": len(values), "slope": slope, "intercept": intercept}))
