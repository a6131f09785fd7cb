import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import { BrokerRefusedError } from '../../base/errors.ts'
import { type Cluster, isRetriable } from './cluster.ts'
import { INIT_PRODUCER_ID } from './exchanges.ts'
import { refusal } from './refusal.ts'

export interface Producer {
  readonly producerId: bigint
  readonly producerEpoch: number
}

/**
 * Gets a new producer id from the cluster. Returns undefined if idempotence is off, or if the
 * cluster refuses with an error that is not retriable, as a Kafka before 2.8 does to a user without
 * IDEMPOTENT_WRITE.
 */
export async function newProducer(cluster: Cluster): Promise<Producer | undefined> {
  if (!cluster.settings.isIdempotent) return undefined
  const attempt = async (): Promise<Producer> => {
    const {
      errorCode,
      producerId = -1n,
      producerEpoch,
    } = await cluster.sendToAny(INIT_PRODUCER_ID, {
      transactionalId: null,
      transactionTimeoutMs: 0x7fffffff,
      producerId: -1n,
      producerEpoch: -1,
      enable2Pc: false,
      keepPreparedTxn: false,
    })
    if (errorCode === ERROR_CODES.NONE) return { producerId, producerEpoch }
    throw refusal(errorName(errorCode), `${cluster.bootstrap} gives out no producer id`)
  }
  return cluster.retrying(attempt).catch((error: unknown) => {
    if (error instanceof BrokerRefusedError && !isRetriable(error)) return undefined
    throw error
  })
}
