import { expect, it } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { type Broker, startBroker } from '../../../src/server/index.ts'
import type { Log } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const DAY_MS = 86_400_000
const SETTING = 'producer.id.expiration.ms'

function logOf({ logs }: Broker): Log {
  return logs.logs.get('orders-0')?.log ?? expect.fail('no log')
}

it('producers expire as the broker is set, at a start and after a change', async () => {
  const brokerConfig = { [SETTING]: String(7 * DAY_MS) }
  const options = { dir: temporaryDir(), topics: { orders: {} }, brokerConfig }
  {
    await using first = await startBroker(options)
    const builder = new BatchBuilder({ producerId: 7n, producerEpoch: 0, baseSequence: 0 })
    builder.append(BigInt(Date.now() - 3 * DAY_MS), { key: null, value: null })
    logOf(first).appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  await using broker = await startBroker(options)
  const { logs, metadata } = broker.services
  const producersLeft = (): number => {
    runToCompletion(logs.removeExpiredProducersInSteps())
    return logOf(broker).producerState.size
  }
  expect(producersLeft()).toBe(1)
  const values = new Map([[SETTING, String(2 * DAY_MS)]])
  metadata.apply([{ kind: 'configure', resource: { type: 'broker', name: '' }, values }])
  expect(producersLeft()).toBe(0)
})
