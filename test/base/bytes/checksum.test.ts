import crc32js from 'crc-32'
import crc32cjs from 'crc-32/crc32c.js'
import * as fc from 'fast-check'
import { createRequire } from 'node:module'
import zlib from 'node:zlib'
import { describe, expect, it, vi } from 'vitest'
import {
  checksumImplementation,
  countCrc32cMatches,
  countMatchesInTurn,
  crc32,
  crc32c,
  NATIVE_CRC32C_FROM_BYTES,
  NATIVE_FROM_BYTES,
} from '../../../src/base/bytes/checksum.ts'
import { runs } from '../../support/part.ts'

const require = createRequire(import.meta.url)

function sample(length: number): Buffer {
  const bytes = Buffer.alloc(length)
  for (let i = 0; i < length; i++) bytes[i] = (i * 31 + (i >> 3)) & 0xff
  return bytes
}

const AROUND_CROSSOVER = [NATIVE_CRC32C_FROM_BYTES, NATIVE_FROM_BYTES].flatMap((n) => [
  n - 1,
  n,
  n + 1,
])

type Crc = (bytes: Uint8Array, initial: number) => number

/** The native codes that load here, by the name of the file or module. */
const NATIVE = [
  `../../../packages/crc32c/prebuilt/${process.platform}-${process.arch}.node`,
  'node:zlib',
].flatMap((name) => {
  try {
    const module = require(name) as Crc | { readonly crc32c: Crc }
    return [[name, typeof module === 'function' ? module : module.crc32c] as const]
  } catch {
    return []
  }
})

describe('a native code', () => {
  it('is used, and our own if it is built for this machine', () => {
    expect(NATIVE[0]?.[0]).toContain(checksumImplementation())
  })

  it.each(NATIVE)(
    '%s sums as JavaScript does, at any length, alignment and start',
    async (_, native) => {
      await fc.assert(
        fc.property(
          fc.uint8Array({ maxLength: 1000, size: 'max' }),
          fc.nat(64),
          fc.nat(0xffffffff),
          (bytes, start, initial) => {
            const part = bytes.subarray(start)
            expect(native(part, initial)).toBe(crc32cjs.buf(part, initial) >>> 0)
          },
        ),
        { numRuns: runs(300) },
      )
    },
  )

  it('refuses what is not bytes', () => {
    for (const [name, native] of NATIVE) {
      if (name === 'node:zlib') continue
      for (const wrong of [undefined, 7, 'text', new Uint16Array(9)]) {
        expect(() => native(wrong as never, 0)).toThrow(TypeError)
      }
    }
  })
})

describe('checksums', () => {
  it('return the published sums, unsigned', () => {
    const check = Buffer.from('123456789')
    expect(crc32c(check)).toBe(0xe3069283)
    expect(crc32(check)).toBe(0xcbf43926)
    // RFC 3720, appendix B.4
    expect(crc32c(Buffer.alloc(32))).toBe(0x8a9136aa)
    expect(crc32c(Buffer.alloc(32, 0xff))).toBe(0x62a8ab43)
    expect(crc32c(Buffer.from(Array.from({ length: 32 }, (_, i) => i)))).toBe(0x46dd794e)
    expect(crc32c(Buffer.alloc(0))).toBe(0)
    expect(crc32(Buffer.alloc(0))).toBe(0)
  })

  it.each([1, 64, ...AROUND_CROSSOVER, 4096])('agree in both codes at %i bytes', (length) => {
    const bytes = sample(length)
    expect(crc32c(bytes)).toBe(crc32cjs.buf(bytes, 0) >>> 0)
    expect(crc32(bytes)).toBe(crc32js.buf(bytes, 0) >>> 0)
  })

  it.each(AROUND_CROSSOVER)('continue a sum across %i bytes', (cut) => {
    const bytes = sample(3 * NATIVE_FROM_BYTES)
    const [head, tail] = [bytes.subarray(0, cut), bytes.subarray(cut)]
    expect(crc32c(tail, crc32c(head))).toBe(crc32c(bytes))
    expect(crc32(tail, crc32(head))).toBe(crc32(bytes))
    expect(crc32c(bytes.subarray(0, 7), crc32c(tail))).toBe(
      crc32c(Buffer.concat([tail, bytes.subarray(0, 7)])),
    )
  })

  it('continue a signed sum', () => {
    const bytes = sample(NATIVE_FROM_BYTES)
    expect(crc32(bytes, -7)).toBe(crc32js.buf(bytes, -7) >>> 0)
  })

  it("give node:zlib no buffer that may lie in V8's heap", () => {
    using native = vi.spyOn(zlib, 'crc32')
    for (const length of [0, 61, 64, 1000]) crc32(Buffer.alloc(length))
    expect(native.mock.calls.map(([bytes]) => Buffer.byteLength(bytes))).toEqual([1000])
    // Only a machine without our own module takes its CRC-32C from node:zlib.
    expect(NATIVE_CRC32C_FROM_BYTES).toBeGreaterThan(64)
  })

  it('see every changed bit', () => {
    const bytes = sample(NATIVE_FROM_BYTES)
    const sum = crc32c(bytes)
    for (let bit = 0; bit < 8; bit++) {
      const changed = Buffer.from(bytes)
      changed.writeUInt8(changed.readUInt8(100) ^ (1 << bit), 100)
      expect(crc32c(changed)).not.toBe(sum)
    }
  })
})

describe.each([countCrc32cMatches, countMatchesInTurn])('$name', (countMatches) => {
  it('counts the claims before the first false one', async () => {
    const bytes = sample(1000)
    const ranges = fc.array(fc.tuple(fc.nat(500), fc.nat(500)))
    await fc.assert(
      fc.property(ranges, fc.nat(12), (all, wrong) => {
        const claims = all.flatMap(([start, length], index) => {
          const sum = crc32cjs.buf(bytes.subarray(start, start + length))
          return [start, start + length, index === wrong ? sum ^ 1 : sum]
        })
        expect(countMatches(bytes, Int32Array.from(claims), all.length)).toBe(
          Math.min(wrong, all.length),
        )
      }),
    )
  })

  it('believes no claim about bytes that are not there', () => {
    const bytes = sample(100)
    expect(countMatches(bytes.subarray(0, 99), Int32Array.of(0, 100, crc32c(bytes)), 1)).toBe(0)
  })
})
