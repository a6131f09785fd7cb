import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { randomUuid } from '../../src/base/bytes/uuid.ts'
import Transactions from '../../src/commands/transactions.ts'
import { STANDARD_AUTHORIZER } from '../../src/server/security/authorizer.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { freePort } from '../support/kafka/free-port.ts'
import { nodeSettings } from '../support/kafka/node-settings.ts'
import { KafkaNode } from '../support/kafka/node.ts'
import { classPath } from '../support/kafka/oracle.ts'
import { callJson } from '../support/protocol/json-requests.ts'
import { runCommand } from '../support/run-command.ts'
import { createAcls, SteppedProducer, UNVERIFIED } from '../support/server/hanging.ts'
import { RawClient } from '../support/server/raw-client.ts'
import { TransactionProgram } from './clients/transaction-client.ts'

/** `transactions --abort-hanging` on a real Kafka with an authorizer. Whoever does not log in is a super user, and `ada` has ACLs. */

const ABORT = ['--abort-hanging', '--execute']
const TIMEOUT_MS = 300_000
const JAVA = ['-Xmx256m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1']
const WAIT = { timeout: 30_000, interval: 200 }

const dir = temporaryDir()
let kafka: KafkaNode
let java: TransactionProgram
let client: RawClient
let bootstrap: string
let asAda: string[]

async function runJava(...argv: string[]): Promise<string> {
  return (await promisify(execFile)('java', [...JAVA, '-cp', await classPath(), ...argv])).stdout
}

beforeAll(async () => {
  const [logDir, config] = [join(dir, 'data'), join(dir, 'server.properties')]
  const base = await nodeSettings([logDir])
  const secured = `127.0.0.1:${await freePort()}`
  const settings = {
    ...base,
    ...UNVERIFIED,
    listeners: `${base['listeners']},SASL_PLAINTEXT://${secured}`,
    'advertised.listeners': `${base['advertised.listeners']},SASL_PLAINTEXT://${secured}`,
    'listener.security.protocol.map':
      'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
    'listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config':
      'org.apache.kafka.common.security.scram.ScramLoginModule required;',
    'authorizer.class.name': STANDARD_AUTHORIZER,
    'super.users': 'User:ANONYMOUS',
    'group.initial.rebalance.delay.ms': '0',
    'offsets.topic.num.partitions': '1',
    'offsets.topic.replication.factor': '1',
    'transaction.state.log.num.partitions': '5',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
  }
  writeFileSync(
    config,
    Object.entries(settings)
      .map(([name, value]) => `${name}=${value}\n`)
      .join(''),
  )
  const user = ['--add-scram', 'SCRAM-SHA-512=[name=ada,password=ada]']
  await runJava('kafka.tools.StorageTool', 'format', '-t', randomUuid(), '-c', config, ...user)
  kafka = new KafkaNode({ root: logDir, config, classPath: await classPath(), java: JAVA })
  await kafka.start()
  java = await TransactionProgram.java()
  bootstrap = (base['advertised.listeners'] ?? '').replace('PLAINTEXT://', '')
  client = await RawClient.connect(Number(bootstrap.split(':')[1]))
  writeFileSync(join(dir, 'password'), 'ada')
  asAda = ['-b', secured, '--sasl-user', 'ada', '--sasl-password-file', join(dir, 'password')]
}, TIMEOUT_MS)

afterAll(async () => {
  await kafka.kill()
  await java.close()
  client.close()
})

async function createTopic(name: string): Promise<void> {
  const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
  await callJson(client, 'CreateTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })
}

/** The exit status, and a line for each transaction. */
async function statuses(...argv: string[]): Promise<(number | string)[]> {
  const { exitStatus, stdout } = await runCommand(Transactions, [...argv, '--json'])
  const { transactions = [] } = JSON.parse(stdout) as {
    transactions?: {
      topic: string
      status: string
      coordinator: { transactionalId: string } | null
    }[]
  }
  return [
    exitStatus,
    ...transactions.map(
      (it) => `${it.topic} ${it.coordinator?.transactionalId ?? '-'} ${it.status}`,
    ),
  ]
}

/** What Kafka's consumer of committed records gets. */
async function committed(topic: string, count: number): Promise<string> {
  return runJava(
    'org.apache.kafka.tools.consumer.ConsoleConsumer',
    ...['--bootstrap-server', bootstrap, '--topic', topic, '--group', topic],
    ...['--from-beginning', '--isolation-level', 'read_committed'],
    ...['--max-messages', String(count), '--timeout-ms', '60000'],
  )
}

test(
  'one command ends what hangs, a consumer goes on, and the live producer commits',
  async () => {
    await createTopic('orders')
    const late = await SteppedProducer.init(client, 'late')
    await late.add('orders')
    await late.end(false)
    await vi.waitFor(async () => {
      const described = await callJson(client, 'DescribeTransactions', 0, {
        transactionalIds: ['late'],
      })
      expect(described).toMatchObject({
        transactionStates: [{ transactionState: 'CompleteAbort' }],
      })
    }, WAIT)
    await late.write('orders')
    const forgotten = new SteppedProducer(client, 'forgotten', 7000)
    await forgotten.write('orders')
    await forgotten.writeOffset('orders', 'orders')
    const producer = await java.open(bootstrap, 'live', TIMEOUT_MS)
    await producer.begin()
    await producer.send('orders', 0, ['first'])
    await producer.commit()
    await producer.begin()
    await producer.send('orders', 0, ['second'])

    const rows = (status: string): (number | string)[] => [
      0,
      `orders late ${status}`,
      `orders - ${status}`,
      'orders live live',
      `__consumer_offsets - ${status}`,
    ]
    expect(await statuses('-b', bootstrap, '--abort-hanging')).toEqual(rows('hanging'))
    expect(await statuses('-b', bootstrap, ...ABORT)).toEqual(rows('aborted'))
    expect(await statuses('-b', bootstrap, ...ABORT)).toEqual([0, 'orders live live'])
    expect(await committed('orders', 1)).toMatch(/^first$/m)
    await producer.commit()
    expect(await committed('orders', 1)).toMatch(/^second$/m)
  },
  TIMEOUT_MS,
)

test(
  'a user aborts only with the ACLs that the docs name',
  async () => {
    await createTopic('refunds')
    const producer = await java.open(bootstrap, 'pay-1', TIMEOUT_MS)
    await producer.begin()
    await producer.send('refunds', 0, ['paid'])
    await new SteppedProducer(client, 'forgotten', 7001).write('refunds')
    const unknown = [1, 'refunds - unknown', 'refunds - unknown']
    const expectSoon = (expected: unknown, ...flags: string[]): Promise<void> =>
      vi.waitFor(async () => expect(await statuses(...asAda, ...flags)).toEqual(expected), WAIT)

    await createAcls(client, 'ada', [
      ['allow', 'alter', 'cluster', 'kafka-cluster'],
      ['allow', 'describe', 'topic', '__transaction_state'],
      ['allow', 'read', 'topic', '__consumer_offsets'],
      ['allow', 'read', 'topic', 'refunds'],
    ])
    await expectSoon(unknown, ...ABORT)
    await createAcls(client, 'ada', [['allow', 'describe', 'transactionalId', '*']])
    await expectSoon([0, 'refunds pay-1 live', 'refunds - aborted'], ...ABORT)
    await createAcls(client, 'ada', [['deny', 'describe', 'transactionalId', 'pay*']])
    await expectSoon([1, 'refunds - unknown'], ...ABORT)
    await producer.commit()
    expect(await committed('refunds', 1)).toMatch(/^paid$/m)
  },
  TIMEOUT_MS,
)
