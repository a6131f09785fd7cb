import { expect, it } from 'vitest'
import {
  frameBuffer,
  freeKeptBuffers,
  MAX_REUSED_BYTES,
  recycle,
} from '../../../src/server/memory/frame-buffers.ts'

it('a frame takes at most an eighth more memory than it has bytes', () => {
  for (const bytes of [4096, 4097, 16_384, 16_385, 32_767, 524_289, MAX_REUSED_BYTES]) {
    const { length, buffer } = frameBuffer(bytes)
    expect([length, buffer.byteLength <= (bytes * 9) / 8]).toEqual([bytes, true])
  }
})

it('keeps 24 MiB at most, and frees the rest at once', () => {
  freeKeptBuffers()
  const frames = Array.from({ length: 40 }, () => frameBuffer(1024 * 1024))
  const memories = frames.map(({ buffer }) => buffer)
  for (const frame of frames) recycle(frame)
  const kept = (): number => memories.filter(({ byteLength }) => byteLength > 0).length
  expect(kept()).toBe(24)
  expect(frameBuffer(1024 * 1024).buffer === memories[23]).toBe(true)
  freeKeptBuffers()
  expect(kept()).toBe(1)
})
