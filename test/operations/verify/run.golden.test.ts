import { cpSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import type { Finding } from '../../../src/sources/finding.ts'
import { DAMAGES, FIXTURES, PARTITIONS } from '../../support/fixtures.ts'
import { expectedBatches } from '../../support/expected.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { verified } from '../../support/verified.ts'

const grave = (findings: readonly Finding[]): Finding[] =>
  findings.filter(({ severity }) => severity !== 'info')

const names = (findings: readonly Finding[]): string[] =>
  findings.map(({ severity, code, file }) => `${severity} ${code} ${file.split('/').at(-1) ?? ''}`)

describe.each(PARTITIONS)('$path', ({ path, folder: dir }) => {
  it.each([false, true])('is intact (deep: %s), and all of it was read', (deep) => {
    const { findings, totals } = verified([dir], { deep })
    expect(grave(findings)).toEqual([])
    const batches = expectedBatches(path)
    const ofData = batches.filter(({ v2 }) => v2?.isControl !== true)
    expect(totals).toMatchObject({
      partitions: 1,
      batches: batches.length,
      records: ofData.reduce((sum, { records }) => sum + records.length, 0),
    })
  })
})

it('finds the log directory of a broker intact, and reads every file of it', () => {
  const { findings, totals } = verified([join(FIXTURES, 'broker-4.1.0')], { deep: true })
  expect(grave(findings)).toEqual([])
  expect(totals.partitions).toBe(17)
  expect(new Set(names(findings).map((name) => name.split(' ')[1]))).toEqual(
    new Set(['S2-stray-snapshot', 'E2-start-at-end', 'N2-offset-gap', 'K28-expired']),
  )
})

it('records that a broker soon deletes are no news while they are young', () => {
  vi.useFakeTimers({ now: new Date('2020-01-01'), toFake: ['Date'] })
  try {
    const { findings } = verified([join(FIXTURES, 'broker-4.1.0')])
    expect(names(findings).join()).not.toContain('K28-expired')
  } finally {
    vi.useRealTimers()
  }
})

it('finds the directory of a killed writer to be no more than not closed', () => {
  expect(names(verified([join(FIXTURES, 'crash/ledger-0')]).findings)).toEqual([
    'info I3-preallocated 00000000000000000318.index',
    'info I3-preallocated 00000000000000000318.timeindex',
  ])
})

describe.each(DAMAGES)('$name', ({ name, before, after }) => {
  it('is found, in the file that has it', () => {
    const { findings } = verified([before])
    const own = names(findings).filter((found) => !found.includes('I3-preallocated'))
    expect(own).toEqual(EXPECTED[name])
  })

  it('is gone after recovery by Kafka', () => {
    expect(grave(verified([after], { deep: true }).findings)).toEqual([])
  })
})

const TXNINDEX = (base: string): string => `warning X5-missing-entry ${base}.txnindex`
const [FIRST, MIDDLE, LAST] = ['0', '160', '318'].map((base) => base.padStart(20, '0'))

const EXPECTED: Readonly<Record<string, readonly string[]>> = {
  'as-is': [],
  'bad-snapshot': [
    `warning S1-snapshot-crc ${MIDDLE}.snapshot`,
    `warning S1-snapshot-crc ${LAST}.snapshot`,
  ],
  'flip-last-batch': [`error L4-crc-mismatch ${LAST}.log`],
  'flip-mid-active': [`error L4-crc-mismatch ${LAST}.log`],
  'flip-mid-segment': [`error L4-crc-mismatch ${MIDDLE}.log`, 'error P2-recovery-removes ledger-0'],
  'index-not-multiple': [`warning I2-partial-entry ${MIDDLE}.index`],
  'leftover-cleaned': [`info N4-leftover ${MIDDLE}.log.cleaned`],
  'leftover-deleted': [`info N4-leftover ${FIRST}.log.deleted`],
  'leftover-swap': ['index', 'log', 'timeindex', 'txnindex'].map(
    (kind) => `warning N4-unfinished-swap ${MIDDLE}.${kind}.swap`,
  ),
  'missing-middle-log': [
    `error I1-log-missing ${MIDDLE}.index`,
    `warning I1-orphan-index ${MIDDLE}.timeindex`,
    `warning I1-orphan-index ${MIDDLE}.txnindex`,
    `info N2-offset-gap ${LAST}.log`,
    `info S2-stray-snapshot ${MIDDLE}.snapshot`,
    'error N8-segment-missing ledger-0',
  ],
  'no-epochs': ['warning E3-checkpoint-missing leader-epoch-checkpoint'],
  'no-indexes': [FIRST, MIDDLE, LAST].flatMap((base = '') => [
    `warning I1-index-missing ${base}.index`,
    `warning I1-index-missing ${base}.timeindex`,
    ...(base === LAST ? [] : [TXNINDEX(base), TXNINDEX(base)]),
  ]),
  'no-snapshots': [
    `info S5-older-snapshot-missing ${MIDDLE}.snapshot`,
    `warning S5-snapshot-missing ${LAST}.snapshot`,
  ],
  'torn-header': [`warning L1-torn-tail ${LAST}.log`],
  'torn-tail': [`warning L1-torn-tail ${LAST}.log`],
  'txnindex-garbage': [`warning I2-partial-entry ${MIDDLE}.txnindex`],
  'zero-tail': [`warning L1-zero-tail ${LAST}.log`],
}

it('needs no log directory around a partition', () => {
  const copy = join(temporaryDir(), 'payments-0')
  cpSync(join(FIXTURES, 'broker-4.1.0/payments-0'), copy, { recursive: true })
  expect(readdirSync(copy).length).toBeGreaterThan(100)
  expect(names(verified([copy], { deep: true }).findings)).toEqual([
    'info S2-stray-snapshot 00000000000000001762.snapshot',
  ])
})

it('does not advise removing the indexes of a lost segment', () => {
  const copy = join(temporaryDir(), 'payments-0')
  cpSync(join(FIXTURES, 'broker-4.1.0/payments-0'), copy, { recursive: true })
  const [, second = ''] = readdirSync(copy)
    .filter((name) => name.endsWith('.log'))
    .sort()
  rmSync(join(copy, second))
  const orphans = verified([copy]).findings.filter(({ code }) => code === 'I1-orphan-index')
  expect(new Set(orphans.map(({ hint }) => hint))).toEqual(
    new Set(['keep it until the log of its segment is restored']),
  )
})
