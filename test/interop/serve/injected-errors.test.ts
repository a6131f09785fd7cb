import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { APIS } from '../../../src/kafka/protocol/api-keys.ts'
import { type Broker, failNext } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { jarPath } from '../../support/kafka/oracle.ts'
import { connectedTo, kafkaOf, senderOf } from '../../support/kafka/test-cluster.ts'
import {
  decoded,
  errorsIn,
  FAILABLE_APIS,
  goldenRequests,
  responseTo,
} from '../../support/server/injected-errors.ts'
import { served } from '../../support/server/served.ts'
import { pythonPath } from '../clients/python-path.ts'

/** The program uses classes of Kafka that change between releases. */
const RELEASE = '4.1.0'
const INJECTED = [
  ['Produce', 'INVALID_RECORD'],
  ['Fetch', 'TOPIC_AUTHORIZATION_FAILED'],
  ['Metadata', 'TOPIC_AUTHORIZATION_FAILED'],
  ['OffsetCommit', 'OFFSET_METADATA_TOO_LARGE'],
] as const

async function linesOf(command: string, args: readonly string[]): Promise<string[]> {
  const { stdout } = await promisify(execFile)(command, args, { cwd: import.meta.dirname })
  return stdout.trim().split('\n')
}

const java = async (...args: string[]): Promise<string[]> =>
  linesOf('java', ['-cp', await jarPath(RELEASE), 'InjectedErrors.java', ...args])

async function kafkajsCall(broker: Broker, clientId: string): Promise<unknown> {
  const kafka = kafkaOf(broker, { clientId })
  if (clientId === 'Produce' || clientId === 'retry') return (await senderOf(kafka))('pear')
  if (clientId === 'Metadata')
    return (await connectedTo(kafka.admin())).fetchTopicMetadata({ topics: ['orders'] })
  const consumer = await connectedTo(kafka.consumer({ groupId: clientId, maxWaitTimeInMs: 50 }))
  const crash = new Promise<Error>((done) =>
    consumer.on('consumer.crash', ({ payload }) => done(payload.error)),
  )
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run({ eachMessage: () => Promise.resolve() })
  if (clientId === 'Fetch') throw await crash
  return consumer.commitOffsets([{ topic: 'orders', partition: 0, offset: '0' }])
}

/** The consumer of kafkajs wraps the broker's error. */
function codeOf({ code, cause }: { code?: number; cause?: object }): number | undefined {
  return code ?? (cause && codeOf(cause))
}

/** Each client returns the error codes that its application got: one for each API, and one for a send that it retries. */
const CLIENTS: Readonly<Record<string, (broker: Broker) => Promise<unknown[]>>> = {
  kafkajs: (broker) =>
    Promise.all(
      [...INJECTED.map(([api]) => api), 'retry'].map((id) =>
        kafkajsCall(broker, id).then(() => 0, codeOf),
      ),
    ),
  librdkafka: async (broker) =>
    linesOf(await pythonPath(), ['injected_errors.py', ...broker.bootstrapServers]),
  'the Java client': (broker) => java('client', ...broker.bootstrapServers),
}

test.each(Object.entries(CLIENTS))('injected errors reach an application of %s', async (_, run) => {
  const broker = await served({ topics: { orders: {} } })
  const retried = broker.intercept('Produce', failNext(1, 'NOT_LEADER_FOR_PARTITION'))
  for (const [api, error] of INJECTED) {
    // The second fetch of the Java client is incremental, and names no partition.
    let passed = api === 'Fetch' ? 1 : 0
    broker.intercept(api, ({ clientId }) =>
      clientId === api && passed-- <= 0 ? { error } : 'pass',
    )
  }
  const codes = INJECTED.map(([, error]) => ERROR_CODES[error])
  expect((await run(broker)).map(Number)).toEqual([...codes, 0])
  expect([retried.calls, broker.logs.logs.get('orders-0')?.log.logEndOffset]).toEqual([2, 1n])
})

/** From these versions on, `getErrorResponse` puts an error at the top, although Kafka's handler reports it further down. */
const DEEPER_FROM: Readonly<Record<string, number>> = {
  AddPartitionsToTxn: 4,
  Fetch: 7,
  Metadata: 13,
}

test("an error stands where Kafka's own error response has it", async () => {
  const requests = FAILABLE_APIS.flatMap((api) =>
    Array.from(goldenRequests(api), ([version, base64]) => ({ api, version, base64 })),
  ).filter(({ api, version }) => version < (DEEPER_FROM[api] ?? Infinity))
  const file = join(temporaryDir(), 'requests')
  const lines = requests.map(({ api, version, base64 }) => `${APIS[api].key} ${version} ${base64}`)
  writeFileSync(file, lines.join('\n'))
  const [broker, responses] = [await served(), await java('responses', file)]
  const compared = new Set<string>()
  for (const [i, { api, version }] of requests.entries()) {
    if (responses[i] === '-') continue
    // Kafka's response to these versions has no error at all.
    if (api === 'DescribeLogDirs' && version < 3) continue
    compared.add(api)
    const ours = errorsIn(await responseTo(broker, [api, version], 'NOT_COORDINATOR'))
    const kafkas = errorsIn(decoded(`${api}Response`, version, responses[i]))
    expect.soft(ours, `${api} ${version}`).toEqual(kafkas)
  }
  expect(FAILABLE_APIS.filter((api) => !compared.has(api))).toEqual([])
})
