import * as fc from 'fast-check'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { FlippedDir, unknowable } from '../../support/dirs/bit-flips.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { verified } from '../../support/verified.ts'
import { runs } from '../../support/part.ts'

const u32 = fc.nat(0xffffffff)

it('finds any bit that is turned over', async () => {
  const dir = new FlippedDir(join(FIXTURES, 'broker-4.1.0/payments-0'))
  await fc.assert(
    fc.property(fc.tuple(u32, u32, u32, u32), (numbers) => {
      const flip = dir.pick(numbers)
      const found = dir.findings(flip)
      expect(found.length > 0 || unknowable(flip) !== undefined, JSON.stringify(flip)).toBe(true)
    }),
    { numRuns: runs(50) },
  )
})

it('finds a last stable offset that is the start of a transaction, but not of the next one', () => {
  const dir = new FlippedDir(join(FIXTURES, 'broker-4.1.0/payments-0'))
  const flip = { name: '00000000000000000946.txnindex', position: 101, bit: 4 }
  expect(dir.findings(flip).map(({ code }) => code)).toEqual(['X6-last-stable-offset'])
})

it('finds a last stable offset whose sign was turned over', () => {
  const dir = new FlippedDir(join(FIXTURES, 'broker-4.1.0/payments-0'))
  const flip = { name: '00000000000000000328.txnindex', position: 128, bit: 7 }
  expect(dir.findings(flip).map(({ code }) => code)).toEqual(['X6-last-stable-offset'])
})

const NAMES = ['0', '160', '318'].flatMap((base) =>
  ['log', 'index', 'timeindex', 'txnindex', 'snapshot', 'log.swap'].map(
    (suffix) => `${base.padStart(20, '0')}.${suffix}`,
  ),
)
const TEXTS = ['leader-epoch-checkpoint', 'partition.metadata']
const ROOT_TEXTS = ['recovery-point-offset-checkpoint', 'meta.properties']

/** Bytes that are a little like batches, so that more than the first check sees them. */
const batchLike = fc
  .tuple(
    fc.uint8Array({ minLength: 61, maxLength: 300 }),
    fc.integer({ min: -5, max: 300 }),
    fc.nat(3),
  )
  .map(([bytes, size, magic]) => {
    const batch = Buffer.from(bytes)
    batch.writeInt32BE(size, 8)
    batch.writeInt8(magic, 16)
    batch.fill(0, 0, 6)
    return batch
  })

const content = fc.oneof(
  fc.uint8Array({ maxLength: 600 }).map((bytes) => Buffer.from(bytes)),
  fc.array(batchLike, { maxLength: 6 }).map((batches) => Buffer.concat(batches)),
  fc
    .array(fc.integer(), { maxLength: 9 })
    .map((lines) => Buffer.from(`0\n2\n${lines.join(' ')}\n`)),
)

it('finds each log of random bytes, whatever the other files hold', async () => {
  const good = join(FIXTURES, 'crash/ledger-0')
  const originals = new Map(
    readdirSync(good).map((name) => [name, readFileSync(join(good, name))] as const),
  )
  await fc.assert(
    fc.property(
      fc.dictionary(fc.constantFrom(...NAMES, ...TEXTS), content, { minKeys: 1, maxKeys: 6 }),
      fc.dictionary(fc.constantFrom(...ROOT_TEXTS), content),
      fc.boolean(),
      (files, logDirFiles, keepOthers) => {
        const logDir = temporaryDir()
        const dir = join(logDir, 'ledger-0')
        mkdirSync(dir)
        if (keepOthers) for (const [name, bytes] of originals) writeFileSync(join(dir, name), bytes)
        for (const [name, bytes] of Object.entries(files)) writeFileSync(join(dir, name), bytes)
        for (const [name, bytes] of Object.entries(logDirFiles))
          writeFileSync(join(logDir, name), bytes)
        // A .swap file may replace the segments from its base offset on.
        const swaps = Object.keys(files).filter((name) => name.endsWith('.swap'))
        const logs = Object.entries(files)
          .filter(([name, bytes]) => name.endsWith('.log') && bytes.length > 0)
          .filter(([name]) => swaps.every((swap) => parseInt(name) < parseInt(swap)))
          .map(([name]) => join(dir, name))
        for (const paths of [[logDir], [dir], Object.keys(files).map((name) => join(dir, name))]) {
          const { findings } = verified(paths, { deep: true })
          expect(findings.map(({ file }) => file)).toEqual(expect.arrayContaining(logs))
        }
      },
    ),
    { numRuns: runs(50) },
  )
})

it('continues after damage of any length at any place', async () => {
  const log = readFileSync(join(FIXTURES, 'crash/ledger-0/00000000000000000000.log'))
  const copy = join(temporaryDir(), '00000000000000000000.log')
  await fc.assert(
    fc.property(u32, u32, fc.nat(255), (at, length, byte) => {
      const start = at % log.length
      const end = Math.min(log.length, start + 1 + (length % 900))
      const changed = Buffer.from(log).fill(byte, start, end)
      writeFileSync(copy, changed)
      const { findings, totals } = verified([copy])
      if (changed.equals(log)) return
      expect(findings.length).toBeGreaterThan(0)
      // At most the batches that were touched, and those are of 78 bytes or more.
      expect(totals.batches).toBeGreaterThanOrEqual(39 - 2 - Math.ceil((end - start) / 78))
    }),
    { numRuns: runs(60) },
  )
})
