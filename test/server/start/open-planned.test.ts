import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { readMetadataLog } from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { BrokerConfig } from '../../../src/server/config/broker-config.ts'
import { ensureRoomForLossBackups } from '../../../src/server/start/loss-backups.ts'
import { LogDirChangedError, openPlanned } from '../../../src/server/start/open-planned.ts'
import { planStart, type StartPlan } from '../../../src/server/start/start-plan.ts'
import { diskFileSystem, BeforeLockFileSystem } from '../../../src/storage/index.ts'
import { startBroker } from '../../../src/server/index.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const MARKER = '.kafka_cleanshutdown'
const LOG = '00000000000000000000.log'
const INDEX = '00000000000000000000.index'
const logs = { configOf: () => ({}) }

let closed: string
beforeAll(async () => {
  closed = mkdtempSync(join(tmpdir(), 'kafkats-closed-'))
  await (await startBroker({ dir: closed, topics: { keyed: { partitions: 2 } } })).close()
})
afterAll(() => rmSync(closed, { recursive: true }))

/** A log directory as a broker closed it. */
function closedLogDir(): string {
  const logDir = join(temporaryDir(), 'root')
  cpSync(closed, logDir, { recursive: true })
  return logDir
}

function plan(logDir: string): { readonly plan: StartPlan; readonly disk: BeforeLockFileSystem } {
  const disk = new BeforeLockFileSystem(diskFileSystem)
  const config = new BrokerConfig({}, {})
  const metadataLog = readMetadataLog(disk, logDir)
  const options = {
    config,
    metadataLog,
    logs,
    level: undefined,
    topics: {},
    acceptLoss: false,
    disk,
  }
  return { plan: planStart(logDir, options), disk }
}

describe('a start over a root that was closed cleanly', () => {
  it('opens its logs once, and changes nothing before the lock', () => {
    const logDir = closedLogDir()
    const before = dirState(logDir)
    const { plan: planned, disk } = plan(logDir)
    expect(dirState(logDir)).toEqual(before)
    const { opened } = planned
    expect(opened?.logs.size).toBe(2)

    const { logs: manager } = openPlanned(logDir, planned, { logs, disk, backup: true })
    expect(manager).toBe(opened)
    expect(existsSync(join(logDir, MARKER))).toBe(false)
    expect(() => plan(logDir)).toThrow(/open for writing|holds/)
    manager.close()
    expect(existsSync(join(logDir, MARKER))).toBe(true)
  })

  it.each<[string, (logDir: string) => void]>([
    ['a missing index', (logDir) => rmSync(join(logDir, 'keyed-0', INDEX))],
    [
      'a directory without a topic',
      (logDir) => cpSync(join(logDir, 'keyed-0'), join(logDir, 'keyed-99'), { recursive: true }),
    ],
    ['a missing directory', (logDir) => rmSync(join(logDir, 'keyed-1'), { recursive: true })],
    ['a deleted segment', (logDir) => writeFileSync(join(logDir, 'keyed-0', `${LOG}.deleted`), '')],
  ])('plans in memory for %s', (_, harm) => {
    const logDir = closedLogDir()
    harm(logDir)
    const before = dirState(logDir)
    expect(plan(logDir).plan.opened).toBeUndefined()
    expect(dirState(logDir)).toEqual(before)
  })
})

describe('a root that another process writes to after the plan', () => {
  it.each<[string, (logDir: string) => void]>([
    ['a log grew', (logDir) => appendFileSync(join(logDir, 'keyed-0', LOG), 'more')],
    [
      'a file is new',
      (logDir) => writeFileSync(join(logDir, 'keyed-0', '00000000000000009999.log'), ''),
    ],
    ['a partition is gone', (logDir) => rmSync(join(logDir, 'keyed-1'), { recursive: true })],
    [
      'a link has taken the place of a partition',
      (logDir) => {
        renameSync(join(logDir, 'keyed-1'), join(logDir, '../keyed-1'))
        symlinkSync(join(logDir, '../keyed-1'), join(logDir, 'keyed-1'))
      },
    ],
    ['the marker is gone', (logDir) => rmSync(join(logDir, MARKER))],
    [
      'the metadata log grew',
      (logDir) => appendFileSync(join(logDir, '__cluster_metadata-0', LOG), 'x'),
    ],
  ])('is not opened: %s', (_, write) => {
    for (const isClean of [true, false]) {
      const logDir = closedLogDir()
      // Without its index a log has to be recovered, so all of it is planned in memory.
      if (!isClean) rmSync(join(logDir, 'keyed-0', INDEX))
      const { plan: planned, disk } = plan(logDir)
      expect(planned.opened !== undefined).toBe(isClean)
      write(logDir)
      const before = contentsOf(logDir)
      const open = (): unknown => openPlanned(logDir, planned, { logs, disk, backup: true })
      expect(open).toThrow(LogDirChangedError)
      expect(contentsOf(logDir)).toEqual(before)
    }
  })
})

/** Without the time of the root itself, in which a lock came and went. */
function contentsOf(logDir: string): ReadonlyMap<string, string> {
  return new Map([...dirState(logDir)].filter(([name]) => name !== '.'))
}

it('a disk without room for what recovery cuts is refused before anything is written', () => {
  const cut = { path: LOG, sizeBefore: 2 ** 52, sizeAfter: 1, keptBytes: 1, inPlace: true }
  const loss = { name: 'orders-0', cuts: [], logEndOffset: 1n, endOffsetBefore: 1n, records: 0 }
  const losses = [
    { ...loss, endOffset: undefined, bytes: 2 ** 52, onlyZeros: false, changes: [cut] },
  ]
  const check = (): void => ensureRoomForLossBackups(tmpdir(), losses)
  expect(check).toThrow(/^nothing was changed, because no backup can be made/)
  expect(check).toThrow(
    expect.objectContaining({ hint: expect.stringContaining('--no-backup') as string }),
  )
  expect(() => ensureRoomForLossBackups(tmpdir(), [])).not.toThrow()
})
