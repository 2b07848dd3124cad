#!/bin/sh
# A RUSTC_WRAPPER. Unit tests recompile their whole crate, and for these crates optimizing takes minutes to save seconds.
# A Cargo profile cannot express this, because it would also apply to the libraries that the engine's build has compiled.
for crate in algorithms arrow bolt exec procedures replica session; do
  case " $* " in *" --crate-name samyama_$crate "*" --test "*) exec "$@" -C opt-level=0 -C debug-assertions=off ;; esac
done
exec "$@"
