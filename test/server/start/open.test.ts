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
import { readMetadataLog } from '../../../src/internal-topics/metadata/log.ts'
import { BrokerConfig } from '../../../src/server/config/broker-config.ts'
import { ensureRoomFor } from '../../../src/server/start/keep.ts'
import { FolderChangedError, openPlanned } from '../../../src/server/start/open.ts'
import { planStart, type StartPlan } from '../../../src/server/start/plan.ts'
import { diskFileSystem, BeforeLockFileSystem } from '../../../src/storage/index.ts'
import { startBroker } from '../../../src/server/index.ts'
import { folderState } from '../../support/folders/state.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'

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
function closedRoot(): string {
  const root = join(temporaryFolder(), 'root')
  cpSync(closed, root, { recursive: true })
  return root
}

function plan(root: string): { readonly plan: StartPlan; readonly disk: BeforeLockFileSystem } {
  const disk = new BeforeLockFileSystem(diskFileSystem)
  const config = new BrokerConfig({}, {})
  const metadataLog = readMetadataLog(disk, root)
  const options = {
    config,
    metadataLog,
    logs,
    level: undefined,
    topics: {},
    acceptLoss: false,
    disk,
  }
  return { plan: planStart(root, options), disk }
}

describe('a start over a root that was closed cleanly', () => {
  it('opens its logs once, and changes nothing before the lock', () => {
    const root = closedRoot()
    const before = folderState(root)
    const { plan: planned, disk } = plan(root)
    expect(folderState(root)).toEqual(before)
    const { opened } = planned
    expect(opened?.logs.size).toBe(2)

    const { logs: manager } = openPlanned(root, planned, { logs, disk, backup: true })
    expect(manager).toBe(opened)
    expect(existsSync(join(root, MARKER))).toBe(false)
    expect(() => plan(root)).toThrow(/open for writing|holds/)
    manager.close()
    expect(existsSync(join(root, MARKER))).toBe(true)
  })

  it.each<[string, (root: string) => void]>([
    ['a missing index', (root) => rmSync(join(root, 'keyed-0', INDEX))],
    [
      'a directory without a topic',
      (root) => cpSync(join(root, 'keyed-0'), join(root, 'keyed-99'), { recursive: true }),
    ],
    ['a missing directory', (root) => rmSync(join(root, 'keyed-1'), { recursive: true })],
    ['a deleted segment', (root) => writeFileSync(join(root, 'keyed-0', `${LOG}.deleted`), '')],
  ])('plans in memory for %s', (_, harm) => {
    const root = closedRoot()
    harm(root)
    const before = folderState(root)
    expect(plan(root).plan.opened).toBeUndefined()
    expect(folderState(root)).toEqual(before)
  })
})

describe('a root that another process writes to after the plan', () => {
  it.each<[string, (root: string) => void]>([
    ['a log grew', (root) => appendFileSync(join(root, 'keyed-0', LOG), 'more')],
    [
      'a file is new',
      (root) => writeFileSync(join(root, 'keyed-0', '00000000000000009999.log'), ''),
    ],
    ['a partition is gone', (root) => rmSync(join(root, 'keyed-1'), { recursive: true })],
    [
      'a link has taken the place of a partition',
      (root) => {
        renameSync(join(root, 'keyed-1'), join(root, '../keyed-1'))
        symlinkSync(join(root, '../keyed-1'), join(root, 'keyed-1'))
      },
    ],
    ['the marker is gone', (root) => rmSync(join(root, MARKER))],
    [
      'the metadata log grew',
      (root) => appendFileSync(join(root, '__cluster_metadata-0', LOG), 'x'),
    ],
  ])('is not opened: %s', (_, write) => {
    for (const isClean of [true, false]) {
      const root = closedRoot()
      // Without its index a log has to be recovered, so all of it is planned in memory.
      if (!isClean) rmSync(join(root, 'keyed-0', INDEX))
      const { plan: planned, disk } = plan(root)
      expect(planned.opened !== undefined).toBe(isClean)
      write(root)
      const before = contentsOf(root)
      const open = (): unknown => openPlanned(root, planned, { logs, disk, backup: true })
      expect(open).toThrow(FolderChangedError)
      expect(contentsOf(root)).toEqual(before)
    }
  })
})

/** Without the time of the root itself, in which a lock came and went. */
function contentsOf(root: string): ReadonlyMap<string, string> {
  return new Map([...folderState(root)].filter(([name]) => name !== '.'))
}

it('a disk without room for what recovery cuts is refused before anything is written', () => {
  const cut = { path: LOG, sizeBefore: 2 ** 52, sizeAfter: 1, keptBytes: 1, inPlace: true }
  const loss = { name: 'orders-0', cuts: [], logEndOffset: 1n, endOffsetBefore: 1n, records: 0 }
  const losses = [
    { ...loss, endOffset: undefined, bytes: 2 ** 52, onlyZeros: false, changes: [cut] },
  ]
  const check = (): void => ensureRoomFor(tmpdir(), losses)
  expect(check).toThrow(/^nothing was changed, because no backup can be made/)
  expect(check).toThrow(
    expect.objectContaining({ hint: expect.stringContaining('--no-backup') as string }),
  )
  expect(() => ensureRoomFor(tmpdir(), [])).not.toThrow()
})
