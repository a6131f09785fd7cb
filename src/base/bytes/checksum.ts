import crc32js from 'crc-32'
import crc32cjs from 'crc-32/crc32c.js'
import type * as Zlib from 'node:zlib'
import { nodeRequire, packagedFile } from '../platform/packaged-files.ts'

/**
 * CRC-32C (Castagnoli) of v2 batches and snapshots, and CRC-32 (IEEE) of magic 0 and 1.
 *
 * All implementations return the same checksums, so the choice affects only speed. Small buffers go
 * to the JavaScript package `crc-32`, because a native call costs as much as 60 to 150 bytes do
 * there. Larger buffers go to node:zlib for CRC-32, and for CRC-32C to the first entry of
 * {@link CRC32C} that loads on this machine and passes a self-test. benchmarks/checksum.bench.ts
 * measures where each one wins.
 */

interface Crc {
  (input: Uint8Array, initial: number): number
  /** Checks many ranges in one call. Only our native module, packages/crc32c, provides it. */
  readonly countMatches?: typeof countMatchesInTurn
}

/**
 * The buffer size from which the native CRC-32 is faster. This limit and the next must stay above
 * 64, because a buffer of up to that size may lie in V8's heap, and a fast API call of node:zlib
 * with such a buffer can abort Node 26.15.
 */
export const NATIVE_FROM_BYTES = 192
/**
 * The buffer size from which the native CRC-32C is faster. It is lower because a call of our own
 * module costs less.
 */
export const NATIVE_CRC32C_FROM_BYTES = 80

let loadedZlib: Readonly<Record<'crc32' | 'crc32c', Crc>> | undefined

/**
 * Loads node:zlib on first use. Most commands do not need it, and loading it would delay their
 * start.
 */
function zlib(): NonNullable<typeof loadedZlib> {
  // @types/node lacks crc32c.
  return (loadedZlib ??= process.getBuiltinModule('node:zlib') as typeof Zlib & { crc32c: Crc })
}

/**
 * The implementations of CRC-32C, in order of preference. Our native module is the fastest, but is
 * built for fewer platforms than Node.
 */
const CRC32C = {
  'packages/crc32c': () => {
    const file = `${process.platform}-${process.arch}.node`
    return nodeRequire(packagedFile(`packages/crc32c/prebuilt/${file}`)) as Crc
  },
  'node:zlib': (): Crc => (bytes, initial) => zlib().crc32c(bytes, initial >>> 0),
  'crc-32': (): Crc => (bytes, initial) => crc32cjs.buf(bytes, initial) >>> 0,
} as const
type Implementation = keyof typeof CRC32C

/**
 * The input of the self-test. It is long enough to run every loop of the native implementations.
 */
const SAMPLE = Buffer.alloc(300, 'kafkats')

/**
 * Returns the first entry of {@link CRC32C} that loads and computes the right checksum of
 * {@link SAMPLE} in two parts.
 */
function chooseImplementation(): [Implementation, Crc] {
  const expected = crc32cjs.buf(SAMPLE) >>> 0
  for (const name of Object.keys(CRC32C) as Implementation[]) {
    try {
      const crc = CRC32C[name]()
      if (crc(SAMPLE.subarray(7), crc(SAMPLE.subarray(0, 7), 0)) === expected) return [name, crc]
    } catch {
      // This implementation is not built for this machine, so try the next.
    }
  }
  throw new Error('unreachable: the last one is JavaScript')
}

let largeCrc32c: [Implementation, Crc] | undefined

/**
 * Returns the name of the implementation that computes the CRC-32C of large buffers on this
 * machine.
 */
export function checksumImplementation(): Implementation {
  largeCrc32c ??= chooseImplementation()
  return largeCrc32c[0]
}

/** CRC-32C of `bytes` as an unsigned number; `initial` continues an earlier sum. */
export function crc32c(bytes: Uint8Array, initial = 0): number {
  if (bytes.length < NATIVE_CRC32C_FROM_BYTES) return crc32cjs.buf(bytes, initial) >>> 0
  largeCrc32c ??= chooseImplementation()
  return largeCrc32c[1](bytes, initial)
}

/**
 * The number of int32s in one claim. A claim is a range of bytes with its expected checksum: start,
 * exclusive end, and CRC-32C.
 */
export const CLAIM_WORDS = 3

/**
 * Checks the first `count` claims (see {@link CLAIM_WORDS}), and returns how many match before the
 * first mismatch. A native call costs more than the checksum of a short range, so one call checks
 * them all.
 */
export function countCrc32cMatches(bytes: Uint8Array, claims: Int32Array, count: number): number {
  largeCrc32c ??= chooseImplementation()
  return (largeCrc32c[1].countMatches ?? countMatchesInTurn)(bytes, claims, count)
}

/**
 * The fallback of {@link countCrc32cMatches} on a machine for which our native module is not built.
 */
export function countMatchesInTurn(bytes: Uint8Array, claims: Int32Array, count: number): number {
  for (let matched = 0, at = 0; matched < count; matched++, at += CLAIM_WORDS) {
    if ((crc32c(bytes.subarray(claims[at], claims[at + 1])) | 0) !== claims[at + 2]) return matched
  }
  return count
}

/** CRC-32 (IEEE) of `bytes` as an unsigned number; `initial` continues an earlier sum. */
export function crc32(bytes: Uint8Array, initial = 0): number {
  if (bytes.length < NATIVE_FROM_BYTES) return crc32js.buf(bytes, initial) >>> 0
  return zlib().crc32(bytes, initial >>> 0)
}
