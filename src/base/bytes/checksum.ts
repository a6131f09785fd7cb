import crc32js from 'crc-32'
import crc32cjs from 'crc-32/crc32c.js'
import type * as Zlib from 'node:zlib'
import { nodeRequire, packagedFile } from '../platform/packaged-files.ts'

/**
 * CRC-32C (Castagnoli) of v2 batches and snapshots, and CRC-32 (IEEE) of magic 0 and 1.
 *
 * All codes return the same sums, so the choice affects only speed. Small buffers go to `crc-32` (JavaScript): a native
 * call costs as much as 60 to 150 bytes there. Larger ones go to node:zlib for CRC-32, and for CRC-32C to the first of
 * {@link CRC32C} that loads on this machine and computes a known sum right.
 * benchmarks/checksum.bench.ts measures where each one wins.
 */

interface Crc {
  (input: Uint8Array, initial: number): number
  /** Only our own module has it. */
  readonly countMatches?: typeof countMatchesInTurn
}

/**
 * From this many bytes on the native code is faster. Both limits must stay above 64, because a buffer of up to that size may lie in
 * V8's heap, and a fast call of node:zlib with it can abort Node 26.15.
 */
export const NATIVE_FROM_BYTES = 192
/** The same for CRC-32C, because a call of our own module costs less. */
export const NATIVE_CRC32C_FROM_BYTES = 80

let loadedZlib: Readonly<Record<'crc32' | 'crc32c', Crc>> | undefined

/** Most commands need no node:zlib, and loading it would delay their start. */
function zlib(): NonNullable<typeof loadedZlib> {
  // @types/node lacks crc32c.
  return (loadedZlib ??= process.getBuiltinModule('node:zlib') as typeof Zlib & { crc32c: Crc })
}

/** Our own is the fastest, but is built for fewer machines than Node. */
const CRC32C = {
  'packages/crc32c': () => {
    const file = `${process.platform}-${process.arch}.node`
    return nodeRequire(packagedFile(`packages/crc32c/prebuilt/${file}`)) as Crc
  },
  'node:zlib': (): Crc => (bytes, initial) => zlib().crc32c(bytes, initial >>> 0),
  'crc-32': (): Crc => (bytes, initial) => crc32cjs.buf(bytes, initial) >>> 0,
} as const
type Implementation = keyof typeof CRC32C

/** Long enough for every loop of the native codes. */
const SAMPLE = Buffer.alloc(300, 'kafkats')

/** The first of {@link CRC32C} that loads and sums {@link SAMPLE} in two parts right. */
function firstSound(): [Implementation, Crc] {
  const expected = crc32cjs.buf(SAMPLE) >>> 0
  for (const name of Object.keys(CRC32C) as Implementation[]) {
    try {
      const crc = CRC32C[name]()
      if (crc(SAMPLE.subarray(7), crc(SAMPLE.subarray(0, 7), 0)) === expected) return [name, crc]
    } catch {
      // not built for this machine
    }
  }
  throw new Error('unreachable: the last one is JavaScript')
}

let largeCrc32c: [Implementation, Crc] | undefined

/** Which code computes the CRC-32C of large buffers on this machine. */
export function checksumImplementation(): Implementation {
  largeCrc32c ??= firstSound()
  return largeCrc32c[0]
}

/** CRC-32C of `bytes` as an unsigned number; `initial` continues an earlier sum. */
export function crc32c(bytes: Uint8Array, initial = 0): number {
  if (bytes.length < NATIVE_CRC32C_FROM_BYTES) return crc32cjs.buf(bytes, initial) >>> 0
  largeCrc32c ??= firstSound()
  return largeCrc32c[1](bytes, initial)
}

/** A claim about a range of bytes has so many numbers: its start, its end and its CRC-32C. */
export const CLAIM_WORDS = 3

/**
 * How many of `count` claims hold before the first that does not. A native call costs more than the sum of a short range, so this
 * makes one call for all.
 */
export function countCrc32cMatches(bytes: Uint8Array, claims: Int32Array, count: number): number {
  largeCrc32c ??= firstSound()
  return (largeCrc32c[1].countMatches ?? countMatchesInTurn)(bytes, claims, count)
}

/** {@link countCrc32cMatches} on a machine for which our native module is not built. */
export function countMatchesInTurn(bytes: Uint8Array, claims: Int32Array, count: number): number {
  for (let held = 0, at = 0; held < count; held++, at += CLAIM_WORDS) {
    if ((crc32c(bytes.subarray(claims[at], claims[at + 1])) | 0) !== claims[at + 2]) return held
  }
  return count
}

/** CRC-32 (IEEE) of `bytes` as an unsigned number; `initial` continues an earlier sum. */
export function crc32(bytes: Uint8Array, initial = 0): number {
  if (bytes.length < NATIVE_FROM_BYTES) return crc32js.buf(bytes, initial) >>> 0
  return zlib().crc32(bytes, initial >>> 0)
}
