import { execFileSync } from 'node:child_process'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it, test } from 'vitest'
import { livePartitions } from '../../src/sources/locate/cluster/nodes.ts'
import { walkToEnd } from '../../src/sources/operation.ts'
import { readNodeGroups } from '../../src/operations/groups/list-groups.ts'
import { summarizeTopics, type NodeTopics } from '../../src/operations/summary/topics.ts'
import { transactionStateWithoutScan } from '../../src/operations/transactions/run.ts'
import { transactionalIdsOf } from '../../src/operations/transactions/transactional-ids.ts'
import { DESCRIBE_SHARE_GROUP_OFFSETS_REQUEST } from '../../src/kafka/protocol/messages/describe-share-group-offsets-request.ts'
import {
  DESCRIBE_SHARE_GROUP_OFFSETS_RESPONSE,
  type DescribeShareGroupOffsetsResponse,
} from '../../src/kafka/protocol/messages/describe-share-group-offsets-response.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { sourceAt } from '../support/dirs/on-disk.ts'
import { part } from '../support/part.ts'
import { RawClient } from '../support/server/raw-client.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'

/**
 * `topics`, `groups` and `transactions` against what a broker of Kafka, started on a copy of the same root, answers to the Java
 * admin client. `KAFKATS_ROOT` names another root, and `KAFKATS_ROOT_RELEASE` the release of its broker.
 */
const { KAFKATS_ROOT: OTHER, KAFKATS_ROOT_RELEASE } = process.env
const ROOTS: readonly (readonly [release: string | undefined, logDir: string])[] =
  OTHER === undefined
    ? [
        ['4.1.0', join(FIXTURES, 'broker-4.1.0')],
        ...['4.2.1', '4.3.1', '4.4.0'].map((release) => [release, unpacked(release)] as const),
      ]
    : [[KAFKATS_ROOT_RELEASE, OTHER]]

/** The log directory of a release in `fixtures/versions`. */
function unpacked(release: string): string {
  const dir = temporaryDir()
  execFileSync('tar', ['-xzf', join(FIXTURES, `versions/${release}.tar.gz`), '-C', dir])
  return join(dir, release, 'clean')
}

/** The directories are old; nothing of them may expire, transactions neither. */
const SETTINGS = [
  'offsets.retention.minutes=52560000',
  'log.retention.ms=-1',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms=86400000',
]

let broker: KafkaBroker | undefined
let admin: KafkaOracle | undefined
afterEach(async () => {
  await admin?.close()
  await broker?.stop()
})

function topicsIn(logDir: string): NodeTopics['topics'] {
  const walk = summarizeTopics(sourceAt([logDir]).node(), { count: false, internal: true })
  for (;;) {
    const step = walk.next()
    if (step.done === true) return step.value.topics
  }
}

test.each(part(ROOTS, 2))(
  'a root of %s says of itself what its broker says',
  async (release, dir) => {
    const directory = temporaryDir()
    const logDir = join(directory, 'data')
    cpSync(dir, logDir, { recursive: true })
    const path = sourceAt([dir]).node()
    const { groups, errors } = await walkToEnd(readNodeGroups(path, 0n))
    expect(errors).toEqual([])
    const partitions = livePartitions(path).filter(({ topic }) => topic !== '__cluster_metadata')
    const ids = partitions
      .filter(({ topic }) => topic === '__transaction_state')
      .flatMap((partition) => transactionalIdsOf(partition))
    const open = partitions.flatMap((partition) =>
      transactionStateWithoutScan(partition).result.open.map(({ producerId, firstOffset }) => [
        `${partition.name} ${producerId}`,
        Number(firstOffset),
      ]),
    )
    const ours = {
      topics: Object.fromEntries(
        topicsIn(dir)
          .filter(({ topic }) => topic !== '__cluster_metadata')
          .map((each) => [
            each.topic,
            { id: each.topicId, partitions: each.partitions, settings: each.settings },
          ]),
      ),
      groups: Object.fromEntries(
        groups.map(({ groupId, type, state, members, offsets }) => {
          const committed = offsets
            .filter(({ problem }) => problem !== 'uncommitted')
            .map(({ topic, partition, offset, logEndOffset }) => [
              `${topic}-${partition}`,
              { offset: Number(offset), end: Number(logEndOffset) },
            ])
          const hasOffsets = type === 'Classic' || type === 'Consumer'
          return [
            groupId,
            {
              ...{ type, state },
              ...(hasOffsets && {
                members: members.map(({ clientId, clientHost: host, partitions }) => {
                  return { clientId, host, partitions }
                }),
                offsets: Object.fromEntries(committed) as unknown,
              }),
            },
          ]
        }),
      ),
      transactions: Object.fromEntries(
        ids.map(({ transactionalId, producerId, producerEpoch: epoch, state, ...id }) => [
          transactionalId,
          {
            ...{ producerId: Number(producerId), state, epoch },
            ...{ timeoutMs: id.timeoutMs, partitions: id.partitions },
          },
        ]),
      ),
      open: Object.fromEntries(open) as unknown,
    }
    broker = await KafkaBroker.over(directory, logDir, release, { settings: SETTINGS })
    await broker.start()
    admin = await KafkaOracle.start('RootAnswers')
    const answers = await admin.ask({ cmd: 'ask', bootstrap: broker.bootstrap })
    expect(ours).toEqual({
      topics: answers['topics'],
      groups: answers['groups'],
      transactions: answers['transactions'],
      open: answers['open'],
    })
  },
)

it('a share group is where its broker says, with the same lag', async () => {
  const dir = temporaryDir()
  const logDir = join(dir, 'data')
  cpSync(join(FIXTURES, 'share-groups'), logDir, { recursive: true })
  const group = (await walkToEnd(readNodeGroups(sourceAt([logDir]).node(), 0n))).groups.find(
    ({ type }) => type === 'Share',
  )
  broker = await KafkaBroker.over(dir, logDir, '4.4.0', { settings: SETTINGS })
  await broker.start()
  const client = await RawClient.connect(Number(broker.bootstrap.split(':')[1]))
  const messages = {
    request: DESCRIBE_SHARE_GROUP_OFFSETS_REQUEST,
    response: DESCRIBE_SHARE_GROUP_OFFSETS_RESPONSE,
  }
  const asked = { groups: [{ groupId: group?.groupId ?? '', topics: null }] }
  let groups: DescribeShareGroupOffsetsResponse['groups'] = []
  // It loads its groups after it has started.
  await expect
    .poll(async () => ({ groups } = await client.call(messages, 1, asked)), { timeout: 60_000 })
    .toMatchObject({ groups: [{ errorCode: 0, errorMessage: null }] })
  client.close()
  const theirs = groups.flatMap(({ topics }) =>
    topics.flatMap(({ topicName, partitions }) =>
      partitions.map(({ partitionIndex, startOffset, leaderEpoch, lag }) => {
        return [`${topicName}-${partitionIndex}`, startOffset, leaderEpoch, lag] as const
      }),
    ),
  )
  expect(theirs).toHaveLength(4)
  const ours = group?.offsets.map(({ topic, partition, offset, leaderEpoch, lag }) => {
    return [`${topic}-${partition}`, offset, leaderEpoch, lag]
  })
  expect(ours).toEqual(theirs.toSorted(([a], [b]) => (a < b ? -1 : 1)))
})
