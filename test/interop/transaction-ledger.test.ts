import { expect, test } from 'vitest'
import Read from '../../src/commands/read.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'
import { SEED } from '../support/part.ts'
import { runCommand } from '../support/run-command.ts'
import {
  PARTITIONS,
  producerAt,
  TOPIC,
  TRANSACTIONAL_IDS,
  writeLedger,
} from '../support/transaction-ledger.ts'

test('a read of a killed node gives what its consumers get once Kafka has aborted the open transactions', async () => {
  const { disks, entries } = await writeLedger(SEED)
  const read = async (...source: string[]): Promise<string[]> => {
    const flags = ['--topic', TOPIC, '--template', '%p %o %s\\n']
    const { exitStatus, stdout, stderr } = await runCommand(Read, [...source, ...flags])
    expect(exitStatus, stderr).toBe(0)
    // The partitions of one disk come together.
    return stdout
      .trimEnd()
      .split('\n')
      .sort((a, b) => parseInt(a) - parseInt(b))
  }
  const before = await read(...disks)
  expect(before).toHaveLength(entries.filter(({ outcome }) => outcome === 'committed').length)

  const kafka = await KafkaBroker.over(temporaryDir(), disks[0], undefined, {
    settings: [`log.dirs=${disks.join()}`],
  })
  const clients = await KafkaOracle.start('KafkaClients')
  atEndOfTest(() => clients.close())
  atEndOfTest(() => kafka.kill())
  await kafka.start()
  const { bootstrap } = kafka
  // A new producer makes the coordinator abort the transaction of the old one.
  for (const id of TRANSACTIONAL_IDS) {
    const producer = producerAt(bootstrap, id)
    await producer.connect()
    await producer.transaction()
    await producer.disconnect()
  }

  const consumed: string[] = []
  for (const partition of PARTITIONS) {
    const asked = { bootstrap, topic: TOPIC, partition, isolation: 'read_committed' }
    const { records } = await clients.ask({ cmd: 'consume', ...asked })
    for (const { offset, value } of records as { offset: number; value: string }[])
      consumed.push(`${partition} ${offset} ${Buffer.from(value, 'base64').toString()}`)
  }
  expect(before).toEqual(consumed)
  expect(await read(...disks)).toEqual(consumed)
  expect(await read('--bootstrap-server', bootstrap)).toEqual(consumed)
})
