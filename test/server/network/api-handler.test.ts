import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { APIS } from '../../../src/kafka/protocol/api-keys.ts'
import { readRequestStart, readResponse, writeRequest } from '../../../src/kafka/protocol/frame.ts'
import { LIST_GROUPS_REQUEST } from '../../../src/kafka/protocol/messages/list-groups-request.ts'
import { FETCH_RESPONSE } from '../../../src/kafka/protocol/messages/fetch-response.ts'
import { serveApi } from '../../../src/server/network/api-handler.ts'
import { SegmentRecords } from '../../../src/server/network/segment-records.ts'
import type { RequestContext } from '../../../src/server/network/request-context.ts'
import { lengthOf } from '../../../src/server/network/response-transfer.ts'
import { type Lane, SCHEDULER } from '../../../src/base/concurrency/scheduler.ts'
import { copyResponseParts } from '../../../src/server/network/whole-response.ts'
import { DescriptorPool } from '../../../src/storage/files/descriptor-pool.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { RequestSchedule } from '../../../src/server/scheduling/request-schedule.ts'

/** The context of a request that has come through `lane`, with only those parts of a connection that a test needs. */
function contextIn(lane: Lane, connection: object = {}): RequestContext {
  const schedule = new RequestSchedule(lane)
  return { apiVersion: 4, requestBytes: 0, connection, schedule } as RequestContext
}

it('a file that is closed while a long answer is written is sent all the same', async () => {
  const file = new DescriptorPool(diskFileSystem, 4).open(join(temporaryDir(), 'log'), 'create')
  file.write(Buffer.from('records'), 0)
  const partitions = Array.from({ length: 10_000 }, (_, partitionIndex) => ({
    ...{ partitionIndex, errorCode: 0, highWatermark: 1n },
    get records() {
      if (partitionIndex === 9000) file.close()
      return partitionIndex === 0 ? new SegmentRecords({ file, position: 0, length: 7 }) : null
    },
  }))
  const apiVersion = 4
  const header = { apiVersion, correlationId: 1, clientId: null }
  const frame = writeRequest(LIST_GROUPS_REQUEST, header, { statesFilter: [], typesFilter: [] })
  const { api, reader } = readRequestStart(frame.subarray(4))
  const handler = serveApi({
    ...{ api, request: LIST_GROUPS_REQUEST, response: FETCH_RESPONSE, filesOf: () => [file] },
    handle: () => ({ responses: [{ topic: 'orders', partitions }] }),
  })
  reader.limitElements(handler.maxElements)
  const context = contextIn(SCHEDULER.lane('test'))
  const answer = await handler.handle(reader, context, 1)
  if (typeof answer === 'string') expect.fail(answer)

  const sent = Buffer.alloc(lengthOf(answer.parts))
  copyResponseParts(sent, 0, answer.parts)
  expect(sent.readInt32BE(0)).toBe(sent.length - 4)
  const { responses = [] } = readResponse(FETCH_RESPONSE, sent.subarray(4), apiVersion).value
  expect(responses[0]?.partitions?.[0]?.records).toEqual(Buffer.from('records'))
  answer.release?.()
  expect(() => copyResponseParts(sent, 0, answer.parts)).toThrow('the file is closed')
})

it.each([
  { elements: 9000, count: 40, atOnce: 8 },
  { elements: 1100, count: 40, atOnce: 40, waitsForOthers: true },
  { elements: 1100, count: 40, atOnce: 40, responseBytes: 0, takesLong: true },
  { elements: 990, count: 406, atOnce: 203 },
  { elements: 990, count: 406, atOnce: 203, responseBytes: 1e6 },
])('$atOnce requests of $elements elements are handled at a time', async (each) => {
  const apiVersion = 4
  const header = { apiVersion, correlationId: 1, clientId: null }
  const statesFilter = Array.from({ length: each.elements }, () => 'Empty')
  const frame = writeRequest(LIST_GROUPS_REQUEST, header, { statesFilter, typesFilter: [] })
  const waiting: (() => void)[] = []
  const handler = serveApi({
    ...{ api: APIS.ListGroups, request: LIST_GROUPS_REQUEST, response: FETCH_RESPONSE },
    cost: {
      responseBytes: () => each.responseBytes ?? 0,
      takesLong: () => each.takesLong === true,
    },
    handle: (_, { connection, schedule }) => {
      expect(schedule.lane).toBe(each.responseBytes === undefined ? lane.large : long)
      if (each.waitsForOthers === true) connection.releaseFrame()
      return new Promise<{ responses: [] }>((done) => waiting.push(() => done({ responses: [] })))
    },
  })
  const [lane, long] = [SCHEDULER.lane('elements'), SCHEDULER.lane('long ListGroups')]
  const answers = Array.from({ length: each.count }, async () => {
    const connection = {
      releaseFrame: (): void => undefined,
      onRelease: (callback: () => void): void => void (connection.releaseFrame = callback),
    }
    const context = contextIn(lane, connection)
    const { reader } = readRequestStart(frame.subarray(4))
    reader.limitElements(handler.maxElements)
    return new Promise((done) => lane.admit(() => done(handler.handle(reader, context, 1))))
  })
  const idle = async (): Promise<void> => {
    do await nextTurn()
    while (lane.isReady || lane.large.isReady || long.isReady)
  }
  let answered = 0
  while (answered < answers.length) {
    await idle()
    expect(waiting).toHaveLength(each.atOnce)
    for (const answer of waiting.splice(0)) {
      answer()
      answered++
    }
  }
  await Promise.all(answers)
})

