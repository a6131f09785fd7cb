#!/usr/bin/env bash
# Runs all but the long tests in fresh clones of HEAD, one after the other, each at a path and with a TMPDIR of another
# length and with another seed. Prints a table of lengths, seeds and results. Exit status 1 if a clone failed.
#
#   scripts/fresh-clones.sh [--count 12] [--paths 5-120] [--tmpdirs 8-60] [--load 0]
#
#   --count N        number of clones
#   --paths A-B      shortest and longest path of a clone, in characters; the others lie evenly between
#   --tmpdirs A-B    shortest and longest TMPDIR, in characters; long paths go with short ones
#   --load N         CPU-bound processes that run beside the tests
#   SEED=n           seed of the first clone, and n+1, n+2, … of the next; random without it
#
# Clones lie in /tmp, and in / if their path is too short for that. The log of a clone that failed is kept in /tmp.
set -uo pipefail

count=12 paths=5-120 tmpdirs=8-60 load=0
while [ $# -gt 0 ]; do
  case $1 in
    --count) count=${2:?} ;;
    --paths) paths=${2:?} ;;
    --tmpdirs) tmpdirs=${2:?} ;;
    --load) load=${2:?} ;;
    *) sed -n '2,/^set/{/^#/s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}" >&2; exit 2 ;;
  esac
  shift 2
done

root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel) || exit 1
export CI=true NO_COLOR=1
exec </dev/null
logs=$(mktemp -d /tmp/fresh-clones.XXXXXX)
busy=()
clone='' tmp='' run=''
leave() {
  [ -z "$run" ] || { kill -- "-$run" && wait "$run"; } 2>/dev/null
  [ ${#busy[@]} -eq 0 ] || kill "${busy[@]}" 2>/dev/null
  rm -rf ${clone:+"$clone"} ${tmp:+"$tmp"}
  rmdir "$logs" 2>/dev/null
}
trap leave EXIT
trap 'exit 130' INT TERM

# The length for clone I of COUNT, evenly from the first to the second of A-B.
length_of() {
  local first=${2%-*} last=${2#*-}
  [ "$count" -gt 1 ] || { echo "$first"; return; }
  echo $((first + (last - first) * $1 / (count - 1)))
}

# A path of exactly that many characters which does not exist yet.
path_of() {
  local length=$1 path=/tmp/
  [ "$length" -ge 7 ] || path=/
  while [ ${#path} -lt "$length" ]; do
    local letters=abcdefghijklmnopqrstuvwxyz
    path+=${letters:$((RANDOM % 26)):1}
  done
  if [ ${#path} -ne "$length" ] || [ -e "$path" ]; then
    echo "cannot make a path of $length characters" >&2
    return 1
  fi
  echo "$path"
}

for ((i = 0; i < load; i++)); do
  node -e 'for (;;);' &
  busy+=($!)
done

seed=${SEED:-$(($(od -An -N4 -tu4 /dev/urandom) % 2147483647))}
failures=0
echo "$count clones of $(git -C "$root" rev-parse --short HEAD), $load CPU-bound processes beside, $(nproc) CPUs"
printf '%5s  %6s  %10s  %7s  %s\n' path TMPDIR SEED seconds result
for ((i = 0; i < count; i++)); do
  path_length=$(length_of "$i" "$paths")
  tmp_length=$(length_of $((count - 1 - i)) "$tmpdirs")
  clone=$(path_of "$path_length") && tmp=$(path_of "$tmp_length") || exit 1
  log=$logs/$i.log
  started=$SECONDS
  # With a process group of its own, so that it can be stopped as a whole.
  set -m
  (git clone -q "$root" "$clone" && mkdir "$tmp" && cd "$clone" && export SEED=$seed TMPDIR=$tmp &&
    npm ci --no-audit --no-fund && npm test && npm run test:commands && npm run test:server) >"$log" 2>&1 &
  run=$!
  set +m
  wait "$run"
  status=$?
  run=''
  if [ "$status" -eq 0 ]; then
    result=$(grep -oE '[0-9]+ passed' "$log" | tail -1)
    # Node keeps its compile cache there.
    left=$(find "$tmp" -mindepth 1 -maxdepth 1 ! -name 'node-compile-cache' | wc -l)
    changed=$(git -C "$clone" status --porcelain | wc -l)
    [ "$left" -eq 0 ] || result+=", $left entries left in TMPDIR"
    [ "$changed" -eq 0 ] || result+=", $changed files of the clone changed"
    [ "$left" -eq 0 ] && [ "$changed" -eq 0 ] && rm "$log"
  else
    result=FAILED
  fi
  if [ -e "$log" ]; then
    failures=$((failures + 1))
    result+=", see $log"
  fi
  printf '%5d  %6d  %10d  %7d  %s\n' "$path_length" "$tmp_length" "$seed" $((SECONDS - started)) "$result"
  rm -rf "$clone" "$tmp"
  clone='' tmp=''
  seed=$(((seed + 1) % 2147483647))
done
[ "$failures" -eq 0 ]
