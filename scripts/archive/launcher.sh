#!/bin/sh
# Starts kafkats with the Node of its archive. It needs no PATH.
kafkats_root=$(
  self=$0
  if [ -L "$self" ]; then self=$(command -p readlink -f -- "$self") || exit; fi
  case $self in /*) ;; *) self=./$self ;; esac
  cd -P "${self%/*}/.." && pwd
) || exit 1
if [ ! -e "$kafkats_root/libexec/node" ]; then
  printf 'Error: %s is missing\nHint: unpack the whole archive, and link to its bin/kafkats instead of copying that file\n' \
    "$kafkats_root/libexec/node" >&2
  exit 1
fi
# src/cli/child-command.ts takes KAFKATS_LIBRARY_PATH off the library path again, so `serve -- COMMAND` gets the user's own.
if [ -d "$kafkats_root/lib/shared" ]; then
  case $kafkats_root in
    # The loader would split or expand such a path. It finds $ORIGIN, the directory of the Node, through /proc.
    *[:\;\$]*) KAFKATS_LIBRARY_PATH='$ORIGIN/../lib/shared' ;;
    *) KAFKATS_LIBRARY_PATH=$kafkats_root/lib/shared ;;
  esac
  LD_LIBRARY_PATH=${LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}$KAFKATS_LIBRARY_PATH
  export KAFKATS_LIBRARY_PATH LD_LIBRARY_PATH
fi
exec "$kafkats_root/libexec/node" "$kafkats_root/lib/kafkats/bin/run.js" "$@"
