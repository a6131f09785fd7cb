import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { ListingReader } from '../../../src/read/partition/listing-reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { verified } from '../../support/verified.ts'
import { logPlace } from '../../../src/sources/locate/log-place.ts'

const CASES = join(FIXTURES, 'cases')

/** The offsets that are read, and how many times damage is reported. */
function read(dir: string): { readonly offsets: readonly bigint[]; readonly damage: number } {
  const pass = new ListingReader(logPlace({ fs: diskFileSystem, dir })).read()
  const offsets: bigint[] = []
  let damage = 0
  try {
    for (let event = pass.next(); event !== undefined; event = pass.next()) {
      if (event.kind === 'damage') damage++
      if (event.kind === 'batch') offsets.push(...Array.from(event.records(), (r) => r.offset))
    }
  } finally {
    pass.close()
  }
  return { offsets, damage }
}

function partition(...offsets: readonly bigint[]): string {
  const dir = join(temporaryDir(), 'orders-0')
  mkdirSync(dir)
  const batches = offsets.map((baseOffset) => {
    const builder = new BatchBuilder({ baseOffset })
    builder.append(1n, { key: null, value: Buffer.from('v') })
    return builder.build() ?? Buffer.alloc(0)
  })
  writeFileSync(join(dir, '00000000000000000000.log'), Buffer.concat(batches))
  return dir
}

describe('a segment whose offsets lie beyond what its indexes can hold', () => {
  it('is read whole', () => {
    expect(read(join(CASES, 'read-overflowed-segment/t-0'))).toEqual({
      offsets: [2147483648n, 2147483649n],
      damage: 0,
    })
    const cleaner = read(join(CASES, 'read-overflowed-segment/cleaner-0'))
    expect(cleaner.damage).toBe(0)
    expect(cleaner.offsets).toHaveLength(16)
    expect(cleaner.offsets.at(-1)).toBe(8589934587n)
  })

  it('is what recovery repairs', () => {
    const { findings } = verified([join(CASES, 'read-overflowed-segment/t-0')])
    const found = findings.filter(({ code }) => code === 'L6-offset-too-far')
    expect(found.map(({ severity }) => severity)).toEqual(['warning', 'warning'])
  })

  it('loses nothing where an index stands without a log, among its offsets', () => {
    const { findings } = verified([join(CASES, 'read-overflowed-segment/cleaner-0')])
    expect(findings.map(({ code }) => code)).toContain('I1-orphan-index')
    expect(findings.filter(({ severity }) => severity === 'error')).toEqual([])
  })

  it('is distinguished from one wrong offset, which the next batch does not follow', () => {
    const far = 2n ** 33n
    expect(read(partition(0n, 1n, far, far + 1n, far + 2n))).toEqual({
      offsets: [0n, 1n, far, far + 1n, far + 2n],
      damage: 0,
    })
    expect(read(partition(0n, 1n, far, 3n, 4n))).toEqual({ offsets: [0n, 1n, 3n, 4n], damage: 1 })
  })
})

describe('what a broker loads on purpose', () => {
  it.each(['verify-empty-control-batch', 'verify-coordinator-epoch-not-monotonic'])(
    'is at most a note: %s',
    (name) => {
      const { findings } = verified([join(CASES, name, 't-0')], { deep: true })
      expect(findings.filter(({ severity }) => severity !== 'info')).toEqual([])
    },
  )
})
