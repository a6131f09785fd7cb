import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { startBroker } from '../../../src/server/index.ts'
import { REFUSALS, refusalsOf } from '../../support/server/coordinator-refusals.ts'
import { KafkaBroker } from '../../support/kafka/broker.ts'
import { JUDGE, JUDGE_VERSION } from '../../support/kafka/oracle.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { shareGroupRecords } from '../../support/server/other-groups.ts'
import { RawClient } from '../../support/server/raw-client.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { expireOffsets } from '../../support/whole-steps.ts'

/** A broker whose coordinators are loaded, with a topic `orders`. */
async function prepared(port: number): Promise<RawClient> {
  const client = await RawClient.connect(port)
  const topic = { name: 'orders', numPartitions: 2, replicationFactor: 1 }
  const topics = [{ ...topic, assignments: [], configs: [] }]
  await callJson(client, 'CreateTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })
  for (const keyType of [0, 1]) {
    const find = (): Promise<unknown> =>
      callJson(client, 'FindCoordinator', 3, { keyType, key: 'any' })
    await expect.poll(find, { timeout: 60_000 }).toMatchObject({ errorCode: 0 })
  }
  const describe = { transactionalIds: ['any'] }
  const states = (): Promise<unknown> => callJson(client, 'DescribeTransactions', 0, describe)
  await expect
    .poll(states, { timeout: 60_000 })
    .toMatchObject({ transactionStates: [{ errorCode: 105 }] })
  const groups = (): Promise<unknown> =>
    callJson(client, 'DescribeGroups', 5, { groups: ['any'], includeAuthorizedOperations: false })
  await expect.poll(groups, { timeout: 60_000 }).toMatchObject({ groups: [{ errorCode: 0 }] })
  return client
}

/** `WRITE_FIXTURES=1` records what Kafka 4.1.0 answers. */
it('coordinators refuse what those of Kafka refuse, with the same errors', async () => {
  const settings = ['group.initial.rebalance.delay.ms=0']
  const kafka = await KafkaBroker.format(temporaryDir(), { settings })
  await kafka.start()
  const broker = await startBroker({
    dir: temporaryDir(),
    port: 0,
    releaseVersion: JUDGE_VERSION,
  })
  const clients: RawClient[] = []
  try {
    for (const port of [Number(kafka.bootstrap.split(':')[1]), broker.address.port]) {
      clients.push(await prepared(port))
    }
    const [theirs, ours] = await Promise.all(clients.map(refusalsOf))
    expect(ours).toEqual(theirs)
    if (JUDGE !== '4.1.0') return
    const text = `${JSON.stringify(theirs, undefined, 1)}\n`
    if (process.env['WRITE_FIXTURES'] === '1') writeFileSync(REFUSALS, text)
    else expect(JSON.parse(readFileSync(REFUSALS, 'utf8'))).toEqual(theirs)
  } finally {
    for (const client of clients) client.close()
    await broker.close()
    await kafka.kill()
  }
})

it('Kafka loads a partition from which share groups were deleted', async () => {
  const dir = temporaryDir()
  const options = {
    dir,
    port: 0,
    releaseVersion: JUDGE_VERSION,
    brokerConfig: { 'offsets.topic.num.partitions': '1' },
  }
  const first = await startBroker(options)
  await prepared(first.address.port).finally(() => first.close())
  const builder = new BatchBuilder({})
  for (const record of ['empty', 'used', 'kept'].flatMap((id, i) => shareGroupRecords(id, i)))
    builder.append(BigInt(Date.now()), record)
  writeFileSync(join(dir, '__consumer_offsets-0', `${'0'.repeat(20)}.log`), builder.build() ?? '')
  const clock = new ManualClock(Date.now())
  const second = await startBroker({ ...options, clock })
  const admin = await prepared(second.address.port)
  const refused = await callJson(admin, 'DeleteGroups', 2, { groupsNames: ['used'] })
  // The sessions of the members expire.
  clock.advance(45_000)
  const deleted = await callJson(admin, 'DeleteGroups', 2, { groupsNames: ['empty', 'used'] })
  expireOffsets(second.services.groups)
  await second.close()
  expect(refused).toMatchObject({ results: [{ errorCode: ERROR_CODES.NON_EMPTY_GROUP }] })
  expect(deleted).toMatchObject({ results: [{ errorCode: 0 }, { errorCode: 0 }] })
  const kafka = await KafkaBroker.over(temporaryDir(), dir)
  await kafka.start()
  try {
    const client = await prepared(Number(kafka.bootstrap.split(':')[1]))
    const listed = await callJson(client, 'ListGroups', 5, { statesFilter: [], typesFilter: [] })
    expect(listed).toMatchObject({ groups: [{ groupId: 'kept', groupType: 'share' }] })
  } finally {
    await kafka.kill()
  }
})
