"""The configuration of a node, merged from four layers; later ones win, and the origin of each value is kept.

The layers are the defaults, the file ``samyama.toml``, the environment (``SAMYAMA_SECTION__KEY``),
and the flags of the command line.
"""

from samyama._engine.config.load import ConfigError, LoadedConfig, load
from samyama._engine.config.schema import Member, Settings

__all__ = ["ConfigError", "LoadedConfig", "Member", "Settings", "load"]
