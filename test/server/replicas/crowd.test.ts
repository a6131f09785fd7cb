import { expect, it, vi } from 'vitest'
import { PRODUCE_REQUEST } from '../../../src/kafka/protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../../../src/kafka/protocol/messages/produce-response.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import type { WriteJob } from '../../../src/storage/files/background-writer.ts'
import { WriterThread } from '../../../src/storage/files/writer-thread.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'

const PRODUCE = { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE }
const PRODUCERS = 9
const BATCHES = 4
const VALUE_BYTES = 32 * 1024

/** Coordinators finish a transaction after they have answered. */
async function whenNotBusy<Answer extends { readonly errorCode?: unknown }>(
  call: () => Promise<Answer>,
): Promise<Answer> {
  for (;;) {
    const answer = await call()
    if (answer.errorCode === ERROR_CODES.CONCURRENT_TRANSACTIONS) continue
    expect(answer.errorCode).toBe(0)
    return answer
  }
}

it('a log has each acknowledged batch of a crowd once, if another thread writes them', async () => {
  const broker = await served({
    topics: { orders: { config: { 'segment.bytes': '1048576' } } },
    brokerConfig: { 'transaction.state.log.num.partitions': '1' },
  })
  const log = broker.logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  const { writer } = log.segments[0]?.file ?? {}
  if (!(writer instanceof WriterThread)) expect.fail('no thread')
  // As with a disk that is behind all the time.
  const takes = writer.shouldTake.bind(writer)
  vi.spyOn(writer, 'shouldTake').mockImplementation((length) => {
    writer.noteWrite(Infinity)
    return takes(length)
  })
  const write = vi.spyOn(writer, 'write')
  await expect.poll(() => writer.shouldTake(VALUE_BYTES)).toBe(true)

  const sent: { offset: bigint; key: string; isAborted: boolean }[] = []
  const produce = async (index: number): Promise<void> => {
    const client = await connected(broker)
    const transactionalId = index % 3 === 0 ? null : `payer-${index}`
    if (transactionalId !== null) {
      await callJson(client, 'FindCoordinator', 3, { keyType: 1, key: transactionalId })
    }
    const init = { transactionalId, transactionTimeoutMs: 60_000 }
    let ids = await whenNotBusy(() => callJson(client, 'InitProducerId', 5, init))
    for (let i = 0; i < BATCHES; i++) {
      const [producerId, producerEpoch] = [Number(ids['producerId']), Number(ids['producerEpoch'])]
      const key = `${index}/${i}`
      const isTransactional = transactionalId !== null
      const builder = new BatchBuilder({
        producerId: BigInt(producerId),
        producerEpoch,
        baseSequence: isTransactional ? i % 2 : i,
        isTransactional,
      })
      const value = Buffer.alloc(VALUE_BYTES, key)
      builder.append(BigInt(Date.now()), { key: Buffer.from(key), value })
      const partitionData = [{ index: 0, records: builder.build() ?? null }]
      const topicData = [{ name: 'orders', topicId: ZERO_UUID, partitionData }]
      const send = async () => {
        const request = { transactionalId, acks: -1, timeoutMs: 30_000, topicData }
        const { responses } = await client.call(PRODUCE, 12, request)
        return responses[0]?.partitionResponses[0] ?? expect.fail('no answer')
      }
      const { baseOffset } = await whenNotBusy(send)
      if (i === 1) expect((await send()).baseOffset).toBe(baseOffset)
      const isAborted = isTransactional && (index + (i >> 1)) % 2 === 0
      sent.push({ offset: baseOffset, key, isAborted })
      if (!isTransactional || i % 2 === 0) continue
      const end = { transactionalId, producerId, producerEpoch, committed: !isAborted }
      ids = await whenNotBusy(() => callJson(client, 'EndTxn', 5, end))
    }
  }
  await Promise.all(Array.from({ length: PRODUCERS }, (_, index) => produce(index)))
  await expect.poll(() => log.logEndOffset - log.lastStableOffset).toBe(0n)

  const read = (isolation: 'log_end' | 'read_committed'): string[] => {
    const found: string[] = []
    for (const batch of log.batches({ isolation })) {
      batch.ensureValid()
      for (const { offset, key, value } of batch.isControl ? [] : batch.records()) {
        expect(value?.equals(Buffer.alloc(VALUE_BYTES, String(key)))).toBe(true)
        found.push(`${offset} ${String(key)}`)
      }
    }
    return found
  }
  const lineOf = ({ offset, key }: (typeof sent)[number]): string => `${offset} ${key}`
  sent.sort((a, b) => Number(a.offset - b.offset))
  expect(read('log_end')).toEqual(sent.map(lineOf))
  expect(read('read_committed')).toEqual(sent.filter(({ isAborted }) => !isAborted).map(lineOf))
  expect(log.segments.map(({ file }) => file.size())).toEqual(log.segments.map(({ size }) => size))
  // The event loop writes a batch that begins a segment.
  const outcomes = write.mock.results.map(({ value }) => (value as WriteJob).stop())
  expect(outcomes).toEqual(Array(sent.length - log.segments.length + 1).fill('written'))
})
