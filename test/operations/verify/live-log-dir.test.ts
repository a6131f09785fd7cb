import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import type { Finding } from '../../../src/sources/finding.ts'
import { verifyPaths, type VerifyTotals } from '../../../src/operations/verify/run.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { diskFileSystem, Log, type OpenFile, type OpenMode } from '../../../src/storage/index.ts'
import { ForwardingFile, ForwardingFileSystem } from '../../../src/storage/files/forwarding.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const SEGMENT = '00000000000000000000'

/** A disk on which something happens before a file is opened, or a directory listed, for the first time. */
class Disk extends ForwardingFileSystem {
  readonly #path: string
  #happens: (() => void) | undefined

  constructor(path: string, happens: () => void) {
    super(diskFileSystem)
    this.#path = path
    this.#happens = happens
  }

  #reach(path: string): void {
    if (path !== this.#path) return
    const happens = this.#happens
    this.#happens = undefined
    happens?.()
  }

  override open(path: string, mode: OpenMode): OpenFile {
    this.#reach(path)
    return super.open(path, mode)
  }

  override list(dir: string): string[] {
    this.#reach(dir)
    return super.list(dir)
  }
}

function verified(logDir: string, fileSystem: Disk): { codes: string[]; totals: VerifyTotals } {
  const findings: Finding[] = []
  const walk = verifyPaths([logDir], {
    fileSystem,
    deep: false,
    onFinding: (f) => findings.push(f),
  })
  for (;;) {
    const step = walk.next()
    if (step.done === true) {
      return { codes: findings.map(({ code }) => code), totals: step.value }
    }
  }
}

/** Three partitions, each with segments from 0, 160 and 318. */
function dataRoot(): string {
  const logDir = temporaryDir()
  const ledger = copyFixture('damaged/as-is/after/ledger-0')
  for (const n of [0, 1, 2]) cpSync(ledger, join(logDir, `ledger-${n}`), { recursive: true })
  return logDir
}

it.each(['', `/${SEGMENT}.log`])(
  'passes over a partition that a broker deletes meanwhile: %j',
  (at) => {
    const logDir = dataRoot()
    const before = verified(logDir, new Disk('', () => undefined))
    expect(before.totals.partitions).toBe(3)
    const deleted = join(logDir, 'ledger-1')
    const disk = new Disk(deleted + at, () => rmSync(deleted, { recursive: true }))
    const { codes, totals } = verified(logDir, disk)
    expect(totals.partitions).toBe(2)
    expect(before.codes).toEqual(expect.arrayContaining(codes))
  },
)

it('checks a partition again of which a broker deletes a segment meanwhile', () => {
  const logDir = dataRoot()
  const dir = join(logDir, 'ledger-1')
  const remove = (): void => {
    for (const suffix of ['log', 'index', 'timeindex']) rmSync(join(dir, `${SEGMENT}.${suffix}`))
  }
  const { codes, totals } = verified(logDir, new Disk(join(dir, `${SEGMENT}.log`), remove))
  expect(totals).toMatchObject({ partitions: 3, segments: 8 })
  expect(codes).toEqual(verified(logDir, new Disk('', () => undefined)).codes)
})

it('does not blame the indexes of a log that grows after its size was taken', () => {
  const logDir = temporaryDir()
  const log = Log.open(join(logDir, 'orders-0'), { config: { 'index.interval.bytes': '0' } })
  const grow = (): void => {
    for (let i = 0; i < 3; i++) {
      const builder = new BatchBuilder()
      builder.append(BigInt(Date.now()) + log.logEndOffset, { key: null, value: null })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    }
    log.flush()
  }
  class Growing extends ForwardingFile {
    override size(): number {
      const size = super.size()
      grow()
      return size
    }
  }
  class Written extends Disk {
    override open(path: string, mode: OpenMode): OpenFile {
      const file = super.open(path, mode)
      return path.endsWith('.log') ? new Growing(file) : file
    }
  }
  grow()
  const { codes } = verified(logDir, new Written('', () => undefined))
  log.abandon()
  expect(codes.filter((code) => code.startsWith('I'))).toEqual([
    'I3-preallocated',
    'I3-preallocated',
  ])
})
