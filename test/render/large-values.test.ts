import * as fc from 'fast-check'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { LARGE_BYTES, textPieces } from '../../src/base/text/text-pieces.ts'
import { dumpPieces } from '../../src/operations/dump/file.ts'
import { javaUtf8 } from '../../src/operations/dump/java-utf8.ts'
import { dumpTarget } from '../../src/sources/locate/files/dump-target.ts'
import type { Encoding } from '../../src/read/print/record-json.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { RecordBatch } from '../../src/records/record-batch.ts'
import { kafkaFormat } from '../../src/render/dump/kafka.ts'
import { ndjsonFormat } from '../../src/render/dump/ndjson.ts'
import { textDumpFormat } from '../../src/render/dump/text.ts'
import { TextBuffer } from '../../src/base/text/text-buffer.ts'
import { recordFormat } from '../../src/render/record-format.ts'
import { bytesToText } from '../../src/render/record-text.ts'
import { diskFileSystem } from '../../src/storage/files/disk.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { runs } from '../support/part.ts'

/** More than half of a character, an escape or a malformed sequence on either side of where a piece ends. */
const UNITS: readonly Buffer[] = [
  Buffer.from('\n'),
  Buffer.from('plain text, "quoted" \\ '),
  Buffer.from('é€𐍈\u200b'),
  Buffer.of(0xff),
  Buffer.of(0x80),
  Buffer.of(0xe2, 0x82),
  Buffer.of(0xed, 0xa0, 0x80),
  Buffer.of(0xf0, 0x9f, 0x98),
]

const values = fc
  .tuple(fc.array(fc.constantFrom(...UNITS), { minLength: 1, maxLength: 5 }), fc.nat(7))
  .map(([units, shift]) => {
    const unit = Buffer.concat(units)
    return Buffer.concat([
      Buffer.from('x'.repeat(shift)),
      ...Array.from({ length: Math.ceil((3 * LARGE_BYTES) / unit.length) }, () => unit),
    ])
  })

const joined = (pieces: Iterable<string | Uint8Array>): string =>
  Buffer.concat(Array.from(pieces, (piece) => Buffer.from(piece as string))).toString('utf8')

function batchOf(value: Buffer): RecordBatch {
  const builder = new BatchBuilder()
  builder.append(1n, { key: value, value, headers: [{ key: Buffer.from('h'), value }] })
  builder.append(2n, { key: null, value: Buffer.from('small') })
  return new RecordBatch(builder.build() ?? Buffer.alloc(0))
}

const PLACE = { topic: 't', partition: 0 }

function read(
  format: 'text' | 'ndjson' | 'template',
  batch: RecordBatch,
  encoding: Encoding,
): { readonly text: string; readonly largest: number; readonly count: number } {
  const encodings = { key: encoding, value: encoding }
  const template = format === 'template' ? '%k %s %h\\n' : undefined
  const lines = recordFormat(format, template, { place: PLACE, encodings })
  const selected = {
    kind: 'batch',
    batch,
    segment: 's',
    position: 0,
    records: () => batch.records(),
  } as const
  let largest = 0
  let count = 0
  const pieces: Buffer[] = []
  const out = new TextBuffer()
  const writeSome = lines.ofBatch(selected)
  for (; writeSome(out, 1) > 0; count++) {
    for (const piece of out.parts()) {
      largest = Math.max(largest, piece.length)
      pieces.push(Buffer.from(piece as string))
    }
    out.clear()
  }
  return { text: Buffer.concat(pieces).toString('latin1'), largest, count }
}

describe('a large value', () => {
  it('is decoded in pieces as it is as a whole', async () => {
    await fc.assert(
      fc.property(values, (value) => {
        expect(joined(textPieces(value, javaUtf8))).toBe(javaUtf8(value))
        expect(joined(textPieces(value, (piece) => piece.toString('utf8')))).toBe(
          value.toString('utf8'),
        )
      }),
      { numRuns: runs(15) },
    )
  })

  it.each(['utf8', 'base64', 'hex'] as const)(
    'is printed by read in %s, piece by piece',
    async (encoding) => {
      await fc.assert(
        fc.property(values, (value) => {
          const batch = batchOf(value)
          const text = read('text', batch, encoding)
          const valueText = bytesToText(value, encoding)
          const time = '1970-01-01T00:00:00.00'
          const small = bytesToText(Buffer.from('small'), encoding)
          expect(text.text).toBe(
            Buffer.from(
              `0  ${time}1Z  ${valueText}  ${valueText}  [h=${valueText}]\n1  ${time}2Z  ∅  ${small}\n`,
            ).toString('latin1'),
          )
          const json = read('ndjson', batch, encoding)
          const [line = ''] = Buffer.from(json.text, 'latin1').toString('utf8').split('\n')
          const record = JSON.parse(line) as { key: unknown; value: unknown }
          const isText = encoding === 'utf8' && Buffer.from(value.toString('utf8')).equals(value)
          const expected =
            encoding !== 'utf8'
              ? value.toString(encoding)
              : isText
                ? value.toString('utf8')
                : { base64: value.toString('base64') }
          expect(record.value).toEqual(expected)
          expect(record.key).toEqual(expected)
          for (const { largest, count } of [text, json]) {
            expect(largest).toBeLessThan(LARGE_BYTES * 10)
            expect(count).toBe(2)
          }
          const raw = read('template', batch, encoding).text
          const bytes = value.toString(encoding === 'utf8' ? 'latin1' : encoding)
          expect(raw).toBe(`${bytes} ${bytes} h=${bytes}\n ${small} \n`)
        }),
        { numRuns: runs(5) },
      )
    },
  )

  it('is printed by dump piece by piece', async () => {
    const path = join(temporaryDir(), '00000000000000000000.log')
    await fc.assert(
      fc.property(values, (value) => {
        writeFileSync(path, batchOf(value).buffer)
        const target = dumpTarget(path)
        if (target === undefined) expect.fail('not a log')
        for (const format of [textDumpFormat, kafkaFormat, ndjsonFormat]) {
          const pieces = dumpPieces(diskFileSystem, target, format, {
            deep: true,
            printData: true,
            encodings: { key: 'utf8', value: 'utf8' },
            asKafka: format === kafkaFormat,
            skipDamaged: false,
            isBeingWritten: false,
            checkIndexes: false,
          })
          let text = ''
          for (const piece of pieces) {
            if (piece.kind === 'problem') throw piece.error
            if (piece.kind !== 'text') continue
            const isRaw = format === kafkaFormat && piece.text.length === value.length
            if (!isRaw) expect(piece.text.length).toBeLessThan(LARGE_BYTES * 10)
            text += piece.text.toString()
          }
          if (format === kafkaFormat) expect(text).toContain(` payload: ${javaUtf8(value)}\n`)
          if (format === ndjsonFormat) expect(() => JSON.parse(text) as unknown).not.toThrow()
        }
      }),
      { numRuns: runs(4) },
    )
  })
})
