import { expect, test } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import type { ControllerChannel } from '../../../src/server/cluster-broker/controller-channel.ts'
import { BrokerLifecycleManager } from '../../../src/server/cluster-broker/broker-lifecycle-manager.ts'
import { atEndOfTest } from '../../support/cleanup.ts'

const OPTIONS = {
  ...{ nodeId: 1, clusterId: 'c', directoryIds: ['a'], listeners: [], rack: null },
  previousBrokerEpoch: -1n,
  heartbeatMs: 3_600_000,
  registrationMs: 60_000,
  appliedOffset: () => 0n,
  onFailure: () => undefined,
  onWait: () => undefined,
}

test('a log directory that fails while a heartbeat is on its way is reported at once', async () => {
  const reported: (readonly string[])[] = []
  const send = (_: unknown, request: { readonly offlineLogDirs?: readonly string[] }) => {
    if (request.offlineLogDirs === undefined) {
      return Promise.resolve({ errorCode: 0, brokerEpoch: 1n })
    }
    reported.push(request.offlineLogDirs)
    if (reported.length === 1) registration.directoriesFailed(['gone'])
    return Promise.resolve({
      errorCode: 0,
      isCaughtUp: true,
      isFenced: true,
      shouldShutDown: false,
    })
  }
  const registration = await BrokerLifecycleManager.register({
    ...OPTIONS,
    channel: { send } as unknown as ControllerChannel,
    directoryIds: ['gone', 'other'],
  })
  atEndOfTest(() => registration.stop())
  await registration.catchUp()
  await expect.poll(() => reported).toEqual([[], ['gone']])
})

test('a start that meets the registration of an earlier run says what it waits for', async () => {
  const reasons: string[] = []
  // The session is over once the start has said something.
  const send = () => {
    const errorCode = reasons.length === 0 ? ERROR_CODES.DUPLICATE_BROKER_REGISTRATION : 0
    return Promise.resolve({ errorCode, brokerEpoch: 7n })
  }
  const { brokerEpoch } = await BrokerLifecycleManager.register({
    ...OPTIONS,
    channel: { send } as unknown as ControllerChannel,
    heartbeatMs: 50,
    registrationMs: 60_000,
    onWait: (reason) => reasons.push(reason),
  })
  expect(brokerEpoch).toBe(7n)
  expect(reasons).toEqual([
    'the controllers still count broker 1 as running: waiting for at most 60 s until the session of an earlier run is over',
  ])
})

test('a broker reports a failed log directory before it asks to be unfenced', async () => {
  const wishes: boolean[] = []
  const send = (_: unknown, { wantFence = true, offlineLogDirs = [] }) => {
    if (offlineLogDirs.length > 0) wishes.push(wantFence)
    return Promise.resolve({ errorCode: 0, brokerEpoch: 1n, isCaughtUp: true, isFenced: wantFence })
  }
  const registration = await BrokerLifecycleManager.register({
    ...OPTIONS,
    channel: { send } as unknown as ControllerChannel,
  })
  atEndOfTest(() => registration.stop())
  await registration.catchUp()
  registration.directoriesFailed(['a'])
  await registration.unfence()
  expect(wishes).toEqual([true, false])
})
