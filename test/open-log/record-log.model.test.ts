import { expect, it } from 'vitest'
import { COMPRESSION_TYPES } from '../../src/records/compression.ts'
import { type ReadLogOptions, type RecordLog, type StoredRecord } from '../../src/index.ts'
import { seededRandom } from '../support/fault-file-system.ts'
import { part, runs, SEED } from '../support/part.ts'
import { all, errorsOf, killedCopy, newDir, opened, valuesOf } from './opened.ts'

const SEEDS = Array.from({ length: runs(5) }, (_, n) => SEED + n)
const SEEDS_OF_SLOW_MODELS = part(SEEDS.slice(0, runs(2)), 2)

function dice(seed: number) {
  const random = seededRandom(seed)
  return (end: number) => Math.floor(random() * end)
}

/** The values that a program has when it follows a log and overwrites those that were truncated. */
async function replicaOf(log: RecordLog) {
  const values: string[] = []
  for await (const { offset, value } of log.read({ follow: true })) {
    expect(offset).toBeLessThanOrEqual(values.length)
    values.splice(Number(offset), Infinity, String(value))
  }
  return values.slice(0, Number(log.logEndOffset))
}

it.each(part(SEEDS, 3))('a log agrees with an array, seed %d', async (seed) => {
  const below = dice(seed)
  const dir = newDir()
  const model: { value: string; timestamp: number; beginsCall: boolean }[] = []
  const values = (records = model) => records.map(({ value }) => value)
  let serial = 0

  function append(log: RecordLog) {
    const records = Array.from({ length: 1 + below(4) }, () => ({
      value: `${serial++}`.padEnd(below(60)),
      timestamp: serial + below(20),
    }))
    const firstOffset = BigInt(model.length)
    model.push(...records.map((record, n) => ({ ...record, beginsCall: n === 0 })))
    return expect(log.append(records)).resolves.toEqual({
      firstOffset,
      lastOffset: BigInt(model.length - 1),
    })
  }

  function truncate(log: RecordLog) {
    const toOffset = Math.max(0, model.length + 1 - below(30))
    if (model[toOffset]?.beginsCall === false)
      return expect(log.truncate({ toOffset })).rejects.toThrow('inside the batch')
    model.splice(toOffset)
    return log.truncate({ toOffset })
  }

  async function read(log: RecordLog) {
    const [offset, untilOffset] = [below(model.length + 1), below(model.length + 9)]
    const [timestamp, untilTimestamp] = [below(serial), below(serial + 30)]
    expect(log.logEndOffset).toBe(BigInt(model.length))
    expect((await log.get(offset))?.value?.toString()).toBe(model[offset]?.value)
    expect(await valuesOf(log.read({ last: offset }))).toEqual(
      values().slice(model.length - offset),
    )
    expect(await valuesOf(log.read({ offset, untilOffset }))).toEqual(
      values().slice(offset, untilOffset),
    )
    expect(await valuesOf(log.read({ timestamp, untilTimestamp }))).toEqual(
      values(
        model.filter((each) => each.timestamp >= timestamp && each.timestamp < untilTimestamp),
      ),
    )
  }

  for (let opening = 0; opening < 4; opening++) {
    const preallocate = below(4) === 0
    const { log, notes } = await opened(dir, {
      sync: below(2) === 0,
      compression: COMPRESSION_TYPES[below(5)],
      config: {
        'segment.bytes': 500 + below(2000),
        'index.interval.bytes': below(400),
        preallocate,
      },
    })
    const replica = replicaOf(log)
    for (let round = 0; round < 5; round++) {
      const calls: Promise<unknown>[] = []
      for (let left = below(12); left >= 0; left--) {
        calls.push(below(5) === 0 ? truncate(log) : append(log))
        if (below(4) === 0) await calls[below(calls.length)]
      }
      await Promise.all(calls)
      await read(log)
    }
    await log.close()
    expect(await replica).toEqual(values())
    // A reader cannot tell the trimming of a preallocated segment from a truncation.
    const expected = preallocate ? /truncated/ : /was truncated; reading continues/
    expect(notes.filter((text) => !expected.test(text))).toEqual([])
    await read((await opened(dir, { readOnly: true })).log)
  }
  expect(errorsOf(dir)).toEqual([])
})

it.each(part(SEEDS, 3))('a compacted log agrees with a map, seed %d', async (seed) => {
  const below = dice(seed)
  const dir = newDir()
  const config = { 'cleanup.policy': 'compact', 'segment.bytes': 200 + below(400) }
  const keyCount = 2 + below(40)
  const model = new Map<string, string>()
  for (let opening = 0; opening < 3; opening++) {
    const { log, notes } = await opened(dir, {
      config,
      cleanupIntervalMs: opening === 1 ? undefined : 1,
    })
    for (let n = 0; n < 20; n++) {
      const [key, value] = [`${below(keyCount)}`, `${log.logEndOffset}`]
      model.set(key, value)
      await log.append({ key, value })
      const records = await all(log.read())
      expect(new Map(records.map((each) => [String(each.key), String(each.value)]))).toEqual(model)
    }
    await log.close()
    expect([...notes, ...errorsOf(dir)]).toEqual([])
  }
})

