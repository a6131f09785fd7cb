#!/usr/bin/env bash
# Fetches Apache Kafka's jars with Maven, compiles the programs here, and prints the class path to start them with on stdout.
# Existing files are kept, so a second call takes a moment and needs no network.
#
#   setup.sh [DIR]     DIR: where it all goes; default $KAFKATS_ORACLE_DIR, else ~/.cache/kafkats-oracle
#   KAFKA_VERSION      another release than 4.1.0; ports/RELEASE holds its ReleaseAdapter.java
#   KAFKATS_ORACLE=jars   prints the class path of the jars alone, without the programs, for a release without ports
#   KAFKATS_ORACLE=applications   Kafka Streams and Connect instead, and the programs of that folder; the release is in its pom.xml
#   KAFKATS_ORACLE=flink          the same for Flink
#
# Needs a JDK 25 or newer, and Maven if the jars are not there yet.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
dir=${1:-${KAFKATS_ORACLE_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/kafkats-oracle}}
version=${KAFKA_VERSION:-4.1.0}
case ${KAFKATS_ORACLE:-} in
  applications | flink)
    here=$here/$KAFKATS_ORACLE
    version=$(sed -n 's/.*<kafka.version>\(.*\)<\/kafka.version>.*/\1/p' "$here/pom.xml")
    ;;
esac
case $version in 0.* | 1.* | 2.[0-3].*) scala=2.12 ;; *) scala=2.13 ;; esac

need() {
  command -v "$1" >/dev/null 2>&1 || { echo "setup.sh: $1 is needed ($2)" >&2; exit 1; }
}

need javac 'a JDK 25 or newer'
need java 'a JDK 25 or newer'
mkdir -p "$dir"
dir=$(cd "$dir" && pwd)

# Folders are named after what they were made of, so an older or newer checkout never runs the wrong one.
libs=$dir/libs-$version-$(cksum <"$here/pom.xml" | cut -d' ' -f1)
if [ ! -e "$libs/.complete" ]; then
  need mvn 'Apache Maven 3.10 or newer, to fetch the jars'
  for attempt in 1 2 3; do
    echo "setup.sh: fetching Kafka $version (54 to 105 MB, attempt $attempt of 3)" >&2
    if mvn -q -B -ntp -f "$here/pom.xml" -Dkafka.version="$version" -Dscala.version="$scala" \
      dependency:copy-dependencies -DoutputDirectory="$libs" >&2 </dev/null; then
      touch "$libs/.complete"
      break
    fi
    sleep $((attempt * 5))
  done
  [ -e "$libs/.complete" ] || { echo 'setup.sh: Maven could not fetch the jars' >&2; exit 1; }
fi

# slf4j-simple first: releases before 4.0 bring another binding, which logs nothing without a file of its own.
if [ "${KAFKATS_ORACLE:-}" = jars ]; then echo "$(ls "$libs"/slf4j-simple-*.jar):$libs/*"; exit; fi

# A release whose classes have moved or changed has its own adapter in ports/RELEASE.
programs=()
for program in "$here"/*.java; do
  port=$here/ports/$version/$(basename "$program")
  if [ -e "$port" ]; then programs+=("$port"); else programs+=("$program"); fi
done

sum=$(cat "${programs[@]}" | cksum | tr -s ' ' '-')
classes=$dir/classes-$version-$sum
if [ ! -d "$classes" ]; then
  fresh=$(mktemp -d "$dir/classes.XXXXXX")
  trap 'rm -rf "$fresh"' EXIT
  javac -nowarn -proc:none -cp "$libs/*" -d "$fresh" "${programs[@]}" 2>&1 \
    | { grep -v '^Note:' || true; } >&2
  # If two calls compile at once, either result will do.
  [ -d "$classes" ] || mv "$fresh" "$classes"
fi

echo "$libs/*:$classes"
