"""Runs one instance of Redis or Valkey with its Sentinel, and tells fleet about its role."""
