import * as fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import { frameBuffer } from '../../../src/server/memory/frame-buffers.ts'
import {
  FrameAssembler,
  InvalidFrameSizeError,
} from '../../../src/server/network/frame-assembler.ts'

const frame = (payload: Uint8Array): Buffer => {
  const size = Buffer.alloc(4)
  size.writeInt32BE(payload.length)
  return Buffer.concat([size, payload])
}

it('returns the frames that were sent, however the bytes arrive', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ minLength: 1, maxLength: 40 }), { maxLength: 12 }),
      fc.array(fc.integer({ min: 1, max: 25 }), { minLength: 1 }),
      (payloads, cuts) => {
        const bytes = Buffer.concat(payloads.map(frame))
        const assembler = new FrameAssembler(40)
        const taken: number[][] = []
        for (let at = 0, i = 0; at < bytes.length; i++) {
          const length = cuts[i % cuts.length] ?? 1
          assembler.push(bytes.subarray(at, at + length))
          at += length
          while (assembler.isComplete) taken.push([...assembler.take()])
        }
        expect(taken).toEqual(payloads.map((payload) => [...payload]))
        expect(assembler.bytes).toBe(0)
      },
    ),
  )
})

it('frees the chunks that it has copied, and none in which a frame lies', () => {
  const payloads = [100_000, 10, 100_000].map((length, i) => Buffer.alloc(length, i + 1))
  const bytes = Buffer.concat(payloads.map(frame))
  const chunks = [0, 70_000, 140_000].map((at) => Buffer.from(bytes.subarray(at, at + 70_000)))
  const assembler = new FrameAssembler(100_000)
  for (const chunk of chunks) assembler.push(chunk)
  const taken = payloads.map(() => assembler.take())
  expect(chunks.map(({ length }) => length)).toEqual([0, 70_000, 0])
  expect(Buffer.concat(taken).equals(Buffer.concat(payloads))).toBe(true)
})

it('never reuses the memory of a frame that is kept', async () => {
  const request = fc.record({ size: fc.integer({ min: 1, max: 20_000 }), isKept: fc.boolean() })
  const read = fc.record({ size: fc.integer({ min: 1, max: 40_000 }), hasRoom: fc.boolean() })
  await fc.assert(
    fc.property(fc.array(request), fc.array(read, { minLength: 1 }), (requests, reads) => {
      const payloads = requests.map(({ size }, i) => Buffer.alloc(size, i + 1))
      const bytes = Buffer.concat(payloads.map(frame))
      const assembler = new FrameAssembler(20_000)
      const taken: Buffer[] = []
      for (let at = 0, i = 0; at < bytes.length; i++) {
        const { size = 1, hasRoom = false } = reads[i % reads.length] ?? {}
        const chunk = frameBuffer(Math.min(size + 100, bytes.length - at))
        at += bytes.copy(chunk, 0, at)
        assembler.push(chunk)
        while (assembler.isComplete) {
          const next = assembler.take()
          const isKept = requests[taken.length]?.isKept === true
          taken.push(isKept ? next : Buffer.from(next))
          if (!isKept) assembler.reuse()
        }
        if (hasRoom && assembler.frameBytes !== undefined) assembler.room()
      }
      expect(Buffer.concat(taken).equals(Buffer.concat(payloads))).toBe(true)
    }),
  )
})

describe('a large frame', () => {
  const chunkBytes = 65_536

  it('is what was sent, however the bytes arrive and whatever follows', async () => {
    const sizes = fc.array(fc.constantFrom(1, 60_000, 1_100_000, 1_100_001, 3_000_000), {
      minLength: 1,
      maxLength: 4,
    })
    const cuts = fc.array(fc.integer({ min: 1000, max: 2_000_000 }), { minLength: 1 })
    const ways = fc.array(fc.constantFrom('chunk', 'chunk after room', 'into room'), {
      minLength: 1,
    })
    await fc.assert(
      fc.property(sizes, cuts, ways, (lengths, lengthsOfChunks, how) => {
        const payloads = lengths.map((length, i) => Buffer.alloc(length, `${i}, then other bytes`))
        const bytes = Buffer.concat(payloads.map(frame))
        const assembler = new FrameAssembler(3_000_000)
        const taken: Buffer[] = []
        for (let at = 0, i = 0; at < bytes.length; i++) {
          let chunk = bytes.subarray(at, at + (lengthsOfChunks[i % lengthsOfChunks.length] ?? 1))
          const way = assembler.frameBytes === undefined ? 'chunk' : how[i % how.length]
          if (way === 'chunk after room') assembler.room()
          if (way === 'into room') {
            chunk = chunk.subarray(0, chunk.copy(assembler.room()))
            assembler.filled(chunk.length)
          } else assembler.push(Buffer.from(chunk))
          at += chunk.length
          while (assembler.isComplete) {
            expect(assembler.apiKey >> 8).toBe(payloads[taken.length]?.[0])
            taken.push(assembler.take())
          }
        }
        expect(taken.map(({ length }) => length)).toEqual(lengths)
        expect(taken.every((each, i) => each.equals(payloads[i] ?? each))).toBe(true)
        expect(assembler.bytes).toBe(0)
      }),
      { numRuns: 30 },
    )
  })

  it('gets little memory for a size that was only announced', () => {
    const assembler = new FrameAssembler(20_000_000)
    assembler.push(Buffer.from('01312d00', 'hex'))
    expect(assembler.room().buffer.byteLength).toBe(1_100_000)
  })

  it('is joined while it arrives: only its first room is copied at once', () => {
    const bytes = frame(Buffer.alloc(20_000_000))
    const assembler = new FrameAssembler(20_000_000)
    const copy = vi.spyOn(Buffer.prototype, 'copy')
    const copiedBytes = (): number => {
      const sum = copy.mock.results.reduce((all, { value }) => all + Number(value), 0)
      copy.mockClear()
      return sum
    }
    let most = 0
    for (let at = 0; at < bytes.length; at += chunkBytes) {
      assembler.push(bytes.subarray(at, at + chunkBytes))
      assembler.room()
      most = Math.max(most, copiedBytes())
    }
    expect(assembler.take()).toHaveLength(20_000_000)
    expect(Math.max(most, copiedBytes())).toBeLessThanOrEqual(1_100_000 + chunkBytes)
    copy.mockRestore()
  })
})

it.each([0, -1, 41, 0x7fffffff, 0x48545450])('refuses a size of %d', (size) => {
  const assembler = new FrameAssembler(40)
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(size)
  assembler.push(bytes.subarray(0, 3))
  expect(assembler.isComplete).toBe(false)
  assembler.push(bytes.subarray(3))
  expect(() => assembler.isComplete).toThrow(InvalidFrameSizeError)
})

it('a chunk that waits behind another keeps no memory beside its own', () => {
  const assembler = new FrameAssembler(100)
  for (const byte of [1, 2]) assembler.push(Buffer.from([0, 0, 0, 1, byte]))
  expect(assembler.take()).toEqual(Buffer.of(1))
  expect(Buffer.from(assembler.take().buffer)).toEqual(Buffer.of(0, 0, 0, 1, 2))
})
