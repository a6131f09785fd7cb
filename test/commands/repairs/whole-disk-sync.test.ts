import { existsSync, readdirSync, readFileSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { Interface } from 'node:readline/promises'
import { describe, expect, it, vi } from 'vitest'
import Copy from '../../../src/commands/copy.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  diskFileSystem,
  RECOVERY_POINT_CHECKPOINT_NAME as POINTS,
  storageIoError,
} from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { flip, nth, storedBatches, writeReplica } from '../../support/dirs/written-replicas.ts'
import { runCommand } from '../../support/run-command.ts'

const NAMES = Array.from({ length: 12 }, (_, n) => `events-${n}`)
/** A repair with a backup syncs its own files. */
const NO_BACKUP = '--no-backup'

/** A log directory without recovery points, whose indexes are still preallocated. */
function killedBroker(): string {
  const logDir = temporaryDir()
  for (const name of NAMES) {
    const dir = writeReplica(join(logDir, name), { segmentBytes: 100_000, batches: 4 })
    truncateSync(join(dir, `${'0'.repeat(20)}.index`), 1200)
  }
  for (const name of [CLEAN_SHUTDOWN_NAME, POINTS]) rmSync(join(logDir, name))
  return logDir
}

function withDiskSync(sync: () => void): void {
  const spy = vi.spyOn(diskFileSystem, 'openDisk').mockReturnValue({ sync, close: () => undefined })
  atEndOfTest(() => spy.mockRestore())
}

describe('a failed sync of the disk', () => {
  const failSync = () =>
    withDiskSync(() => {
      throw storageIoError('sync the disk of', 'it', Object.assign(new Error(), { code: 'EIO' }))
    })

  it.each([
    ['recover', Recover],
    ['reindex', Reindex],
  ])('fails %s for each partition that waited for it', async (_, command) => {
    failSync()
    const logDir = killedBroker()
    const text = await runCommand(command, [logDir, NO_BACKUP])
    expect(text.exitStatus).toBe(1)
    expect(text.stdout).toContain('12 partitions: 12 failed')
    expect(text.stderr.match(/may not be on the disk: cannot sync/gi)).toHaveLength(1)
    expect(readdirSync(logDir).filter((name) => name === POINTS || name.startsWith('.'))).toEqual(
      [],
    )

    const json = await runCommand(command, [killedBroker(), NO_BACKUP, '--json'])
    expect(json.exitStatus).toBe(1)
    expect(JSON.parse(json.stdout)).toMatchObject(
      NAMES.map(() => ({ error: { code: 'KAFKATS_STORAGE_IO' } })),
    )
  })

  it.each([[[]], [['--topic=other', '--partitions=12']]])(
    'fails copy %j, which leaves nothing',
    async (flags) => {
      failSync()
      const copy = join(temporaryDir(), 'copy')
      const run = await runCommand(Copy, [killedBroker(), copy, ...flags])
      expect(run.exitStatus).toBe(1)
      expect(run.stderr).toMatch(/cannot sync the disk/i)
      expect(existsSync(copy)).toBe(false)
    },
  )
})

it('recover holds no lock and no signal while it asks', async () => {
  const logDir = killedBroker()
  flip(nth(storedBatches(join(logDir, 'events-3')), 0))
  const listenerCount = process.listenerCount('SIGTERM')
  const states: unknown[] = []
  const spy = vi.spyOn(Interface.prototype, 'question').mockImplementation(() => {
    const [, lineCount] = readFileSync(join(logDir, POINTS), 'utf8').split('\n')
    states.push([existsSync(join(logDir, '.lock')), process.listenerCount('SIGTERM'), lineCount])
    return Promise.resolve('y')
  })
  atEndOfTest(() => spy.mockRestore())
  const run = await runCommand(Recover, [logDir, NO_BACKUP], { terminal: true })
  expect(states).toEqual([[false, listenerCount, '3']])
  expect(run.stdout).toContain('12 partitions: 1 repaired, 11 ')
})

it('recover takes a signal between two partitions, and stores what it has done', async () => {
  const logDir = killedBroker()
  const sync = vi.fn()
  withDiskSync(sync)
  let printed = ''
  const list = diskFileSystem.list.bind(diskFileSystem)
  const spy = vi.spyOn(diskFileSystem, 'list').mockImplementation((dir, enough) => {
    // Without a listener, a real signal would end the process in this plan.
    if (dir === join(logDir, 'events-3') && printed.includes('events-2')) {
      spy.mockRestore()
      process.emit('SIGTERM', 'SIGTERM')
    }
    return list(dir, enough)
  })
  atEndOfTest(() => spy.mockRestore())
  const run = await runCommand(Recover, [logDir, NO_BACKUP], {
    onStdout: (text) => (printed += text),
  })
  expect(run.exitStatus).toBe(143)
  expect(sync).toHaveBeenCalledTimes(1)
  expect(readFileSync(join(logDir, POINTS), 'utf8')).toMatch(/^0\n4\n/)
  expect(existsSync(join(logDir, '.lock'))).toBe(false)
})
