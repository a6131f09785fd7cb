import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { batchesIn } from '../../../src/records/batches.ts'
import {
  bootstrapAt,
  readBootstrap,
} from '../../../src/kafka/internal-topics/metadata/bootstrap.ts'
import { planMetadata } from '../../../src/server/metadata/metadata-plan.ts'
import {
  featuresAt,
  levelOfRelease,
  NEWEST_LEVEL,
} from '../../../src/kafka/internal-topics/metadata/releases.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

describe('levelOfRelease', () => {
  it.each([
    ['3.3', 7],
    ['3.5', 11],
    ['3.7', 19],
    ['3.9', 21],
    ['4.0', 25],
    ['4.1', 27],
    ['4.2', 29],
    ['4.3', 30],
    ['4.4', 33],
    ['4.4-IV0', 31],
    ['3.6-IV1', 13],
  ])('%s is %d', (release, level) => {
    expect(levelOfRelease(release)).toBe(level)
  })

  it.each(['', '4', '3.2', '4.1-', '4.1-IV9', '4.10', 'latest'])('refuses "%s"', (release) => {
    expect(() => levelOfRelease(release)).toThrow(/not a known release/)
  })
})

describe('the features of a new cluster', () => {
  it.each([
    ['4.2.1', 29],
    ['4.3.1', 30],
  ])('%s: the records of its bootstrap.checkpoint', (release, level) => {
    const theirs = readBootstrap(diskFileSystem, join(FIXTURES, 'releases', release))
    expect(bootstrapAt(level)).toEqual(theirs)
  })

  it('4.4.0: the records of the snapshot with which its directory is formatted', () => {
    const path = '__cluster_metadata-0/00000000000000000000-0000000000.checkpoint'
    const values = [...batchesIn(readFileSync(join(FIXTURES, 'releases/4.4.0', path)))]
      .filter(({ isControl }) => !isControl)
      .flatMap((batch) => [...batch.records()].map(({ value }) => value))
    expect(bootstrapAt(NEWEST_LEVEL).values).toEqual(values)
  })

  it('a formatted directory of 4.4.0 that was never started begins with those of its snapshot', () => {
    const logDir = temporaryDir()
    const keep = /4\.4\.0$|meta\.properties$|__cluster_metadata-0$|-0000000000\.checkpoint$/
    const filter = (path: string): boolean => keep.test(path)
    cpSync(join(FIXTURES, 'releases/4.4.0'), logDir, { recursive: true, filter })
    const { bootstrap, level } = planMetadata(logDir, {})
    expect(level).toBe(33)
    expect(bootstrap).toEqual(bootstrapAt(33))
  })

  it('at a level between two releases', () => {
    expect(featuresAt(21)).toEqual([['metadata.version', 21]])
    expect(Object.fromEntries(featuresAt(28))).toEqual({
      'metadata.version': 28,
      'eligible.leader.replicas.version': 1,
      'group.version': 1,
      'share.version': 1,
      'transaction.version': 2,
    })
  })
})
