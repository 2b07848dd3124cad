#!/bin/sh
# A RUSTC_WRAPPER that compiles test executables without optimization, which would take minutes to save seconds.
# A Cargo profile cannot express this, because it would also apply to the libraries that the engine's build has compiled.
case " $* " in
  # Unoptimized, these tests run for five minutes each.
  *" --crate-name samyama_graph "* | *" --crate-name samyama_raft "*) ;;
  *" --test "*) exec "$@" -C opt-level=0 -C debug-assertions=off ;;
esac
exec "$@"
