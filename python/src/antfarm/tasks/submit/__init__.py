"""Packs a graph with its source, and saves or runs it. Workers do not get this package."""
