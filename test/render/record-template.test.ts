import { describe, expect, test } from 'vitest'
import { InvalidArgumentError } from '../../src/base/errors.ts'
import { compileTemplate } from '../../src/render/record-template.ts'
import type { LogRecord } from '../../src/records/record.ts'
import { RecordView, type RecordContext } from '../../src/read/selection/record-view.ts'
import { TextBuffer } from '../../src/base/text/text-buffer.ts'

const place = { topic: 'orders', partition: 3 }

const record: LogRecord = {
  offset: 9007199254740993n,
  timestamp: 1767225600000n,
  key: Buffer.from('k1'),
  value: Buffer.from([0x00, 0xff, 0x0a]),
  headers: [
    { key: Buffer.from('a'), value: Buffer.from('1') },
    { key: Buffer.from('a'), value: null },
    { key: Buffer.from('b'), value: Buffer.alloc(0) },
  ],
  sequence: -1,
}

const empty: LogRecord = { ...record, key: null, value: null, headers: [] }

const UTF8 = { key: 'utf8', value: 'utf8' } as const

function print(template: string, of: LogRecord = record): Buffer {
  const out = new TextBuffer()
  compileTemplate(template, UTF8)(out, RecordView.of(of, {} as RecordContext), place)
  return out.view()
}

describe('compileTemplate', () => {
  test('knows every token of kcat', () => {
    expect(print('%t [%p] %o %T %k %K %S %h 100%%\\n').toString()).toBe(
      'orders [3] 9007199254740993 1767225600000 k1 2 3 a=1,a=NULL,b= 100%\n',
    )
  })

  test.each([
    [1767225600007n, '2026-01-01T00:00:00.007Z'],
    [-2n, '1969-12-31T23:59:59.998Z'],
    [-1n, '-'],
    [2n ** 63n - 1n, '9223372036854775807'],
  ])('prints the time %s as the default text does', (timestamp, text) => {
    expect(print('<%I>', { ...record, timestamp }).toString()).toBe(`<${text}>`)
  })

  test('prints the last header of a name, and nothing for a missing one', () => {
    expect(print('[%h{a}] [%h{b}] [%h{ab}] [%h{}] %h\\{a}').toString()).toBe(
      '[NULL] [] [] [] a=1,a=NULL,b={a}',
    )
    const headers = [{ key: Buffer.from('é%s}'), value: Buffer.from('x') }, ...record.headers]
    expect(print('%h{é%s\\x7d}}', { ...record, headers }).toString()).toBe('x}')
    expect(() => print('%h{a')).toThrow(InvalidArgumentError)
  })

  test('keeps bytes as they are', () => {
    expect(print('<%s>')).toEqual(Buffer.from([0x3c, 0x00, 0xff, 0x0a, 0x3e]))
    expect(print('%R')).toEqual(Buffer.from([0, 0, 0, 3]))
  })

  test('prints null as kcat does', () => {
    expect(print('[%k] %K [%s] %S [%h]', empty).toString()).toBe('[] -1 [] -1 []')
    expect(print('%R', empty)).toEqual(Buffer.from([0xff, 0xff, 0xff, 0xff]))
  })

  test.each([
    ['a\\tb\\r\\n', 'a\tb\r\n'],
    ['\\\\n', '\\n'],
    ['\\x41\\x7c1', 'A|1'],
    ['\\0', '\0'],
    ['\\65\\0101', 'A\u00081'],
    ['\\q', 'q'],
    ['end\\', 'end\\'],
    ['\\%o', '\\9007199254740993'],
    ['é', 'é'],
  ])('escapes %j', (template, text) => {
    expect(print(template).toString()).toBe(text)
  })

  test('a byte that is not text', () => {
    expect(print('\\xff\\x00')).toEqual(Buffer.from([0xff, 0x00]))
  })

  test.each(['%', '%q', 'a%', '%toString', '% '])('refuses %j', (template) => {
    if (template === '%toString') return expect(print(template).toString()).toBe('ordersoString')
    expect(() => compileTemplate(template, UTF8)).toThrow(InvalidArgumentError)
  })
})
