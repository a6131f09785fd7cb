import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { ObservedMetadata } from '../../../src/server/cluster-broker/observed-metadata.ts'
import {
  diskFileSystem,
  LogDirectories,
  LogManager,
  META_PROPERTIES_NAME as META,
  readMetaProperties,
} from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { FAST, NODE, started, startedAlone } from '../../support/kafka/mini-cluster.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected } from '../../support/server/served.ts'

const idOf = (logDir: string): string =>
  readMetaProperties(diskFileSystem, join(logDir, META)).directoryId ?? ''

test('does not take a disk that is missing for a new one, until that is formatted', async () => {
  const controller = await MiniController.start()
  const [dir, other] = [temporaryDir(), temporaryDir()]
  const first = await startedAlone(controller, { dir, moreDirs: [other] })
  controller.createTopic('orders', [NODE], [idOf(other)])
  await expect.poll(() => first.logs.logs.size).toBe(1)
  await first.close()
  const options = { dir, moreDirs: [other, temporaryDir()] }
  await (await startedAlone(controller, options)).close()

  const id = idOf(other)
  rmSync(other, { recursive: true })
  await expect(startedAlone(controller, options)).rejects.toThrow(
    `${other} has no meta.properties, and log directory ${id} is missing`,
  )
  expect([other, join(dir, 'orders-0')].filter(existsSync)).toEqual([])

  mkdirSync(other)
  writeFileSync(
    join(other, META),
    readFileSync(join(dir, META), 'latin1').replace(/directory.id.*\n/, ''),
  )
  expect((await started(controller, options)).logs.logs.has('orders-0')).toBe(true)
})

test('has a topic whose earlier namesake lost its disk before it had a role', async () => {
  const controller = await MiniController.start()
  const [dir, other] = [temporaryDir(), temporaryDir()]
  const { logs } = await started(controller, { dir, moreDirs: [other], onTaskFailure: vi.fn() })
  using afterCreation = vi.spyOn(LogDirectories.prototype, 'directoryOf')
  afterCreation.mockImplementationOnce(() => {
    throw new StorageIoError('no disk')
  })
  const topicId = controller.createTopic('orders', [NODE], [idOf(other)])
  await expect.poll(() => logs.offline.size).toBe(1)
  controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
  const newId = controller.createTopic('orders', [NODE])
  await expect.poll(() => logs.logs.get('orders-0')?.topicId).toBe(newId)
})

test('describes its directories when one has just gone', async () => {
  const other = temporaryDir()
  const client = await connected(await started(await MiniController.start(), { moreDirs: [other] }))
  const away = join(temporaryDir(), 'away')
  renameSync(other, away)
  expect(await callJson(client, 'DescribeLogDirs', 4, { topics: null })).toMatchObject({
    results: [{ errorCode: 0 }, { errorCode: 56 }],
  })
  renameSync(away, other)
})

test('does not format the place of a missing disk that has no replicas yet', async () => {
  const controller = await MiniController.start()
  const other = temporaryDir()
  const options = { dir: temporaryDir(), moreDirs: [other] }
  await (await startedAlone(controller, options)).close()
  rmSync(other, { recursive: true })
  await expect(startedAlone(controller, options)).rejects.toThrow('has no meta.properties')
})

