/**
 * Where a native CRC-32C call overtakes the JavaScript one: ns a call by buffer size, best of several rounds.
 * Run by `node benchmarks/checksum.bench.ts`.
 */
import { createRequire } from 'node:module'
import zlib from 'node:zlib'
import crc32cjs from 'crc-32/crc32c.js'

const SIZES = [64, 128, 192, 256, 512, 1024, 16_384, 1_048_576]
const ROUNDS = 7
/** At most, and at most so many bytes a round. */
const CALLS = 100_000
const BYTES = 500_000_000

const require = createRequire(import.meta.url)
// @types/node lacks crc32c.
const native = zlib as typeof zlib & { crc32c(input: Uint8Array, initial?: number): number }
const own = require(
  `../packages/crc32c/prebuilt/${process.platform}-${process.arch}.node`,
) as typeof native.crc32c

function nanosecondsPerCall(sum: (bytes: Buffer) => number, bytes: Buffer): number {
  let best = Infinity
  let sink = 0
  const calls = Math.min(CALLS, Math.ceil(BYTES / bytes.length))
  for (let round = 0; round < ROUNDS; round++) {
    const start = process.hrtime.bigint()
    for (let call = 0; call < calls; call++) sink ^= sum(bytes)
    best = Math.min(best, Number(process.hrtime.bigint() - start) / calls)
  }
  return sink === 1 ? best + 0 : best // uses the sums, so that no call is optimised away
}

console.log('| bytes | crc-32 (ns) | node:zlib (ns) | packages/crc32c (ns) |')
console.log('| ---: | ---: | ---: | ---: |')
for (const size of SIZES) {
  // A small buffer of its own could lie in V8's heap, and node:zlib can then abort Node 26.15.
  const bytes = Buffer.alloc(size + 64, 'kafkats').subarray(0, size)
  const script = nanosecondsPerCall((input) => crc32cjs.buf(input, 0) >>> 0, bytes)
  const binary = nanosecondsPerCall((input) => native.crc32c(input, 0), bytes)
  const fastest = nanosecondsPerCall((input) => own(input, 0), bytes)
  console.log(`| ${size} | ${script.toFixed(0)} | ${binary.toFixed(0)} | ${fastest.toFixed(0)} |`)
}
