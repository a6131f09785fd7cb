import { readdirSync } from 'node:fs'
import { expect, it, onTestFinished, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { Broker } from '../../../src/server/index.ts'
import type { Partition } from '../../../src/server/replicas/partition.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import type { LogManager } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { served } from '../../support/server/served.ts'
import { deleteTopic } from '../../support/whole-steps.ts'

function ordersOf({ services }: Broker): Partition {
  const found = services.replicas.partition('orders', 0)
  return typeof found === 'string' ? expect.fail(found) : found
}

function append(broker: Broker): bigint {
  const builder = new BatchBuilder({})
  builder.append(BigInt(Date.now()), { key: null, value: Buffer.from('a') })
  const batch = builder.build() ?? expect.fail('no batch')
  return broker.services.replicas.append(ordersOf(broker), batch).baseOffset
}

function refuse(): never {
  throw new StorageIoError('input/output error')
}

it.each([['before'], ['after']])(
  'a new topic does not get the directory of a deleted one that comes back from being offline %s it is created',
  async (when) => {
    onTestFinished(() => void vi.restoreAllMocks())
    const first = await served({ topics: { orders: {} } })
    const dir = first.logs.root
    append(first)
    vi.spyOn(diskFileSystem, 'rename').mockImplementationOnce(refuse)
    const { topics, metadata } = first.services
    expect(() => deleteTopic(topics, metadata.image.topics.get('orders') ?? refuse())).toThrow()
    await first.close()

    const open = diskFileSystem.open.bind(diskFileSystem)
    vi.spyOn(diskFileSystem, 'open').mockImplementation((path, mode) =>
      path.includes('orders-0') ? refuse() : open(path, mode),
    )
    const second = await served({ dir })
    expect([...second.logs.offline.keys()]).toEqual(['orders-0'])
    vi.restoreAllMocks()
    const logs = second.services.logs as LogManager
    const reopen = (): void => runToCompletion(logs.reopenFailedInSteps(() => undefined))
    if (when === 'before') reopen()
    second.services.topics.create('orders', 1, new Map())
    reopen()
    expect.soft(append(second)).toBe(0n)
    await second.close()

    expect(ordersOf(await served({ dir, acceptLoss: true })).log.logEndOffset).toBe(1n)
    expect(readdirSync(dir).filter((name) => name.endsWith('-stray'))).toHaveLength(1)
  },
)
