import { describe, expect, it } from 'vitest'
import { Writer } from '../../../src/base/bytes/writer.ts'

describe('texts', () => {
  it.each(['', 'orders', 'a'.repeat(32), 'a'.repeat(33), 'Größe', '日本語', '𝄞', '\ud834', '\0'])(
    'are written in UTF-8: %j',
    (text) => {
      const bytes = Buffer.from(text, 'utf8')
      const written = new Writer().int8(1).text(text, bytes.length).int8(2).view()
      expect(written).toEqual(Buffer.concat([Buffer.of(1), bytes, Buffer.of(2)]))
    },
  )
})
