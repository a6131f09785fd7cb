import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { AclOperationTypes, AclResourceTypes } from 'kafkajs'
import { expect, it } from 'vitest'
import Info from '../../src/commands/info.ts'
import Mirror from '../../src/commands/mirror.ts'
import {
  type MirrorState,
  UNKNOWN_STATE,
} from '../../src/kafka/internal-topics/placement/mirror-state.ts'
import type { Broker } from '../../src/server/index.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { adminOf } from '../support/follower.ts'
import { addressOf, commit, committed, once, produce, source } from '../support/mirrored.ts'
import { runCommand } from '../support/run-command.ts'
import { MIRROR_STATE_NAME } from '../../src/storage/index.ts'

const at = (ms: number) => ({ now: () => ms })

async function info(logDir: string) {
  const { stdout, exitStatus } = await runCommand(Info, [logDir, '--json'])
  expect(exitStatus).toBe(0)
  const { mirror: state, notes } = JSON.parse(stdout) as { mirror: MirrorState; notes: string[] }
  return {
    ...state,
    orders: state.topics.find(({ topic }) => topic === 'orders'),
    notes: notes.filter((text) => text.includes('the mirror')).join('\n'),
  }
}

/** A mirror that was complete at the time 1000. Since then, both topics have got records. */
async function mirrored() {
  const broker = await source({
    topics: { orders: {}, users: {} },
    brokerConfig: {
      'offsets.topic.num.partitions': '1',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    },
  })
  produce(broker, 'orders', 1)
  await commit(broker, 'billing', 2n)
  const { root: logDir } = await once(broker, temporaryDir(), at(1000))
  for (const topic of ['orders', 'users']) produce(broker, topic, 1)
  return { broker, logDir }
}

async function allowOnly(
  broker: Broker,
  user: string,
  kind: 'TOPIC' | 'GROUP',
  resourceName: string,
) {
  const entry = {
    ...{ principal: `User:${user}`, host: '*', resourcePatternType: 3, permissionType: 3 },
    ...{ resourceName, resourceType: AclResourceTypes[kind], operation: AclOperationTypes.READ },
  }
  await (await adminOf(addressOf(broker))).createAcls({ acl: [entry] })
}

it('says that a run was stopped, until another one reaches the end', async () => {
  const { broker, logDir } = await mirrored()
  expect(await info(logDir)).toMatchObject({ isComplete: true, unreadGroups: [], notes: '' })
  const stop = new AbortController()
  const killed = temporaryDir()
  const hook = broker.intercept('Fetch', () => {
    cpSync(logDir, killed, { recursive: true })
    stop.abort()
    return 'close'
  })
  const { notes } = await once(broker, logDir, { signal: stop.signal, ...at(2000) })
  expect(notes).toEqual([expect.stringContaining('stopped before it reached the end of orders')])
  for (const dir of [logDir, killed])
    expect(await info(dir)).toMatchObject({ isComplete: false, lastCompleteTimestamp: 1000 })
  expect((await runCommand(Info, [logDir])).stdout).toContain('incomplete; last complete at 1970')
  hook.remove()
  await once(broker, logDir, at(3000))
  expect(await info(logDir)).toMatchObject({ isComplete: true, lastCompleteTimestamp: 3000 })
})

it.each([
  [['--once'], 143],
  [[], 0],
])('ends after SIGTERM with %j and the status %i', async (flags, status) => {
  const { broker, logDir } = await mirrored()
  const argv = [logDir, '--bootstrap-server', addressOf(broker), '--keep=30d']
  const hook = broker.intercept('Fetch', () => {
    hook.remove()
    process.emit('SIGTERM', 'SIGTERM')
    return 'close'
  })
  const { exitStatus, stdout } = await runCommand(Mirror, [...argv, ...flags, '--json'])
  expect([exitStatus, stdout.includes('KAFKATS_INTERRUPTED')]).toEqual([status, status !== 0])
  expect((await info(logDir)).isComplete).toBe(false)
  expect((await runCommand(Mirror, [...argv, '--once'])).exitStatus).toBe(0)
  expect((await info(logDir)).isComplete).toBe(true)
})

