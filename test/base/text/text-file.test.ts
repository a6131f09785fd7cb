import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { readServerProperties } from '../../../src/server/config/server-properties.ts'
import { parseProperties } from '../../../src/storage/index.ts'
import { parseCharset, Utf8Converter } from '../../../src/base/text/charset.ts'
import { MAX_SMALL_FILE_BYTES, readTextFile } from '../../../src/base/text/text-file.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const TEXT = 'alice:Müller 12 €\nbob:x\n'
const WINDOWS_1252 = Buffer.from(TEXT.replace('€', '\x80'), 'latin1')
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')
const SAVED = [
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-8 with a mark', Buffer.from(`\ufeff${TEXT}`)],
  ['UTF-16LE', utf16(`\ufeff${TEXT}`)],
  ['UTF-16BE', utf16(`\ufeff${TEXT}`).swap16()],
] as const

const path = join(temporaryDir(), 'users')
function read(bytes: Buffer | string): string {
  writeFileSync(path, bytes)
  return readTextFile(path)
}

describe('readTextFile', () => {
  test.each(SAVED)('reads %s', (_, bytes) => {
    expect(read(bytes)).toBe(TEXT)
  })

  test.each(['\r\n', '\r'])('ends lines with a line feed that ended with %j', (end) => {
    expect(read(TEXT.replaceAll('\n', end))).toBe(TEXT)
  })

  test.each([
    ['Windows-1252', Buffer.concat([Buffer.from(TEXT), WINDOWS_1252]), 'line 3: it is not UTF-8'],
    ['UTF-16 without a mark', utf16('alice:x\n'), 'line 1: it has a NUL'],
    ['UTF-32', Buffer.from('fffe000061000000', 'hex'), 'line 1: it has a NUL'],
    ['half a character', Buffer.from('a\n€').subarray(0, -1), 'line 2: it is not UTF-8'],
    ['gzip', gzipSync(TEXT), 'line 1'],
  ])('refuses %s', (_, bytes, message) => {
    expect(() => read(bytes)).toThrow(message)
    expect(() => read(bytes)).toThrow(expect.objectContaining({ hint: 'save the file as UTF-8' }))
  })

  test('refuses a file above the limit', () => {
    expect(() => read(Buffer.alloc(MAX_SMALL_FILE_BYTES + 1))).toThrow('has more than 16 MiB')
  })
})

describe('Utf8Converter', () => {
  const converted = (bytes: Buffer, charset?: string): string => {
    const converter = new Utf8Converter(bytes, charset)
    const parts = [...bytes].flatMap((byte) => [...converter.push(Buffer.of(byte))])
    return Buffer.concat([...parts, ...converter.end()]).toString()
  }

  test.each(SAVED)('converts %s that comes byte by byte', (_, bytes) => {
    expect(converted(bytes)).toBe(TEXT)
  })

  test.each([
    ['CP1250', Buffer.from('a3f3649f', 'hex'), 'Łódź'],
    ['CP1250', utf16('\ufeffŁódź'), 'Łódź'],
    ['latin1', WINDOWS_1252, TEXT],
    ['UTF16BE', utf16(TEXT).swap16(), TEXT],
    ['Shift-JIS', Buffer.from('938c8b9e', 'hex'), '東京'],
  ])('takes the charset %s, unless a mark says another', async (name, bytes, text) => {
    expect(converted(bytes, await parseCharset(name))).toBe(text)
  })

  test.each(['klingon', 'iso-2022-kr'])('knows no charset %s', async (name) => {
    await expect(parseCharset(name)).rejects.toThrow(`"${name}" is not a known charset`)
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
