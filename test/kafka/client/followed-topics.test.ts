import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { startBroker } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { adminOf, followWith } from '../../support/follower.ts'

/** A broker with the topics `t` and `u`, which have one record each. */
async function start() {
  const dir = join(temporaryDir(), 'data')
  const broker = await startBroker({ dir, topics: { t: { partitions: 2 }, u: {} } })
  onTestFinished(() => broker.close())
  const put = (topic: string, value: string) => broker.seed(topic, [{ value, partition: 0 }])
  await put('t', 't0')
  await put('u', 'u0')
  const at = broker.bootstrapServers.join()
  const config = join(temporaryDir(), 'client.properties')
  writeFileSync(config, 'metadata.max.age.ms=100\n')
  const places = { cluster: ['-b', at, '--command-config', config], disk: [dir] }
  return { broker, put, places, admin: await adminOf(at) }
}

describe('--follow of several topics', () => {
  it.each([
    ['cluster', ['-t', '[tu]'], /the topic t was deleted/g, 1],
    ['cluster', ['-t', 't', '-t', 'u', '--partition', '0'], /the topic t was deleted/g, 1],
    ['disk', ['-t', '[tu]'], /t-\d is gone/g, 2],
  ] as const)('outlives one of them on a %s: %j', async (place, flags, note, noteCount) => {
    const { put, places, admin } = await start()
    const reader = followWith([...places[place], ...flags])
    await expect.poll(reader.values).toEqual(['t0', 'u0'])
    await admin.deleteTopics({ topics: ['t'] })
    await expect.poll(() => reader.stderr().match(note)).toHaveLength(noteCount)
    await put('u', 'u1')
    await expect.poll(reader.values).toEqual(['t0', 'u0', 'u1'])
    await admin.createTopics({ topics: [{ topic: 't', numPartitions: 1 }] })
    await put('t', 'new')
    await expect.poll(reader.values).toEqual(['t0', 'u0', 'u1', 'new'])
    reader.child.kill('SIGINT')
    expect(await reader.ended).toEqual([0, null])
    expect(reader.stderr().match(note)).toHaveLength(noteCount)
  })

  it('reads a topic from its start that is replaced between two fetches', async () => {
    const { broker, put, places, admin } = await start()
    const reader = followWith([...places.cluster, '-t', '[tu]'])
    await expect.poll(reader.values).toEqual(['t0', 'u0'])
    const replace = async (): Promise<void> => {
      await admin.deleteTopics({ topics: ['t'] })
      await admin.createTopics({ topics: [{ topic: 't', numPartitions: 1 }] })
      for (const value of ['a', 'b']) await put('t', value)
    }
    let replaced: Promise<void> | undefined
    broker.intercept('Fetch', () => (replaced ??= replace()))
    await expect.poll(reader.values).toEqual(['t0', 'u0', 'a', 'b'])
    await expect.poll(reader.stderr).toContain('the topic t was created again')
  })

  it.each([
    ['ListOffsets', []],
    ['Fetch', []],
    ['Fetch', ['--last', '5', '--value-regex', '.']],
  ] as const)('outlives one that is deleted before the first %s %j', async (api, flags) => {
    const { broker, put, places, admin } = await start()
    let deleted: Promise<void> | undefined
    broker.intercept(api, () => (deleted ??= admin.deleteTopics({ topics: ['t'] })))
    const reader = followWith([...places.cluster, '-t', '[tu]', ...flags])
    await expect.poll(reader.values).toEqual(['u0'])
    await put('u', 'u1')
    await expect.poll(reader.values).toEqual(['u0', 'u1'])
    expect(reader.stderr()).toContain('the topic t was deleted')
  })

  it('repeats nothing of a topic that a broker has only claimed not to have', async () => {
    const { broker, put, places } = await start()
    const reader = followWith([...places.cluster, '-t', 't', '-t', 'u'])
    await expect.poll(reader.values).toEqual(['t0', 'u0'])
    let isLagging = true
    for (const api of ['Fetch', 'Metadata'] as const)
      broker.intercept(api, () => (isLagging ? { error: 'UNKNOWN_TOPIC_OR_PARTITION' } : 'pass'))
    await expect.poll(reader.stderr).toContain('the topic t was deleted')
    await put('t', 't1')
    isLagging = false
    await expect.poll(reader.values).toEqual(['t0', 'u0', 't1'])
    expect(reader.stderr()).toContain('the topic t is back')
  })
})

it('--follow of one topic fails if that is deleted', async () => {
  const { places, admin } = await start()
  const reader = followWith([...places.cluster, '-t', 't', '--retry-timeout', '0'])
  await expect.poll(reader.values).toEqual(['t0'])
  await admin.deleteTopics({ topics: ['t'] })
  expect(await reader.ended).toEqual([1, null])
})
