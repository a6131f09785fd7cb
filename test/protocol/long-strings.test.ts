import { expect, it } from 'vitest'
import { ProtocolReader, readString } from '../../src/protocol/reader.ts'
import { ProtocolWriter, writeString } from '../../src/protocol/writer.ts'

it('a request has few strings that are too long to be hashed; other messages any number', () => {
  const read = (count: number, options = {}): string[] => {
    const names = Array<string>(count).fill('x'.repeat(8001))
    const bytes = new ProtocolWriter().array(names, writeString, 0).view()
    return new ProtocolReader(bytes, options).array(readString, 0)
  }
  expect(read(128, { maxElements: 1000 })).toHaveLength(128)
  expect(() => read(129, { maxElements: 1000 })).toThrow('more than 128 strings')
  expect(read(129)).toHaveLength(129)
})
