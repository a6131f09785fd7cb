// The next writer finds the right bytes in the cache, although the disk lacks them.
import fs from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Recover from '../../../src/commands/recover.ts'
import { startBroker } from '../../../src/server/index.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  Log,
  logFileName,
  RECOVERY_POINT_CHECKPOINT_NAME,
} from '../../../src/storage/index.ts'
import { failing, onFailingDisk } from '../../support/durability/failing-disk.ts'
import { damaged, prepared } from '../../support/durability/writers.ts'
import { numberedBatch } from '../../support/dirs/numbered-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { writeReplica } from '../../support/dirs/written-replicas.ts'
import { needLinux } from '../../support/linux.ts'
import { runCommand } from '../../support/run-command.ts'

beforeEach(needLinux)

const LOG = logFileName(0n)

/** What a process leaves that is killed before it learns that its sync has failed. */
function syncInVain(path: string): void {
  const fd = fs.openSync(path, 'r')
  expect(() => fs.fsyncSync(fd)).toThrow('EIO')
  fs.closeSync(fd)
}

/** A log directory whose broker was killed. */
function killedBroker(partitions: number): string {
  const logDir = temporaryDir()
  for (let n = 0; n < partitions; n++)
    writeReplica(join(logDir, `t-${n}`), { segmentBytes: 100_000, batches: 4 })
  for (const name of [CLEAN_SHUTDOWN_NAME, RECOVERY_POINT_CHECKPOINT_NAME])
    fs.rmSync(join(logDir, name))
  return logDir
}

/** Empties a file, and returns what writes it again. */
function withheld(path: string): () => void {
  const bytes = fs.readFileSync(path)
  expect(bytes.length).toBeGreaterThan(0)
  fs.truncateSync(path)
  return () => fs.appendFileSync(path, bytes)
}

async function statusOf(...args: Parameters<typeof runCommand>): Promise<number> {
  return (await runCommand(...args)).exitStatus
}

describe('after a writer that was killed in a failed sync', () => {
  it.each([
    ['append', Append, ['--value=later']],
    ['recover', Recover, []],
  ])('%s writes the end of the log again', async (_, command, flags) => {
    const logDir = temporaryDir()
    const dir = join(logDir, 't-0')
    let isKilled = false
    const isFailing = failing(/\.log$/)
    const { unsynced } = await onFailingDisk(
      logDir,
      (path) => isKilled && isFailing(path),
      async () => {
        const log = Log.open(dir)
        log.appendAsFollower(numberedBatch({ at: 0, times: [0], epoch: 0 }))
        log.abandon()
        isKilled = true
        syncInVain(join(dir, LOG))
        expect(await statusOf(command, [dir, ...flags])).toBe(0)
      },
    )
    expect(unsynced).toEqual([])
  })

  it('a broker with flush.messages does so before it acknowledges a record', async () => {
    const dir = temporaryDir()
    const options = { dir, port: 0, topics: { t: { config: { 'flush.messages': '1' } } } }
    const first = await startBroker(options)
    await first.seed('t', [{ value: 'first' }])
    await first.close()
    for (const name of [CLEAN_SHUTDOWN_NAME, RECOVERY_POINT_CHECKPOINT_NAME])
      fs.rmSync(join(dir, name))
    const write = withheld(join(dir, 't-0', LOG))
    const { unsynced } = await onFailingDisk(dir, failing(/t-0\/\d+\.log$/), async () => {
      write()
      syncInVain(join(dir, 't-0', LOG))
      await using broker = await startBroker(options)
      await broker.seed('t', [{ value: 'later' }])
    })
    expect(unsynced).toEqual([])
  })

  it.each([2, 12])('recover of %d partitions writes the indexes again', async (partitions) => {
    const logDir = killedBroker(partitions)
    const index = join(logDir, 't-1', LOG.replace('.log', '.timeindex'))
    const write = withheld(index)
    const { unsynced } = await onFailingDisk(logDir, failing(/\.timeindex$/), async () => {
      write()
      syncInVain(index)
      expect(await statusOf(Recover, [logDir])).toBe(0)
    })
    expect(unsynced).toEqual([])
  })
})

it('a failed sync of the whole disk loses nothing that a broker had left in the cache', async () => {
  const logDir = killedBroker(12)
  const write = withheld(join(logDir, 't-1', LOG))
  const isFirst = failing(/./)
  const { unsynced } = await onFailingDisk(
    logDir,
    (path, isDisk) => isDisk && isFirst(path),
    async () => {
      write()
      expect((await runCommand(Recover, [logDir])).stderr).toContain('cannot sync the disk')
      expect(await statusOf(Recover, [logDir])).toBe(0)
    },
  )
  expect(unsynced).toEqual([])
})

it('a repeated repair that finds nothing to do still syncs what the first has left', async () => {
  const logDir = await prepared([damaged('torn-tail')])
  const dir = join(logDir, 'ledger-0')
  const { unsynced } = await onFailingDisk(logDir, failing(/160\.timeindex$/), async () => {
    expect(await statusOf(Recover, [dir, '--no-backup'])).toBe(1)
    expect(await statusOf(Recover, [dir, '--no-backup'])).toBe(0)
  })
  expect(unsynced).toEqual([])
})