it.each([
  ['answered', (answer: Promise<unknown>) => expect(answer).resolves.toHaveProperty('parts')],
  ['failed', (answer: Promise<unknown>) => expect(answer).rejects.toThrow('failed')],
])(
  'a lane begins nothing until a request that may list much has %s',
  async (outcome, expectEnd) => {
    const apiVersion = 4
    const header = { apiVersion, correlationId: 1, clientId: null }
    const frame = writeRequest(LIST_GROUPS_REQUEST, header, { statesFilter: [], typesFilter: [] })
    let end = (): void => undefined
    const handler = serveApi({
      ...{ api: APIS.ListGroups, request: LIST_GROUPS_REQUEST, response: FETCH_RESPONSE },
      cost: { mayListMuch: true },
      handle: async () => {
        await new Promise<void>((goOn) => (end = goOn))
        if (outcome === 'failed') throw new Error('failed')
        return { responses: [] }
      },
    })
    const lane = SCHEDULER.lane('all')
    const context = contextIn(lane)
    const answer = handler.handle(readRequestStart(frame.subarray(4)).reader, context, 1)
    let hasBegun = false
    const next = new Promise<void>((begin) => lane.admit(begin)).then(() => (hasBegun = true))
    for (let i = 0; i < 5; i++) await nextTurn()
    expect(hasBegun).toBe(false)
    end()
    await expectEnd(Promise.resolve(answer))
    await next
  },
)

it('a large request whose client leaves waits for its place no longer', async () => {
  const header = { apiVersion: 4, correlationId: 1, clientId: null }
  const statesFilter = Array.from({ length: 1100 }, () => 'Empty')
  const frame = writeRequest(LIST_GROUPS_REQUEST, header, { statesFilter, typesFilter: [] })
  const handler = serveApi({
    ...{ api: APIS.ListGroups, request: LIST_GROUPS_REQUEST, response: FETCH_RESPONSE },
    handle: () => new Promise<never>(() => undefined),
  })
  const left = new AbortController()
  const connection = {
    signal: left.signal,
    onRelease: () => undefined,
  }
  const answers = Array.from({ length: 9 }, async () => {
    const context = contextIn(SCHEDULER.lane('leaving'), connection)
    const { reader } = readRequestStart(frame.subarray(4))
    reader.limitElements(handler.maxElements)
    return handler.handle(reader, context, 1)
  })
  left.abort()
  expect(await answers[8]).toBe('close')
}, 10_000)

it('above the budget wide requests wait until any has ended, and others of their lane pass', async () => {
  const lane = SCHEDULER.lane('mixed')
  const seen: number[] = []
  const waiting: (() => void)[] = []
  const handler = serveApi({
    ...{ api: APIS.ListGroups, request: LIST_GROUPS_REQUEST, response: FETCH_RESPONSE },
    handle: ({ statesFilter }) => {
      seen.push(statesFilter.length)
      return new Promise<{ responses: [] }>((done) => waiting.push(() => done({ responses: [] })))
    },
  })
  const answers = [...Array<number>(203).fill(990), 101, 100].map(async (length) => {
    const header = { apiVersion: 4, correlationId: 1, clientId: null }
    const request = { statesFilter: Array<string>(length).fill(''), typesFilter: [] }
    const { reader } = readRequestStart(
      writeRequest(LIST_GROUPS_REQUEST, header, request).subarray(4),
    )
    reader.limitElements(length)
    await new Promise<void>((goOn) => lane.admit(goOn))
    return handler.handle(reader, contextIn(lane), 1)
  })
  const narrow = (): number[] => seen.filter((length) => length < 990)
  await expect.poll(() => seen.length, { timeout: 20_000 }).toBe(204)
  expect(narrow()).toEqual([100])
  waiting.shift()?.()
  await expect.poll(narrow, { timeout: 20_000 }).toEqual([100, 101])
  for (const end of waiting) end()
  await Promise.all(answers)
})

it('lists of all are made one at a time, and leave the lanes that they came by', async () => {
  const header = { apiVersion: 4, correlationId: 1, clientId: null }
  const frame = writeRequest(LIST_GROUPS_REQUEST, header, { statesFilter: [], typesFilter: [] })
  const lanes = ['a', 'b', 'c'].map((name) => SCHEDULER.lane(name))
  const steps: unknown[] = []
  const handler = serveApi({
    ...{ api: APIS.ListGroups, request: LIST_GROUPS_REQUEST, response: FETCH_RESPONSE },
    cost: { listsAll: () => true },
    handle: async (_, { connection, schedule }) => {
      expect(lanes).not.toContain(schedule.lane)
      for (let i = 0; i < 3; i++) await schedule.runLater(() => steps.push(connection.id))
      return { responses: [] }
    },
  })
  const answers = lanes.map(async (lane, id) => {
    const context = contextIn(lane, { id })
    return handler.handle(readRequestStart(frame.subarray(4)).reader, context, 1)
  })
  await Promise.all(answers)
  expect(steps.join('')).toBe('000111222')
})
