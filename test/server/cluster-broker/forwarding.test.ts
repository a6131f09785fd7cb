import { expect, test, vi } from 'vitest'
import { ControllerChannel } from '../../../src/server/cluster-broker/controller-channel.ts'
import { ENVELOPE } from '../../../src/server/cluster-broker/exchanges.ts'
import { APIS } from '../../../src/kafka/protocol/api-keys.ts'
import { ENVELOPE_RESPONSE } from '../../../src/kafka/protocol/messages/envelope-response.ts'
import { Connection } from '../../../src/server/network/connection.ts'
import { requestLane } from '../../../src/server/scheduling/lanes.ts'
import type { Broker } from '../../../src/server/broker.ts'
import type { ObservedMetadata } from '../../../src/server/cluster-broker/observed-metadata.ts'
import { started } from '../../support/kafka/mini-cluster.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected } from '../../support/server/served.ts'

/** Asks for a topic with so many settings of 16 KiB. */
async function create(
  broker: Broker,
  name: string,
  count = 0,
): Promise<{ readonly answer: Promise<string>; readonly leave: () => void }> {
  const client = await connected(broker)
  const value = 'x'.repeat(2 ** 14)
  const configs = Array.from({ length: count }, (_, i) => ({ name: `${i}`, value }))
  const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs }]
  const answer = callJson(client, 'CreateTopics', 5, { topics, timeoutMs: 1000 }).then(
    () => 'answered',
    () => 'closed',
  )
  return { answer, leave: () => client.socket.resetAndDestroy() }
}

/** A broker that knows of no controller that leads until `elect`. */
async function duringElection(): Promise<{
  controller: MiniController
  broker: Broker
  elect: () => void
}> {
  const controller = await MiniController.start()
  const broker = await started(controller)
  const leader = vi.spyOn(broker.services.metadata as ObservedMetadata, 'controller', 'get')
  leader.mockReturnValue(undefined)
  return { controller, broker, elect: () => leader.mockRestore() }
}

function envelopesOf({ mock }: { mock: { calls: unknown[][] } }): number[] {
  return mock.calls.flatMap(([exchange], i) => (exchange === ENVELOPE ? [i] : []))
}

test('requests whose clients have left wait no longer for the controllers', async () => {
  const { controller, broker, elect } = await duringElection()
  using ask = vi.spyOn(ControllerChannel.prototype, 'send')
  const asked = []
  for (const name of ['first', 'second', 'third', 'fourth']) {
    asked.push(await create(broker, name))
    await expect.poll(() => envelopesOf(ask)).toHaveLength(asked.length)
  }
  asked[0]?.leave()
  asked[2]?.leave()
  const states = (): unknown => envelopesOf(ask).map((i) => ask.mock.settledResults[i]?.type)
  try {
    await expect.poll(states).toMatchObject({ 0: 'rejected', 2: 'rejected' })
  } finally {
    elect()
  }
  expect([await asked[1]?.answer, await asked[3]?.answer]).toEqual(['answered', 'answered'])
  expect(controller.creations.map(({ name }) => name)).toEqual(['second', 'fourth'])
})

test('at most 32 MiB of requests wait for the controllers', async () => {
  const { broker, elect } = await duringElection()
  using ask = vi.spyOn(ControllerChannel.prototype, 'send')
  const asked = []
  for (const name of ['a', 'b', 'c', 'd']) asked.push(await create(broker, name, 511))
  await expect.poll(() => envelopesOf(ask)).toHaveLength(4)
  const { answer } = await create(broker, 'refused', 8)
  let outcome: string | undefined
  void answer.then((settled) => (outcome = settled))
  await vi.waitUntil(() => outcome !== undefined || envelopesOf(ask).length > 4, 60_000)
  elect()
  expect(await answer).toBe('closed')
  for (const each of asked) expect(await each.answer).toBe('answered')
  expect(await (await create(broker, 'later', 8)).answer).toBe('answered')
})

test('a request whose answer cannot be read is not sent again', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller)
  using write = vi.spyOn(ENVELOPE_RESPONSE, 'write')
  write.mockImplementationOnce((writer) => void writer.unsignedVarint(1000))
  expect(await (await create(broker, 'first')).answer).toBe('closed')
  expect(await (await create(broker, 'second')).answer).toBe('answered')
  expect(write).toHaveBeenCalledTimes(2)
})

test('a lane that is stopped gets four more answers of the controllers, and others go on', async () => {
  const { controller, broker, elect } = await duringElection()
  using release = vi.spyOn(Connection.prototype, 'releaseFrame')
  const asked = []
  for (const name of 'abcdef') {
    release.mockClear()
    asked.push(await create(broker, name))
    await expect.poll(() => release).toHaveBeenCalledWith(expect.any(Number))
  }
  const goOn = requestLane(APIS.CreateTopics.key, 0, true).pause()
  try {
    elect()
    await asked[3]?.answer
    await (
      await create(broker, 'L', 1)
    ).answer
    expect(controller.creations.map(({ name }) => name).join('')).toBe('abcdL')
  } finally {
    goOn()
  }
  for (const each of asked) expect(await each.answer).toBe('answered')
})

test('a long answer of the controllers arrives unchanged', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller)
  const long = Buffer.alloc(9e6, 'eleven byte')
  controller.editAnswer = () => long
  using ask = vi.spyOn(ControllerChannel.prototype, 'send')
  await (
    await create(broker, 'long')
  ).answer
  const { responseData } = ask.mock.settledResults[envelopesOf(ask)[0] ?? -1]?.value as {
    responseData: Buffer
  }
  expect(responseData.equals(long)).toBe(true)
})
