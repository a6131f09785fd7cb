import { Producer, stringSerializers } from '@platformatic/kafka'
import type { TransactionClient, TransactionSession } from '../transaction-client.ts'

/**
 * @platformatic/kafka adds partitions by the form of the request that brokers use. It ends transactions by EndTxn 5 but does
 * not take over the epoch of the answer, so every transaction needs its own producer.
 */
export class PlatformaticTransactions implements TransactionClient {
  /** It commits offsets of messages that its own consumer has read, not of any others. */
  readonly sendsOffsets = false

  open(bootstrap: string, transactionalId: string): Promise<TransactionSession> {
    const producers: Producer<string, string, string, string>[] = []
    let transaction: Awaited<ReturnType<(typeof producers)[0]['beginTransaction']>> | undefined
    return Promise.resolve({
      begin: async () => {
        const producer = new Producer({
          clientId: 'transactions',
          bootstrapBrokers: [bootstrap],
          idempotent: true,
          transactionalId,
          // By default it names producer 0 in epoch 0.
          producerId: -1n,
          producerEpoch: -1,
          serializers: stringSerializers,
        })
        producers.push(producer)
        transaction = await producer.beginTransaction()
      },
      send: async (topic, partition, values) => {
        await transaction?.send({ messages: values.map((value) => ({ topic, partition, value })) })
      },
      sendOffset: () => Promise.reject(new Error('not by this client')),
      commit: async () => transaction?.commit(),
      abort: async () => transaction?.abort(),
      close: async () => {
        for (const producer of producers) {
          await new Promise<void>((resolve) => producer.close(true, () => resolve()))
        }
      },
    })
  }

  close(): Promise<void> {
    return Promise.resolve()
  }
}