it('records its progress while it runs, and not while it cannot list the topics', async () => {
  const { broker, logDir } = await mirrored()
  const stop = new AbortController()
  let now = 2000
  const running = once(broker, logDir, {
    once: false,
    signal: stop.signal,
    refreshMs: 20,
    now: () => now,
  })
  await expect.poll(async () => (await info(logDir)).lastCompleteTimestamp).toBe(2000)
  broker.intercept('Metadata', () => {
    now = 3000
    return 'close'
  })
  await expect.poll(async () => (await info(logDir)).orders?.lastCompleteTimestamp).toBe(3000)
  stop.abort()
  await running
  expect((await info(logDir)).lastCompleteTimestamp).toBe(2000)
})

it('fails for a topic that ACLs hide, after it has copied the others', async () => {
  const { broker, logDir } = await mirrored()
  await allowOnly(broker, 'other', 'TOPIC', 'orders')
  await expect(once(broker, logDir, at(2000))).rejects.toThrow(/orders: .* not authorized/)
  expect(await info(logDir)).toMatchObject({
    isComplete: false,
    lastCompleteTimestamp: 1000,
    topics: [{ records: 'refused' }, { records: 'complete', lastCompleteTimestamp: 2000 }],
  })
  expect(committed(logDir, 'billing')).toBe(2n)
  await once(broker, logDir, { topics: ['users'] })
  expect(await info(logDir)).toMatchObject({ isComplete: true, orders: { records: 'left-out' } })
})

it('is complete after a topic was deleted together with its ACLs', async () => {
  const { broker, logDir } = await mirrored()
  await (await adminOf(addressOf(broker))).deleteTopics({ topics: ['orders'] })
  await allowOnly(broker, 'other', 'TOPIC', 'orders')
  expect((await once(broker, logDir)).notes).toEqual([expect.stringContaining('no topic orders')])
  expect(await info(logDir)).toMatchObject({ isComplete: true, orders: { records: 'deleted' } })
})

it.each(['orders', 'ord.*'])('copies the others when %s is deleted', async (wanted) => {
  const { broker, logDir } = await mirrored()
  await (await adminOf(addressOf(broker))).deleteTopics({ topics: ['orders'] })
  const topics = [wanted, 'users']
  expect(await once(broker, logDir, { topics })).toMatchObject({
    partitions: [{ partition: 'users-0', logEndOffset: 3n }],
    notes: [expect.stringContaining('has no topic orders any more')],
  })
  await allowOnly(broker, 'other', 'TOPIC', 'orders')
  await once(broker, logDir, { topics })
  expect(await info(logDir)).toMatchObject({ isComplete: true, orders: { records: 'deleted' } })
  await expect(once(broker, logDir, { topics: ['never'] })).rejects.toThrow('has no topic never')
})

it('keeps and names the configs and groups that it may no longer read', async () => {
  const { broker, logDir } = await mirrored()
  await allowOnly(broker, 'ANONYMOUS', 'TOPIC', 'orders')
  await allowOnly(broker, 'other', 'GROUP', 'billing')
  expect((await once(broker, logDir)).notes.join()).toMatch(/configs of orders.*group billing/)
  expect(committed(logDir, 'billing')).toBe(2n)
  expect(await info(logDir)).toMatchObject({
    unreadGroups: ['billing'],
    orders: { configs: 'outdated' },
  })
  const fresh = await once(broker, temporaryDir())
  expect((await info(fresh.root)).notes).toContain('could not read the configs of orders')
})

it('fails if it cannot list the groups, after it has copied the records', async () => {
  const { broker, logDir } = await mirrored()
  broker.intercept('ListGroups', () => ({ error: 'UNKNOWN_SERVER_ERROR' }))
  await expect(once(broker, logDir)).rejects.toThrow('groups')
  expect(committed(logDir, 'billing')).toBe(2n)
  expect(await info(logDir)).toMatchObject({
    isComplete: false,
    unreadGroups: null,
    orders: { records: 'complete' },
  })
})

it('knows nothing of what was not recorded, and continues', async () => {
  const { broker, logDir } = await mirrored()
  const file = join(logDir, MIRROR_STATE_NAME)
  for (const text of ['{"isComp', '{"isComplete":true}']) {
    writeFileSync(file, text)
    expect(await info(logDir)).toMatchObject(UNKNOWN_STATE)
  }
  rmSync(file)
  expect((await info(logDir)).notes).toContain('has not recorded')
  expect((await once(broker, logDir)).notes).toEqual([])
  expect(await info(logDir)).toMatchObject({ isComplete: true, notes: '' })
})
