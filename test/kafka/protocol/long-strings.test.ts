import { expect, it } from 'vitest'
import { ProtocolReader, readString } from '../../../src/kafka/protocol/reader.ts'
import { ProtocolWriter, writeString } from '../../../src/kafka/protocol/writer.ts'

it('a request has few strings that are too long to be hashed; other messages any number', () => {
  const read = (count: number, options = {}): string[] => {
    const names = Array<string>(count).fill('x'.repeat(8001))
    const bytes = new ProtocolWriter().array(names, writeString, 0).view()
    return new ProtocolReader(bytes, options).array(readString, 0)
  }
  expect(read(32, { maxElements: 1000 })).toHaveLength(32)
  expect(() => read(33, { maxElements: 1000 })).toThrow('more than 32 strings')
  expect(read(33)).toHaveLength(33)
})

it('a string that could not be written again is refused', () => {
  const read = (length: number): string =>
    new ProtocolReader(
      new ProtocolWriter().int16(length).bytes(Buffer.alloc(length, 0xff)).view(),
    ).string()
  expect(new ProtocolWriter().string(read(10_922)).length).toBe(2 + 32_766)
  expect(() => read(10_923)).toThrow('a string of 10923 bytes is not UTF-8')
})
