"""Turns calls into a graph document. Workers import this too, so it uses only the standard library."""
