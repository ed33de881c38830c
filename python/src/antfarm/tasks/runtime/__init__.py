"""Runs tasks in a persistent worker, with only the standard library."""
