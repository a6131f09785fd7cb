/** A topic that only a broker's default compacts has no config and, in its first pass, no checkpoint. */
import { copyFileSync, readdirSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import * as operations from '../../../src/operations/index.ts'
import { compactPartition } from '../../../src/operations/compact/run.ts'
import { MissingOffsets } from '../../../src/sources/losses/missing-offsets.ts'
import {
  diskFileSystem,
  type FileSystem,
  ForwardingFileSystem,
  Log,
} from '../../../src/storage/index.ts'
import { partOfLogDir } from '../../support/dirs/partial-log-dir.ts'
import { cellOf } from '../../support/segment-losses.ts'

const NOW = 1_800_000_000_000n
const partition = (): string => join(partOfLogDir('orders-none-0'), 'orders-none-0')
const fatesOf = (dir: string, config = {}, fs = diskFileSystem): string[] =>
  new MissingOffsets({ fs, dir }, { config }).within().map(({ fate }) => fate)

/** Calls back before each rename and removal. */
class Watched extends ForwardingFileSystem {
  constructor(
    readonly onStep: () => void,
    readonly keepsDeleted = false,
  ) {
    super(diskFileSystem)
  }

  override rename(from: string, to: string): void {
    this.onStep()
    super.rename(from, to)
  }

  override remove(path: string): ReturnType<FileSystem['remove']> {
    this.onStep()
    return super.remove(this.keepsDeleted && path.endsWith('.deleted') ? `${path}.none` : path)
  }
}

/** Lists a directory as it is when a broker has removed the replaced segments. */
class WithoutDeleted extends ForwardingFileSystem {
  override list(dir: string): readonly string[] {
    return super.list(dir).filter((name) => !name.endsWith('.deleted'))
  }
}

describe.each(['40000', '110000', '1000000'])('with segments of %s bytes', (segmentBytes) => {
  const config = { 'cleanup.policy': 'compact', 'segment.bytes': segmentBytes }

  test("no step of a broker's pass shows a loss", async () => {
    const dir = partition()
    const fates = new Set<string>()
    const look = (): void => {
      const isCleaning = readdirSync(dir).some((name) => name.endsWith('.log.cleaned'))
      const later = isCleaning ? fatesOf(dir, {}, new WithoutDeleted(diskFileSystem)) : []
      for (const fate of [...fatesOf(dir), ...later]) fates.add(fate)
    }
    const log = Log.open(dir, {
      fs: new Watched(look, true),
      config,
      now: () => NOW,
      highWatermark: 'logEndOffset',
    })
    log.clean({ firstDirtyOffset: 0n, firstUncleanableOffset: 1800n })
    log.close()
    expect(fates).not.toContain('lost')
    expect(await cellOf(dir, operations)).not.toContain('L')
  })

  test.each([true, false])('no step of compact shows a loss (backup: %s)', (backup) => {
    const dir = partition()
    const fates: string[] = []
    const fs = new Watched(() => fates.push(...fatesOf(dir)))
    const options = { fs, config, now: NOW, dryRun: false, backup, brokerIsStopped: true }
    expect(compactPartition({ dir, displayPath: dir }, options).cleaned).not.toBeNull()
    expect(fates).not.toContain('lost')
    expect(readdirSync(dir).filter((name) => name.endsWith('.deleted'))).toEqual([])
  })
})

describe('a segment that is lost', () => {
  const at = (dir: string, base: number, suffix: string): string =>
    join(dir, `${String(base).padStart(20, '0')}.${suffix}`)
  const files = (dir: string) => ['log', 'index', 'timeindex'].map((each) => at(dir, 900, each))
  const HARMS = {
    removed: (dir: string) => [...files(dir), at(dir, 900, 'snapshot')].forEach((it) => rmSync(it)),
    emptied: (dir: string) => files(dir).forEach((it) => truncateSync(it)),
    renamed: (dir: string) => files(dir).forEach((it) => renameSync(it, `${it}.deleted`)),
  }
  const copy = (base: number, suffix: string) => (dir: string) =>
    copyFileSync(at(dir, base, 'log'), at(dir, base, suffix))
  const LEFTOVERS = {
    'an earlier .cleaned file': copy(0, 'log.cleaned'),
    'a later .cleaned file': copy(1350, 'log.cleaned'),
    'a later .swap file': copy(1350, 'log.swap'),
    'a .swap file of the segment before': copy(450, 'log.swap'),
    'a later .deleted file': copy(1350, 'log.deleted'),
    'the .deleted file of a truncation': (dir: string) =>
      writeFileSync(at(dir, 2000, 'log.deleted'), 'records'),
  }

  test.each(Object.entries(LEFTOVERS))('stays lost beside %s', (_, leave) => {
    for (const [name, harm] of Object.entries(HARMS)) {
      // The renamed files are what the cleaner leaves when it merges a segment into the one before.
      if (name === 'renamed' && leave === LEFTOVERS['a .swap file of the segment before']) continue
      const dir = partition()
      harm(dir)
      leave(dir)
      expect(fatesOf(dir), name).toEqual(['lost'])
    }
  })

  test('stays lost while it is cleaned, after the segment before has been replaced', () => {
    const dir = partition()
    copy(450, 'log.deleted')(dir)
    for (const suffix of ['log', 'index', 'timeindex']) truncateSync(at(dir, 450, suffix))
    writeFileSync(at(dir, 900, 'log.cleaned'), '')
    expect(fatesOf(dir)).toEqual(['unknown'])
    for (const path of files(dir)) rmSync(path)
    expect(fatesOf(dir)).toEqual(['lost'])
  })

  test('is told from a pass by a config that rules the cleaner out', () => {
    const dir = partition()
    copy(900, 'log.deleted')(dir)
    HARMS.emptied(dir)
    expect(fatesOf(dir)).toEqual(['unknown'])
    expect(fatesOf(dir, { 'cleanup.policy': 'delete' })).toEqual(['lost'])
  })
})
