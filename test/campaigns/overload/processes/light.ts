/**
 * An honest client beside an attack, in a process of its own, so that the attacker's work does not delay it. It asks for the
 * metadata of its topic, appends a record and fetches it, until its parent sends a message.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '../../../../src/kafka/protocol/reader.ts'
import { AttackClient } from '../client.ts'
import { FETCH, METADATA, PRODUCE } from '../exchanges.ts'
import { batch, fetchOf, produceTo } from '../support/requests.ts'

/** How long its requests took. */
export interface LightReport {
  readonly longestMs: number
  readonly failures: number
}

const PAUSE_MS = 10
const TOPIC = 'light'

const client = await AttackClient.connect(Number(process.argv[2]), process.argv.includes('--tls'))
if (process.argv.includes('--sasl')) await client.login('secret')
let fetchOffset = 0n
const all: readonly (() => Promise<number | undefined>)[] = [
  async () => {
    const answer = await client.call(METADATA, 12, {
      ...{ topics: [{ name: TOPIC, topicId: ZERO_UUID }], allowAutoTopicCreation: true },
      ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
    })
    return answer?.topics[0]?.errorCode
  },
  async () => {
    const answer = await client.call(PRODUCE, 9, produceTo([{ name: TOPIC, records: batch(100) }]))
    const partition = answer?.responses[0]?.partitionResponses[0]
    fetchOffset = partition?.baseOffset ?? 0n
    return partition?.errorCode
  },
  async () => {
    const answer = await client.call(FETCH, 12, fetchOf(TOPIC, [0], { fetchOffset }))
    return answer?.responses[0]?.partitions[0]?.errorCode
  },
]
const requests = process.argv.includes('--readOnly') ? all.toSpliced(1, 1) : all
for (const request of requests) {
  while ((await request()) !== 0 && !client.isClosed) await sleep(PAUSE_MS)
}

const waits: number[] = []
let failures = 0
let askedAt: number | undefined
process.on('disconnect', () => process.exit())
process.on('message', () => {
  if (askedAt !== undefined) waits.push(performance.now() - askedAt)
  waits.sort((a, b) => a - b)
  process.send?.({ longestMs: waits.at(-1) ?? 0, failures } satisfies LightReport)
})
process.send?.('ready')
for (;;) {
  for (const request of requests) {
    askedAt = performance.now()
    if ((await request()) !== 0) failures++
    waits.push(performance.now() - askedAt)
    askedAt = undefined
    await sleep(PAUSE_MS)
  }
}
