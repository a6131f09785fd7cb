import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { readServerProperties } from '../../../src/server/config/server-properties.ts'
import { parseProperties } from '../../../src/storage/index.ts'
import { parseCharset, Utf8Converter } from '../../../src/base/text/charset.ts'
import { MAX_SMALL_FILE_BYTES, readTextFile } from '../../../src/base/text/text-file.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'

const TEXT = 'alice:Müller 12 €\nbob:x\n'
const WINDOWS_1252 = Buffer.from(TEXT.replace('€', '\x80'), 'latin1')
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')
const SAVED = [
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-8 with a mark', Buffer.from(`\ufeff${TEXT}`)],
  ['UTF-16LE', utf16(`\ufeff${TEXT}`)],
  ['UTF-16BE', utf16(`\ufeff${TEXT}`).swap16()],
  ['UTF-16LE without a mark', utf16(TEXT)],
  ['UTF-16BE without a mark', utf16(TEXT).swap16()],
  ['Windows-1252', WINDOWS_1252],
] as const

const path = join(temporaryFolder(), 'users')
function read(bytes: Buffer | string): { text: string; notes: string[] } {
  writeFileSync(path, bytes)
  const notes: string[] = []
  return { text: readTextFile(path, (note) => notes.push(note)), notes }
}

describe('readTextFile', () => {
  test.each(SAVED)('reads %s, also in gzip, and notes only a guess', (name, bytes) => {
    const guess = `${path} is not UTF-8, so it is read as Windows-1252`
    const expected = { text: TEXT, notes: name === 'Windows-1252' ? [guess] : [] }
    expect(read(bytes)).toEqual(expected)
    expect(read(gzipSync(bytes))).toEqual(expected)
  })

  test.each(['\r\n', '\r'])('ends lines with a line feed that ended with %j', (end) => {
    expect(read(TEXT.replaceAll('\n', end)).text).toBe(TEXT)
  })

  test('refuses a file in two charsets with the line where they change', () => {
    expect(() => read(Buffer.concat([Buffer.from(TEXT), WINDOWS_1252]))).toThrow(
      'line 3: it is not UTF-8',
    )
    expect(() => read(Buffer.concat([WINDOWS_1252, Buffer.from(TEXT)]))).toThrow(
      'line 3: it is UTF-8, but an earlier line is not',
    )
  })

  test('refuses a file above the limit', () => {
    expect(() => read(Buffer.alloc(MAX_SMALL_FILE_BYTES + 1))).toThrow('has more than 16 MiB')
  })
})

describe('Utf8Converter', () => {
  const converted = (bytes: Buffer, charset?: string): string => {
    const converter = new Utf8Converter({ charset, onWindows1252: () => undefined })
    const parts = [...bytes].flatMap((byte) => [...converter.push(Buffer.of(byte))])
    return Buffer.concat([...parts, ...converter.end()]).toString()
  }

  test.each(SAVED)('converts %s that comes byte by byte', (_, bytes) => {
    expect(converted(bytes)).toBe(TEXT)
  })

  test('takes the charset that it is given, unless a mark says another', () => {
    expect(converted(Buffer.from([0xa3, 0xf3, 0x64, 0x9f]), parseCharset('CP1250'))).toBe('Łódź')
    expect(converted(utf16('\ufeffŁódź'), parseCharset('CP1250'))).toBe('Łódź')
    expect(() => parseCharset('klingon')).toThrow('"klingon" is not a known charset')
  })
})

describe('files that Kafka reads too', () => {
  const options = { file: 'server.properties', hasTls: false, hasUsers: false }
  const saved = (text: string): string => Buffer.from(`\ufeff${text}`).toString('latin1')

  test('may begin with a byte order mark', () => {
    const listeners = 'listeners=PLAINTEXT://:9092,C://:9093\ncontroller.listener.names=C\n'
    const text = `process.roles=broker,controller\nnode.id=1\n${listeners}`
    expect(readServerProperties(saved(text), options)).toEqual(readServerProperties(text, options))
  })

  test('may have a long line, and many continued ones', () => {
    const text = `x=\\\n${'ab,\\\n'.repeat(50_000)}z\n${'k'.repeat(4_000_000)}=v`
    const [continued, long] = parseProperties(text)
    expect(continued).toEqual(['x', `${'ab,'.repeat(50_000)}z`])
    expect(long?.[1]).toBe('v')
  })
})
