import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import { errorName } from '../../../src/base/error-codes.ts'
import { BrokerUnreachableError } from '../../../src/base/errors.ts'
import { ALTER_PARTITION_REASSIGNMENTS_REQUEST } from '../../../src/kafka/protocol/messages/alter-partition-reassignments-request.ts'
import { ALTER_PARTITION_REASSIGNMENTS_RESPONSE } from '../../../src/kafka/protocol/messages/alter-partition-reassignments-response.ts'
import { DELETE_TOPICS_REQUEST } from '../../../src/kafka/protocol/messages/delete-topics-request.ts'
import { DELETE_TOPICS_RESPONSE } from '../../../src/kafka/protocol/messages/delete-topics-response.ts'
import { ELECT_LEADERS_REQUEST } from '../../../src/kafka/protocol/messages/elect-leaders-request.ts'
import { ELECT_LEADERS_RESPONSE } from '../../../src/kafka/protocol/messages/elect-leaders-response.ts'

/** What an administrator asks any of the brokers for. */

const TIMEOUT_MS = 30_000
const PREFERRED = 0
const REASSIGNMENTS = {
  request: ALTER_PARTITION_REASSIGNMENTS_REQUEST,
  response: ALTER_PARTITION_REASSIGNMENTS_RESPONSE,
  lastVersion: 0,
}
const DELETE_TOPICS = {
  request: DELETE_TOPICS_REQUEST,
  response: DELETE_TOPICS_RESPONSE,
  lastVersion: 5,
}
const ELECTIONS = {
  request: ELECT_LEADERS_REQUEST,
  response: ELECT_LEADERS_RESPONSE,
  lastVersion: 2,
}

/** Until the brokers know that one of them has died, it may be asked. */
async function ask<T>(bootstrap: string, question: (cluster: Cluster) => Promise<T>): Promise<T> {
  for (const end = Date.now() + TIMEOUT_MS; ; await sleep(500)) {
    let cluster: Cluster | undefined
    try {
      cluster = await Cluster.connect({ bootstrap })
      return await question(cluster)
    } catch (error) {
      if (!(error instanceof BrokerUnreachableError) || Date.now() > end) throw error
    } finally {
      await cluster?.close()
    }
  }
}

/** @returns the name of an error; `NONE` if the controllers have begun to do it */
export function reassign(
  bootstrap: string,
  topic: string,
  partitionIndex: number,
  replicas: readonly number[],
): Promise<string> {
  return ask(bootstrap, async (cluster) => {
    const { responses, errorCode } = await cluster.sendToAny(REASSIGNMENTS, {
      timeoutMs: TIMEOUT_MS,
      allowReplicationFactorChange: true,
      topics: [{ name: topic, partitions: [{ partitionIndex, replicas }] }],
    })
    return errorName(errorCode || (responses[0]?.partitions[0]?.errorCode ?? 0))
  })
}

/** Lets the first replica of each partition lead. */
export async function electPreferred(bootstrap: string): Promise<void> {
  await ask(bootstrap, (cluster) =>
    cluster.sendToAny(ELECTIONS, {
      ...{ electionType: PREFERRED, topicPartitions: null, timeoutMs: TIMEOUT_MS },
    }),
  )
}

/** @returns the name of an error */
export function deleteTopic(bootstrap: string, topic: string): Promise<string> {
  return ask(bootstrap, async (cluster) => {
    const { responses } = await cluster.sendToAny(DELETE_TOPICS, {
      ...{ topicNames: [topic], topics: [], timeoutMs: TIMEOUT_MS },
    })
    return errorName(responses[0]?.errorCode ?? 0)
  })
}
