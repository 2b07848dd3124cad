"""The plugin provides the fixtures samyama_cluster, samyama_driver and samyama_database."""

pytest_plugins = ["samyama.testing.pytest_plugin"]