it.each(SEEDS_OF_SLOW_MODELS.flatMap((seed) => [[seed, undefined] as const, [seed, 1] as const]))(
  'the reads of a compacted log keep their end and their keys while it is appended to, seed %d, timer %s',
  async (seed, cleanupIntervalMs) => {
    const below = dice(seed)
    const { log, dir, notes } = await opened(newDir(), {
      sync: false,
      cleanupIntervalMs,
      config: {
        'cleanup.policy': 'compact',
        'min.cleanable.dirty.ratio': 0,
        'delete.retention.ms': below(2) * 86_400_000,
        'segment.bytes': 100_000 + below(100_000),
      },
    })
    const keyCount = 5 + below(15)
    /** By offset. Each record's timestamp is its offset too. */
    const history: { key: string; isTombstone: boolean }[] = []

    function append(key = `${below(keyCount)}`) {
      const isTombstone = below(6) === 0
      const timestamp = history.push({ key, isTombstone }) - 1
      // A read takes only three such records ahead.
      return log.append({ key, value: isTombstone ? null : Buffer.alloc(25_000), timestamp })
    }

    function stateAt(end: number) {
      const state = new Map<string, number>()
      for (const [offset, { key, isTombstone }] of history.slice(0, end).entries())
        if (isTombstone) state.delete(key)
        else state.set(key, offset)
      return state
    }

    async function read() {
      const logEnd = Number(log.logEndOffset)
      const until = Math.max(0, logEnd - below(12))
      const ranges: ReadLogOptions[] = [{}, {}, { untilOffset: until }, { untilTimestamp: until }]
      const range = ranges[below(ranges.length)] ?? {}
      const end = Object.keys(range).length === 0 ? logEnd : until
      const state = new Map<string, number>()
      const take = ({ offset, key, value }: StoredRecord) =>
        value === null ? state.delete(String(key)) : state.set(String(key), Number(offset))
      for await (const record of log.read(range)) {
        expect(record.offset).toBeLessThan(end)
        take(record)
        if (below(60) === 0) return
        if (history.length < 150 && below(2) === 0)
          await Promise.all([append(String(record.key)), append()])
      }
      // Before the read began, records from its end on may have replaced all earlier ones of their keys.
      const expected = stateAt(end)
      for (const { key } of history.slice(end, logEnd)) if (!state.has(key)) expected.delete(key)
      expect(state).toEqual(expected)
    }

    async function readOften() {
      while (history.length < 150) await append().then(read)
    }

    for (let n = 0; n < 20; n++) await append()
    await Promise.all(Array.from({ length: 1 + below(3) }, readOften))
    await expect.poll(async () => (await all(log.read())).length).toBeLessThan(keyCount + 25)
    await log.close()
    expect([...notes, ...errorsOf(dir)]).toEqual([])
  },
)

it.each(SEEDS_OF_SLOW_MODELS)(
  'a queue agrees with an array, beside the timer and across kills, seed %d',
  async (seed) => {
    const below = dice(seed)
    const config = {
      'cleanup.policy': 'compact,delete',
      'min.cleanable.dirty.ratio': 0,
      'segment.bytes': 300 + below(400),
      'segment.index.bytes': 1200,
      'index.interval.bytes': below(200),
    }
    const model: string[] = []
    let [dir, start, serial, callStarts] = [newDir(), 0, 0, [0]]
    for (let opening = 0; opening < 4; opening++) {
      const { log, notes } = await opened(dir, {
        config,
        sync: below(2) === 0,
        cleanupIntervalMs: 1,
      })
      const reader = await opened(dir, { readOnly: true })
      for (let step = 0; step < 20; step++) {
        const kind = below(8)
        if (kind === 0)
          await log.deleteRecords({ beforeOffset: (start += below(model.length - start + 1)) })
        else if (kind === 1) {
          model.length = Math.max(start, callStarts.at(-1 - below(5)) ?? 0)
          callStarts = callStarts.filter((each) => each <= model.length)
          await log.truncate({ toOffset: model.length })
        } else {
          const values = Array.from({ length: 1 + below(3) }, () => `${serial++}`)
          callStarts.push(model.push(...values))
          await log.append(values.map((value) => ({ key: value, value })))
        }
        const [each, offset] = [below(2) === 0 ? log : reader.log, below(model.length + 1)]
        expect([each.logStartOffset, each.logEndOffset]).toEqual([start, model.length].map(BigInt))
        expect(await valuesOf(each.read())).toEqual(model.slice(start))
        expect((await each.get(offset))?.value?.toString()).toBe(
          offset < start ? undefined : model[offset],
        )
      }
      if (below(2) === 0) dir = killedCopy(dir)
      await log.close()
      expect([...notes, ...errorsOf(dir)]).toEqual([])
    }
  },
)
