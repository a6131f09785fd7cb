import { expect, it, vi } from 'vitest'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { once, source } from '../support/mirrored.ts'

// The broker's matcher gives up by the clock, as it does on a busy machine.
vi.mock('../../src/server/groups/consumer/topic-patterns.ts', () => ({
  TopicPatterns: class {
    check = () => Promise.resolve(undefined)
    match = () => Promise.resolve([{ fault: 'it takes too long' }])
    close = () => undefined
  },
}))

it("chooses topics without the broker's time limits", async () => {
  const broker = await source({ topics: { orders: {}, reorders: {} } })
  const { partitions } = await once(broker, temporaryDir(), { topics: ['(?i)ORD.*'] })
  expect(partitions).toMatchObject([{ partition: 'orders-0' }])
})

it('says that it sees no topic', async () => {
  const { notes } = await once(await source(), temporaryDir())
  expect(notes).toEqual([expect.stringContaining('its ACLs hide them')])
})

it('leaves out excluded topics, also those that it has, and needs none to match', async () => {
  const broker = await source({ topics: { orders: {}, 'tmp-1': {}, 'tmp-2': {} } })
  const logDir = temporaryDir()
  const copied = async (...excluded: string[]) =>
    (await once(broker, logDir, { excluded })).partitions.map(({ partition }) => partition)
  expect(await copied('tmp-1', 'gone')).toEqual(['orders-0', 'tmp-2-0'])
  expect(await copied('tmp-.*')).toEqual(['orders-0'])
  await expect(copied('tmp-*')).rejects.toThrow('--exclude-topic "tmp-*" is a regular expression')
  const { notes } = await once(broker, temporaryDir(), { excluded: ['.*'] })
  expect(notes).toEqual([expect.stringContaining('none that is chosen')])
})

it('takes the dot in the name of a missing topic for a dot', async () => {
  const broker = await source({ topics: { 'audit-events': {} } })
  const copied = async (options: Parameters<typeof once>[2]) =>
    (await once(broker, temporaryDir(), options)).partitions.map(({ partition }) => partition)
  expect(await copied({ excluded: ['audit.events'] })).toEqual(['audit-events-0'])
  await expect(copied({ topics: ['audit.events'] })).rejects.toThrow('has no topic audit.events')
  expect(await copied({ topics: ['audit.*'] })).toEqual(['audit-events-0'])
})