describe('a full disk', () => {
  const full = (file: string): StorageIoError =>
    new StorageIoError('no space', { file, cause: Object.assign(new Error(), { code: 'ENOSPC' }) })

  /** `orders-0` cannot be recovered in the first directory that is opened, nor a checkpoint be written. */
  function filled(): void {
    const openLogs = LogManager.open.bind(LogManager)
    const open = vi.spyOn(LogManager, 'open').mockImplementation((logDir, options) => {
      // The trial of the recovery, in memory, comes first.
      if (options.fs !== undefined) return openLogs(logDir, options)
      open.mockRestore()
      const logs = LogManager.open(logDir, options)
      const partition = { topic: 'orders', partition: 0 }
      logs.forget(partition)
      logs.setOffline(partition, full(logDir))
      logs.close = () => {
        logs.abandon()
        throw full(logDir)
      }
      return logs
    })
    onTestFinished(() => open.mockRestore())
  }

  test('ends a start, and all that it has begun', async () => {
    using close = vi.spyOn(ObservedMetadata.prototype, 'close')
    filled()
    await expect(startedAlone(await MiniController.start())).rejects.toThrow(
      'orders-0 cannot be opened',
    )
    expect(close).toHaveBeenCalled()
  })

  test('is offline from the start if there is another, which gets none of its logs', async () => {
    const [controller, dir] = [await MiniController.start(), temporaryDir()]
    for (const name of ['orders', 'other']) controller.createTopic(name, [NODE])
    filled()
    const { logs } = await started(controller, { dir, moreDirs: [temporaryDir()] })
    expect(controller.offlineLogDirs).toEqual([idOf(dir)])
    expect([...logs.logs.keys()]).toEqual(['other-0'])
  })

  test('does not keep a topic that is created again from another disk, at any start', async () => {
    const controller = await MiniController.start()
    const options = { dir: temporaryDir(), moreDirs: [temporaryDir()] }
    const topicId = controller.createTopic('orders', [NODE])
    await (await startedAlone(controller, options)).close()
    controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
    const newId = controller.createTopic('orders', [NODE])
    for (let start = 0; start < 2; start++) {
      filled()
      const broker = await started(controller, options)
      expect(broker.services.replicas.partition('orders', 0)).toHaveProperty('topicId', newId)
      await broker.close()
    }
  })

  test('does not end the broker if only a compaction lacks space', async () => {
    const [onFatal, onTaskFailure] = [vi.fn(), vi.fn()]
    const brokerConfig = { ...FAST, 'log.cleaner.backoff.ms': '10' }
    const {
      services: { logs },
    } = await started(await MiniController.start(), {
      brokerConfig,
      onFatal,
      onTaskFailure,
    })
    vi.spyOn(logs, 'cleanDirtyInSteps').mockImplementationOnce(function* () {
      yield
      throw full(logs.root)
    })
    await expect.poll(() => onTaskFailure.mock.lastCall).toContain('compaction')
    expect(onFatal).not.toHaveBeenCalled()
  })
})

test('gives up the logs of a disk that fails in several turns', async () => {
  const controller = await MiniController.start()
  controller.createTopic('orders', [NODE], undefined, 300)
  const { logs, replicas } = (await started(controller, { moreDirs: [temporaryDir()] })).services
  replicas.failed('orders-0', new StorageIoError('no disk'))
  expect([logs.offline.size, replicas.followers?.size]).toEqual([100, 200])
  await expect.poll(() => [logs.offline.size, replicas.followers?.size]).toEqual([150, 150])
})

test('a stop counts as clean only while all its logs are there', async () => {
  const [controller, dir] = [await MiniController.start(), temporaryDir()]
  controller.createTopic('orders', [NODE])
  for (let i = 0; i < 2; i++) await (await startedAlone(controller, { dir })).close()
  rmSync(join(dir, 'orders-0'), { recursive: true })
  await started(controller, { dir })
  const areClean = controller.registrations.map((each) => each.previousBrokerEpoch >= 0n)
  expect(areClean).toEqual([false, true, false])
})

test('a broker that another has replaced leads nothing, and ends without consent', async () => {
  const [controller, onFatal] = [await MiniController.start(), vi.fn()]
  controller.createTopic('orders', [NODE])
  const old = await started(controller, { onFatal })
  await started(controller)
  await expect.poll(() => String(onFatal.mock.lastCall)).toContain('another broker has registered')
  expect(old.services.replicas.partition('orders', 0)).toBe('NOT_LEADER_OR_FOLLOWER')
  controller.held.add(NODE)
  await old.close()
  controller.held.clear()
})
