import { Consumer, Producer, stringSerializers, type Message } from '@platformatic/kafka'
import { setTimeout as sleep } from 'node:timers/promises'

/**
 * `@platformatic/kafka` as a copier of a topic; see ../../oracle/Copier.java.
 *
 *   copier.ts BOOTSTRAP ID GROUP PROTOCOL FROM TO     until it is killed
 *
 * This client does not wait for offsets that an open transaction holds. So each partition has a transactional id, whoever
 * copies it: beginning a transaction ends what another copier has left open, and only then is the committed offset asked for.
 */
const [bootstrap = '', clientId = '', groupId = '', protocol, from = '', to = ''] =
  process.argv.slice(2)
const MAX_BYTES = 2000
const PAUSE_MS = 20
const client = { clientId, bootstrapBrokers: bootstrap.split(','), retries: 3, retryDelay: 200 }

for (;;) {
  const consumer = new Consumer({
    ...{ ...client, groupId, isolationLevel: 1, maxWaitTime: 100 },
    ...(protocol === 'consumer'
      ? { groupProtocol: 'consumer' as const }
      : { sessionTimeout: 6000, heartbeatInterval: 500 }),
  })
  try {
    // Nobody reads this stream. It makes the consumer a member of the group, which has partitions.
    const stream = await consumer.consume({ topics: [from], autocommit: false })
    stream.on('error', () => undefined)
    for (;;) {
      const own = consumer.assignments?.find(({ topic }) => topic === from)?.partitions ?? []
      for (const partition of own) await copy(consumer, partition)
      await sleep(PAUSE_MS)
    }
  } catch (error) {
    console.error('starts again after', error)
  }
  await new Promise<void>((done) => consumer.close(true, () => done()))
}

/** Copies what one fetch returns in one transaction. */
async function copy(consumer: Consumer, partition: number): Promise<void> {
  const producer = new Producer({
    ...client,
    idempotent: true,
    transactionalId: `${groupId}-${partition}`,
    // By default it names producer 0 in epoch 0.
    producerId: -1n,
    producerEpoch: -1,
    serializers: stringSerializers,
  })
  try {
    const transaction = await producer.beginTransaction()
    const topics = [{ topic: from, partitions: [partition] }]
    const offset = (await consumer.listCommittedOffsets({ topics })).get(from)?.[partition] ?? -1n
    if (offset < 0n) throw new Error(`${from}-${partition} has no committed offset`)
    const { values, next } = await read(consumer, partition, offset)
    if (values.length === 0) return
    await transaction.send({ messages: values.map((value) => ({ topic: to, partition, value })) })
    await transaction.addConsumer(consumer)
    // Of no member: for members of a `consumer` group it names a generation that is not their epoch.
    const coordinatorId = await consumer.findGroupCoordinator()
    const metadata = { consumer: { groupId, generationId: -1, memberId: '', coordinatorId } }
    const last = { topic: from, partition, offset: next - 1n, metadata }
    await transaction.addOffset(last as unknown as Message<string, string, string, string>)
    await transaction.commit()
  } finally {
    await new Promise<void>((done) => producer.close(true, () => done()))
  }
}

/** The values at and after an offset, and the offset after them. */
async function read(
  consumer: Consumer,
  partition: number,
  fetchOffset: bigint,
): Promise<{ values: string[]; next: bigint }> {
  const topic = (await consumer.metadata({ topics: [from] })).topics.get(from)
  const wanted = {
    ...{ partition, fetchOffset, partitionMaxBytes: MAX_BYTES },
    ...{ currentLeaderEpoch: -1, lastFetchedEpoch: -1 },
  }
  const { responses } = await consumer.fetch({
    node: topic?.partitions[partition]?.leader ?? -1,
    topics: [{ topicId: topic?.id ?? '', partitions: [wanted] }],
  })
  const values: string[] = []
  let next = fetchOffset
  for (const { firstOffset, records } of responses[0]?.partitions[0]?.records ?? []) {
    for (const { offsetDelta, value } of records) {
      const offset = firstOffset + BigInt(offsetDelta)
      if (offset < next) continue
      values.push(String(value))
      next = offset + 1n
    }
  }
  return { values, next }
}
