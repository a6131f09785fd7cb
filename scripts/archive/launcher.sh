#!/bin/sh
# Starts kafkats with the Node of its archive. It needs no PATH, and leaves the environment as it is for `serve -- COMMAND`.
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
exec "$kafkats_root/libexec/node" "$kafkats_root/lib/kafkats/bin/run.js" "$@"
