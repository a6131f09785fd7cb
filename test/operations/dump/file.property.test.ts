import * as fc from 'fast-check'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { KafkatsError } from '../../../src/base/errors.ts'
import { dumpFile } from '../../../src/operations/dump/file.ts'
import { indexDumpOf } from '../../../src/operations/dump-index/run.ts'
import { INDEX_TYPES } from '../../../src/sources/locate/files/segment-index.ts'
import { kafkaFormat } from '../../../src/render/dump/kafka.ts'
import { ndjsonFormat } from '../../../src/render/dump/ndjson.ts'
import { textDumpFormat } from '../../../src/render/dump/text.ts'
import { type Finding, MAX_FINDINGS_OF_A_KIND } from '../../../src/sources/finding.ts'
import { checkIndexes } from '../../../src/operations/verify/indexes.ts'
import { segmentIndexes } from '../../../src/operations/dump/index-entries.ts'
import { indexText } from '../../../src/render/dump/index-text.ts'
import { segmentPaths } from '../../../src/sources/locate/files/segment-paths.ts'
import { dumpTarget } from '../../../src/sources/locate/files/dump-target.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { verified } from '../../support/verified.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runs } from '../../support/part.ts'

const FORMATS = { kafka: kafkaFormat, ndjson: ndjsonFormat, text: textDumpFormat } as const
const SOURCES = [
  'broker-4.1.0/__cluster_metadata-0/00000000000000000000.log',
  'broker-4.1.0/payments-0/00000000000000000000.log',
  'broker-4.1.0/payments-0/00000000000000000020.index',
  'broker-4.1.0/payments-0/00000000000000000020.timeindex',
  'broker-4.1.0/payments-0/00000000000000000020.txnindex',
  'broker-4.1.0/payments-0/00000000000000000020.snapshot',
  'crash/ledger-0/leader-epoch-checkpoint',
  'broker-4.1.0/keyed-0/partition.metadata',
  'legacy/v0-snappy-0/00000000000000000000.log',
  'legacy/v1-gzip-0/00000000000000000000.log',
]

/** Some bytes replaced, perhaps the end cut off. */
const damage = fc.record({
  writes: fc.array(fc.tuple(fc.nat(4000), fc.uint8Array({ minLength: 1, maxLength: 8 })), {
    maxLength: 4,
  }),
  cut: fc.option(fc.nat(4000)),
})

type Damage = typeof damage extends fc.Arbitrary<infer T> ? T : never

function damaged(bytes: Buffer, { writes, cut }: Damage): Buffer {
  const copy = Buffer.from(bytes)
  for (const [at, what] of writes)
    copy.set(what.subarray(0, copy.length - Math.min(at, copy.length)), Math.min(at, copy.length))
  return cut === null ? copy : copy.subarray(0, cut)
}

it.each(SOURCES)('ends with text and problems for any damage to %s', async (source) => {
  const bytes = readFileSync(join(FIXTURES, source))
  const path = join(temporaryDir(), source.slice(source.lastIndexOf('/') + 1))
  const target = dumpTarget(path)
  if (target === undefined) throw new Error(path)
  await fc.assert(
    fc.property(
      damage,
      fc.constantFrom('kafka', 'ndjson', 'text'),
      fc.boolean(),
      (how, format, skipDamaged) => {
        writeFileSync(path, damaged(bytes, how))
        const output = dumpFile(diskFileSystem, target, FORMATS[format], {
          deep: true,
          printData: true,
          encodings: { key: 'utf8', value: 'utf8' },
          asKafka: format === 'kafka',
          skipDamaged,
          isBeingWritten: false,
          checkIndexes: true,
        })
        for (const piece of output) {
          if (piece.kind === 'problem') expect(piece.error).toBeInstanceOf(KafkatsError)
          else if (format === 'ndjson' && piece.text !== '') JSON.parse(piece.text)
        }
      },
    ),
    { numRuns: runs(20) },
  )
})

it('checks any index with the findings of verify, and draws it', async () => {
  const dir = copyFixture('broker-4.1.0/payments-0')
  const segment = segmentPaths(dir, 20n)
  const files = ['log', 'offsetIndex', 'timeIndex', 'txnIndex'] as const
  const sound = new Map(files.map((name) => [name, readFileSync(segment[name])]))
  await fc.assert(
    fc.property(damage, fc.constantFrom(...files), (how, name) => {
      for (const [each, bytes] of sound) {
        writeFileSync(segment[each], each === name ? damaged(bytes, how) : bytes)
      }
      const indexes = segmentIndexes(diskFileSystem, segment)
      const check = checkIndexes(diskFileSystem, segment, indexes)
      const isSame = how.writes.length === 0 && how.cut === null
      if (isSame) expect(check.problemCount).toBe(0)
      const indexFiles = indexes.map(({ target }) => target.path)
      const ofIndexes = ({ file }: { readonly file: string }): boolean => indexFiles.includes(file)
      const named = ({ code, file, message }: Omit<Finding, 'severity'>): string =>
        `${file} ${code} ${message}`
      // Whether a broker loads the partition is no finding of an index, though the reason may be one.
      const findings = verified([dir]).findings.filter(
        ({ severity, code }) => severity !== 'info' && code !== 'P1-not-loaded',
      )
      if (findings.length < MAX_FINDINGS_OF_A_KIND) {
        expect(check.problems.filter(ofIndexes).map(named).sort()).toEqual(
          findings.filter(ofIndexes).map(named).sort(),
        )
      }
      try {
        const dump = indexDumpOf(diskFileSystem, segment, { types: INDEX_TYPES, check: true })
        for (const piece of indexText(dump, { width: 80 })) {
          expect(piece.endsWith('\n')).toBe(true)
        }
      } catch (error) {
        expect(error).toBeInstanceOf(KafkatsError)
      }
    }),
    {
      examples: [
        [{ writes: [], cut: null }, 'log'],
        [{ writes: [[0, Uint8Array.of(1)]], cut: null }, 'txnIndex'],
        [{ writes: [[8, Uint8Array.of(0, 0, 128, 0)]], cut: null }, 'txnIndex'],
      ],
      numRuns: runs(20),
    },
  )
})
