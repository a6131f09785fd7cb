import { expect, onTestFinished, test, vi } from 'vitest'
import { compress } from '../../src/records/compression.ts'
import { loadSmallZstd } from '../../src/records/small-zstd.ts'

const content = Buffer.from('an order, '.repeat(100))
const frame = compress('zstd', content)

test('a small frame is read, also beside another user of the same package', () => {
  for (const read of [loadSmallZstd(), loadSmallZstd()])
    expect(read(frame)).toEqual(new Uint8Array(content))
})

test.each([
  ['a stated size above the content', '28b52ffd 20 05 190000 616263'],
  ['a stated size below the content', '28b52ffd 20 02 190000 616263'],
  ['a wrong checksum', '28b52ffd 04 58 190000 616263 00000000'],
  ['more than 128 KiB', '28b52ffd 00 58 020010 41 020010 41 010000'],
])('a frame with %s is not taken, and the next one is', (_name, hex) => {
  const read = loadSmallZstd()
  expect(read(Buffer.from(hex.replaceAll(' ', ''), 'hex'))).toBeUndefined()
  expect(read(frame)).toEqual(new Uint8Array(content))
})

test('no frame is taken without WebAssembly', () => {
  onTestFinished(() => void vi.unstubAllGlobals())
  vi.stubGlobal('WebAssembly', undefined)
  expect(loadSmallZstd()(frame)).toBeUndefined()
})

test('no frame is taken without memory for the instance', () => {
  const wasm = Reflect.get(globalThis, 'WebAssembly') as { Instance(): never }
  const instance = vi.spyOn(wasm, 'Instance').mockImplementation(function () {
    throw new RangeError('WebAssembly.Instance(): Out of memory: Cannot allocate Wasm memory')
  })
  onTestFinished(() => instance.mockRestore())
  expect(loadSmallZstd()(frame)).toBeUndefined()
})
