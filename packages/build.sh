#!/usr/bin/env bash
# Builds MODULE/prebuilt/PLATFORM-ARCHITECTURE.node from MODULE/MODULE.c for all its systems, on any of them, and
# loops/prebuilt/loops.wasm from loops/*.c.
# It needs Zig 0.17.1, a C compiler for all systems: `pip install ziglang==0.17.1`, or ZIG='zig'.
#
#   build.sh           writes the files
#   build.sh --check   compares them with what the sources give
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

zig=${ZIG:-python3 -m ziglang}
version=$($zig version) || { echo 'Zig is missing: pip install ziglang==0.17.1' >&2; exit 2; }
[ "$version" = 0.17.1 ] || { echo "Zig $version gives other bytes than 0.17.1" >&2; exit 2; }

target=.
if [ "${1:-}" = --check ]; then
  target=$(mktemp -d)
  trap 'rm -rf "$target"' EXIT
fi

# build MODULE PLATFORM ZIG-SYSTEM FLAGS...: for both architectures
build() {
  local module=$1 platform=$2 system=$3 architecture folder=$target/$1/prebuilt
  shift 3
  mkdir -p "$folder"
  for architecture in x64:x86_64 arm64:aarch64; do
    $zig cc -target "${architecture#*:}-$system" -std=c23 -O2 -shared -ffreestanding -fPIC -fvisibility=hidden -s \
      -Wall -Werror -Wno-unused-parameter "$@" "$module/$module.c" -o "$folder/$platform-${architecture%:*}.node"
  done
  rm -f "$folder"/*.pdb "$folder"/*.lib
}

# No C library is asked for on Linux: what a module calls is in the one that Node runs with, be it glibc or musl.
build crc32c linux linux-gnu -nostdlib
build crc32c darwin macos.11.0 -Wl,-undefined,dynamic_lookup -Wl,-install_name,crc32c.node
build crc32c win32 windows-gnu -nostdlib -lkernel32
build linux linux linux-gnu -nostdlib

mkdir -p "$target/loops/prebuilt"
$zig cc -target wasm32-freestanding -std=c23 -O2 -msimd128 -mbulk-memory -nostdlib -s -Wall -Werror \
  -Wl,--no-entry -Wl,-z,stack-size=65536 loops/*.c -o "$target/loops/prebuilt/loops.wasm"

if [ "$target" != . ]; then
  for module in crc32c linux loops; do diff -r "$module/prebuilt" "$target/$module/prebuilt"; done
  echo 'the files are what the sources give'
fi
