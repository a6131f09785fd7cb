import { expect, onTestFinished, test, vi } from 'vitest'
import { wasmZstd, zstdForSmall, type ZstdLibrary } from '../../src/records/zstd-library.ts'

const NODES_OWN: ZstdLibrary = {
  compress: () => expect.unreachable(),
  decompress: () => expect.unreachable(),
}

test("a small frame is read without Node's own zstd", () => {
  const content = Buffer.from('an order, '.repeat(100))
  const frame = wasmZstd().compress(content, 3)
  expect(zstdForSmall(NODES_OWN).decompressSmall?.(frame)).toEqual(new Uint8Array(content))
})

test("it is left to Node's own zstd if WebAssembly does not start", () => {
  onTestFinished(() => void vi.unstubAllGlobals())
  vi.stubGlobal('WebAssembly', {})
  expect(zstdForSmall(NODES_OWN)).toBe(NODES_OWN)
})
