import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { dumpFile, topicOfFile } from '../../src/operations/dump/file.ts'
import { withDecoder } from '../../src/read/print/decoder-choice.ts'
import { kafkaFormat } from '../../src/render/dump/kafka.ts'
import { dumpTarget } from '../../src/sources/locate/files/dump-target.ts'
import { diskFileSystem } from '../../src/storage/files/disk.ts'
import { expectedDump } from '../support/expected.ts'
import { PARTITIONS } from '../support/fixtures.ts'

/** The stray brace of 4.1. */
const BRACE = /( isValid: (?:true|false) crc: \d+)\}/

function dump(path: string): { text: string; problems: string[] } {
  const target = dumpTarget(path)
  if (target === undefined) throw new Error(`not to be dumped: ${path}`)
  let text = ''
  const problems: string[] = []
  // Kafka's tool was run inside the directory.
  const output = dumpFile(diskFileSystem, target, kafkaFormat, {
    deep: true,
    printData: true,
    encodings: withDecoder({ key: 'utf8', value: 'utf8' }, 'auto', topicOfFile(target)),
    asKafka: true,
    skipDamaged: false,
    isBeingWritten: false,
    checkIndexes: true,
  })
  for (const piece of output) {
    if (piece.kind === 'text') text += piece.text
    else problems.push(piece.error.message)
  }
  return { text: text.replaceAll(target.path, target.name), problems }
}

describe.each(PARTITIONS)('$path', ({ path, folder: dir }) => {
  it('is dumped as kafka-dump-log.sh does', () => {
    let files = 0
    for (const [name, text] of expectedDump(path)) {
      const { text: ours, problems } = dump(join(dir, name))
      const expected = text.split('\n').map((line) => line.replace(BRACE, '$1'))
      expect(ours.split('\n'), name).toEqual(expected)
      expect(problems, name).toEqual([])
      files++
    }
    expect(files).toBe(
      readdirSync(dir).filter((name) => /\.(log|(time|txn)?index|snapshot)$/.test(name)).length,
    )
  })
})
