import { existsSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { StorageIoError } from '../../../src/base/errors.ts'
import { diskFileSystem, LogDirectories } from '../../../src/storage/index.ts'
import type { IdentifiedLogDir } from '../../../src/storage/log-dir/log-directories.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const TOPIC_ID = randomUuid()
const MARKER = '.kafka_cleanshutdown'
const at = (partition: number): { topic: string; partition: number } => ({
  topic: 'orders',
  partition,
})

function twoLogDirs(): readonly [IdentifiedLogDir, IdentifiedLogDir] {
  const dir = temporaryDir()
  return [
    { path: join(dir, 'a'), directoryId: randomUuid() },
    { path: join(dir, 'b'), directoryId: randomUuid() },
  ]
}

function open(logDirs: readonly IdentifiedLogDir[]): LogDirectories {
  const logs = LogDirectories.open(logDirs, { configOf: () => ({}) }, 5n)
  atEndOfTest(() => logs.close())
  return logs
}

it('puts a partition into the root that is named, or that has the fewest', () => {
  const [a, b] = twoLogDirs()
  const logs = open([a, b])
  logs.create(at(0), TOPIC_ID, { directoryId: b.directoryId })
  logs.create(at(1), TOPIC_ID, { directoryId: b.directoryId })
  logs.create(at(2), TOPIC_ID, { directoryId: randomUuid() })
  logs.create(at(3), TOPIC_ID)
  expect([0, 1, 2, 3].map((i) => logs.directoryOf(at(i)))).toEqual(
    [b, b, a, a].map(({ directoryId }) => directoryId),
  )
  expect([...logs.logs.keys()].sort()).toEqual(['orders-0', 'orders-1', 'orders-2', 'orders-3'])
  logs.delete([at(0)])
  expect(logs.logs.has('orders-0')).toBe(false)
  logs.close({ brokerEpoch: 7n })
  expect(open([b, a]).wasClosedCleanly).toBe(true)
})

it('serves the others when one fails, and recovers it after a restart', async () => {
  const [a, b] = twoLogDirs()
  const logs = open([a, b])
  logs.create(at(0), TOPIC_ID, { directoryId: a.directoryId })
  logs.create(at(1), TOPIC_ID, { directoryId: b.directoryId })
  const error = new StorageIoError('no disk')
  expect(logs.fail(error, at(0))).toBe(true)
  expect(logs.takeOffline()).toMatchObject([at(0)])
  expect(logs.failedIds).toEqual([a.directoryId])
  expect(logs.offline.get('orders-0')?.error).toMatchObject({ file: a.path, cause: error })
  expect([...logs.logs.keys()]).toEqual(['orders-1'])
  expect(logs.create(at(2), TOPIC_ID, { directoryId: a.directoryId }).log.dir).toBe(
    join(b.path, 'orders-2'),
  )
  rmSync(a.path, { recursive: true })
  await logs.checkpointAsync()
  expect(logs.fail(error, at(1))).toBe(false)
  expect(logs.logs.size).toBe(2)
  logs.close()
  expect([a, b].map(({ path }) => existsSync(join(path, MARKER)))).toEqual([false, true])
})

it('finds the root of an error that names a file', () => {
  const [a, b] = twoLogDirs()
  const logs = open([a, b])
  const file = join(b.path, 'orders-0', '00000000000000000000.log')
  expect(logs.fail(new StorageIoError('no disk', { file }))).toBe(true)
  expect(logs.failedIds).toEqual([b.directoryId])
  expect(logs.fail(new StorageIoError('no disk'), at(0))).toBe(false)
})

it('refuses a partition that is in two roots, and leaves both as they were closed', () => {
  const [a, b] = twoLogDirs()
  const logs = open([a, b])
  logs.create(at(0), TOPIC_ID, { directoryId: a.directoryId }).log.truncateFullyAndStartAt(5n)
  logs.close()
  const other = open([b])
  other.create(at(0), TOPIC_ID)
  other.close()
  expect(() => open([a, b])).toThrow(/^orders-0 is in .*a and in .*b$/)
  const hint = `move ${join(b.path, 'orders-0')} out of the log directory: it has no records`
  expect(() => open([a, b])).toThrow(expect.objectContaining({ hint }))
  expect([a, b].every(({ path }) => existsSync(join(path, MARKER)))).toBe(true)
  renameSync(join(b.path, 'orders-0'), join(b.path, '..', 'orders-0'))
  expect(open([a, b]).logs.size).toBe(1)
})

it('has two topics of one name until the older one is set aside', () => {
  const [a, b] = twoLogDirs()
  const logs = open([a, b])
  logs.create(at(0), TOPIC_ID, { directoryId: a.directoryId })
  logs.fail(new StorageIoError('no disk'), at(0))
  logs.takeOffline()
  logs.forgetNamesakes({ ...at(0), topicId: randomUuid() })
  const topicId = randomUuid()
  const managed = logs.create(at(0), topicId, { directoryId: a.directoryId })
  expect(logs.directoryOf(managed)).toBe(b.directoryId)
  logs.close()
  const again = open([a, b])
  const older = [...again.logs.values()].find((each) => each.topicId === TOPIC_ID)
  if (older === undefined) expect.fail('no older topic')
  expect(again.setStray(older)).toMatch(/-stray$/)
  expect(Array.from(again.logs.values(), (each) => each.topicId)).toEqual([topicId])
  expect(again.directoryOf(at(0))).toBe(b.directoryId)
})

it('gives up a root whose file system takes no changes any more', () => {
  const [a, b] = twoLogDirs()
  const refused = new StorageIoError('read-only file system')
  let isReadOnly = false
  const remove = (path: string): void => {
    if (isReadOnly && path.startsWith(a.path)) throw refused
    diskFileSystem.remove(path)
  }
  const options = { configOf: () => ({}), fs: { ...diskFileSystem, remove } }
  const logs = LogDirectories.open([a, b], options, 5n)
  atEndOfTest(() => logs.close())
  logs.create(at(0), TOPIC_ID, { directoryId: a.directoryId })
  isReadOnly = true
  expect(logs.fail(refused, at(0))).toBe(true)
  logs.takeOffline()
  expect([logs.failedIds, [...logs.offline.keys()]]).toEqual([[a.directoryId], ['orders-0']])
})
