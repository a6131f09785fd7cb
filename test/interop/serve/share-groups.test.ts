/** Kafka 4.4 and kafkats take turns with a share group that has records in flight, and Java's share consumer reads from kafkats. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { startBroker } from '../../../src/server/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { KafkaBroker } from '../../support/kafka/broker.ts'
import { freePort } from '../../support/kafka/free-port.ts'
import { jarPath } from '../../support/kafka/oracle.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { RawClient } from '../../support/server/raw-client.ts'
import { ShareConversation, type ShareTarget } from '../../support/server/share-conversation.ts'

const RELEASE = '4.4.0'
const WAIT = { timeout: 40_000, interval: 100 }

/** With these settings, each turn writes snapshots, and the log of the state is pruned. */
const SETTINGS = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.snapshot.update.records.per.snapshot': '3',
  'share.coordinator.state.topic.prune.interval.ms': '300',
}

function targetAt(port: number): ShareTarget {
  return { port, wait: sleep, settle: () => sleep(50), maxWaitMs: 500 }
}

async function stateLogStart(port: number): Promise<number> {
  const client = await RawClient.connect(port)
  const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -2 }]
  const topics = [{ name: '__share_group_state', partitions }]
  const answer = await callJson(client, 'ListOffsets', 7, {
    replicaId: -1,
    isolationLevel: 0,
    topics,
  })
  client.close()
  return Number(/"offset":(-?\d+)/.exec(JSON.stringify(answer))?.[1])
}

/** Finishes the ten records that the previous turn has left in flight, and leaves ten of its own. */
async function takeTurn(port: number, turn: number): Promise<void> {
  const group = await ShareConversation.open(targetAt(port), 'g')
  // The connections stay open until the kill, because their end would release the records.
  atEndOfTest(() => group[Symbol.dispose]())
  const says = async (command: string, answer = ''): Promise<void> =>
    expect(await group.run(command), `turn ${turn}: ${command}`).toBe(answer)
  const at = (offset: number): number => 10 * turn + offset
  if (turn === 0) {
    await says('topic t 1')
    await says('config share.auto.offset.reset=earliest')
    await says('a join t')
    await expect.poll(() => group.run('a fetch t0'), WAIT).toBe('t0')
  } else {
    await says('use t')
    await expect.poll(() => group.run('describe'), WAIT).toBe('Stable a')
    await expect.poll(() => group.run('lag t0'), WAIT).toBe('t0 lag 6')
    await says('a join t')
    const acquired: string[] = []
    const fetchMore = async (): Promise<string[]> => {
      const answer = await group.run('a fetch t0 maxRecords=1 shareAcquireMode=1')
      acquired.push(...(answer.match(/\d+#\d/g) ?? []))
      return acquired
    }
    // The deliveries that the kill has interrupted do not count.
    const left = [
      [-8, 3],
      [-6, 1],
      [-5, 2],
      [-3, 1],
      [-2, 1],
      [-1, 1],
    ] as const
    await expect.poll(fetchMore, WAIT).toEqual(left.map(([n, count]) => `${at(n)}#${count}`))
    await says('a fetch', 'nothing')
    for (const [n] of left) await says(`a ack t0:${at(n)}=A`, 't0')
    await says('lag t0', 't0 lag 0')
  }
  const logStart = await stateLogStart(port)
  await says('produce t0 10')
  const batch = `${at(0)}-${at(9)}`
  await says('a fetch', `t0 ${batch}#1 in ${batch}`)
  for (const [n, type] of [
    [0, 'A'],
    [1, 'A'],
    [2, 'R'],
    [3, 'X'],
    [5, 'R'],
    [6, 'A'],
  ] as const) {
    await says(`a ack t0:${at(n)}=${type}`, 't0')
  }
  await says('a fetch', `t0 ${at(2)}#2 ${at(5)}#2 in ${batch}`)
  await says(`a ack t0:${at(2)}=R`, 't0')
  await expect.poll(() => stateLogStart(port), WAIT).toBeGreaterThan(logStart)
}

test.each([
  ['Kafka', 'kafkats', 'Kafka'],
  ['kafkats', 'Kafka', 'kafkats'],
])(
  'a share group goes from %s to %s and back to %s',
  async (...sides) => {
    const [dir, port] = [temporaryDir(), await freePort()]
    const logDir = join(dir, 'data')
    const settings = [
      ...Object.entries(SETTINGS).map(([name, value]) => `${name}=${value}`),
      'share.coordinator.state.topic.replication.factor=1',
      'share.coordinator.state.topic.min.isr=1',
    ]
    for (const [turn, side] of sides.entries()) {
      if (side === 'kafkats') {
        await using broker = await startBroker({ dir: logDir, port, brokerConfig: SETTINGS })
        await takeTurn(port, turn)
        await broker.halt('crash')
      } else {
        const kafka = await (turn === 0
          ? KafkaBroker.format(dir, { release: RELEASE, settings, port })
          : KafkaBroker.over(dir, logDir, RELEASE, { settings, port }))
        atEndOfTest(() => kafka.kill())
        await kafka.start()
        await takeTurn(port, turn)
        await kafka.kill()
      }
    }
  },
  240_000,
)

test("Java's share consumer releases a record until its limit", async () => {
  await using broker = await startBroker()
  using group = await ShareConversation.open(targetAt(broker.address.port), 'g')
  for (const command of ['topic t 1', 'config share.auto.offset.reset=earliest', 'produce t0 1']) {
    await group.run(command)
  }
  const { stdout } = await promisify(execFile)('java', [
    ...['-XX:TieredStopAtLevel=1', '-cp', await jarPath(RELEASE)],
    'org.apache.kafka.tools.consumer.ConsoleShareConsumer',
    ...['--bootstrap-server', broker.bootstrapServers.join(), '--group', 'g', '--topic', 'g.t'],
    ...['--release', '--max-messages', '5', '--formatter-property', 'print.delivery=true'],
  ])
  expect(stdout.match(/Delivery:\d/g)).toEqual([1, 2, 3, 4, 5].map((count) => `Delivery:${count}`))
  expect(await group.run('lag t0')).toBe('t0 lag 0')
}, 120_000)
