import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { renameSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { AttackClient } from '../overload/client.ts'
import { LIST_OFFSETS } from '../overload/exchanges.ts'
import type { Scenario } from '../overload/scenario.ts'
import { connectToCoordinators } from '../overload/support/coordinators.ts'
import { sendAll } from '../overload/support/crowds.ts'
import {
  alter,
  alterEach,
  append,
  COMPACTED_AT_ONCE,
  createTopics,
  range,
  recordOf,
  requestOf,
} from '../overload/support/requests.ts'
import { txnIndexFileName } from '../../../src/storage/files/names.ts'
import {
  batchOf,
  checkpoint,
  endOf,
  faithful,
  oneOf,
  ownBrokers,
  produce,
  producerOf,
  read,
  searchOf,
  someSettings,
  stream,
  type Table,
  transactions,
  type Work,
} from './support.ts'

/** Resolves when it has begun. @returns what ends it */
type Fault = (pid: number) => Promise<() => Promise<unknown>>

/** @param how as for `--inject` of strace, which counts for each thread and call @param paths only calls with these */
function injected(calls: string, how: string, ...paths: string[]): Fault {
  return async (pid) => {
    const child = spawn('strace', [
      ...['-f', '-p', `${pid}`, '-o', '/dev/null', `--trace=${calls}`, `--inject=${calls}:${how}`],
      ...paths.flatMap((path) => ['-P', path]),
    ])
    const ended = once(child, 'close')
    let said = ''
    child.stderr.on('data', (chunk) => (said += String(chunk)))
    while (!said.includes('attached')) assert(await sleep(10, child.exitCode === null), said)
    return () => (child.kill(), ended)
  }
}

/** The limit comes and goes. */
function flickering(name: string, low: () => number): Fault {
  return (pid) => {
    const prlimit = (...words: string[]): string =>
      execFileSync('prlimit', [`--pid=${pid}`, ...words], { encoding: 'utf8' }).trim()
    const before = prlimit(`--${name}`, '--noheadings', '--output=SOFT')
    let isOver = false
    const flicker = async (): Promise<void> => {
      for (; !isOver; await sleep(randomInt(300))) {
        prlimit(`--${name}=${low()}:`)
        await sleep(randomInt(20))
        prlimit(`--${name}=${before}:`)
      }
    }
    const ended = flicker().catch(() => undefined)
    return Promise.resolve(() => ((isOver = true), ended))
  }
}

/** Asks again after the errors of a failing disk. */
async function patient(port: () => number, onError: (text: string) => void): Promise<AttackClient> {
  const client = await faithful(port)
  const call = client.call.bind(client)
  client.call = async (...request) => {
    for (; ; await sleep(100)) {
      const answer = await call(...request)
      let code: unknown
      JSON.stringify(answer, (key, value: unknown) => {
        if (key === 'errorCode' && [-1, 5, 6, 16, 19, 51, 56].includes(value as number))
          code = value
        return typeof value === 'bigint' || key === 'records' ? 0 : value
      })
      if (code === undefined) return answer
      onError(`${request[0].request.name} ${Number(code)}`)
    }
  }
  return client
}

/** Each batch has a key of its own, and the whole log is read again and again. */
const ledger: Work = async function* (client, id) {
  const name = `l${id}`
  await alterEach(client, 2, [name], { ...someSettings(), 'cleanup.policy': 'compact' })
  const expected: Table = {}
  for (let i = 0; ; i += 2, yield) {
    const table = { [i]: '', same: `${i}` }
    const records = batchOf(table, { producerId: 1n, producerEpoch: 0, baseSequence: i })
    const offset = await produce(client, name, records)
    assert.equal(offset, BigInt(i), `${name}: at ${offset}, not at ${i}`)
    Object.assign(expected, table)
    if (i % 6 > 0) continue
    const found = (await read(client, name)).table
    const lost = Object.keys(expected).filter((key) => found[key] !== expected[key])
    assert(lost.length === 0, `${name}: of ${i} it lacks ${lost.join()}`)
  }
}

function atRandom(what: string, fault: Fault): Scenario {
  const scenario: Scenario = {
    name: `at random, ${what}, and a kill`,
    retentionCheckMs: 300,
    run: async (_, logDir) => {
      const { start } = ownBrokers(scenario, logDir)
      let broker = await start()
      try {
        await createTopics(broker.port, ['wide', ...range(8).map((i) => `l${i}`)])
        await alterEach(
          await connectToCoordinators(broker.port),
          2,
          ['__consumer_offsets', '__transaction_state'],
          { ...COMPACTED_AT_ONCE, 'segment.ms': '300' },
        )
        const failures: string[] = []
        const workers = new Set<{ steps: number; error: string }>()
        let steps = 0
        for (const work of [ledger, stream, transactions])
          for (const id of range(8)) {
            const worker = { steps: 0, error: '' }
            const all = work(
              await patient(
                () => broker.port,
                (text) => (worker.error = `${work.name} ${id}: ${text}`),
              ),
              id,
            )
            const go = async (): Promise<void> => {
              for (workers.add(worker); ; steps++, worker.steps++)
                await all.next().then(() => sleep(40))
            }
            go().catch((error: unknown) => {
              workers.delete(worker)
              failures.push(`${work.name} ${id}: ${String(error).slice(0, 120)}`)
            })
          }
        const recover = async (when: string): Promise<void> => {
          for (const worker of workers) worker.steps = 0
          const stuck = (): string[] =>
            [...workers].filter((each) => each.steps < 3).map(({ error }) => error)
          for (let i = 0; i < 180 && stuck().length > 0; i++) await sleep(100)
          if (stuck().length > 0) failures.push(`stuck ${when}: ${stuck().join()}`)
          await broker.report()
        }
        await recover('at first')
        await (
          await sleep(10_000, await fault(broker.pid))
        )()
        await recover('after the faults')
        if (failures.length > 0) failures.push('then the kill')
        await broker.kill()
        broker = await start()
        await recover('after the kill')
        assert(failures.length === 0, failures.join('; '))
        return `${steps} checked steps`
      } finally {
        await broker.kill()
      }
    },
  }
  return scenario
}

const sizeOf = (logDir: string, name: string): number =>
  statSync(join(logDir, 't-0', name), { throwIfNoEntry: false })?.size ?? 0

/** Makes `t` fail, and the first attempt to open it again. */
async function dirAway(client: AttackClient, logDir: string): Promise<void> {
  renameSync(join(logDir, 't-0'), join(logDir, '../away'))
  await append(client, batchOf({ k: 'new' }))
  await sleep(2500)
  renameSync(join(logDir, '../away'), join(logDir, 't-0'))
}

async function until(what: string, isSo: () => boolean | Promise<boolean>): Promise<void> {
  for (const end = Date.now() + 10_000; !(await isSo()); await sleep(2))
    assert(Date.now() < end, `${what} after 10 s`)
}

/** A flushed segment of 300,000 batches ends with an aborted record and a fresh one. */
function interrupted(retentionMs: string, killsLate = false): Scenario {
  return {
    name: `a log with retention.ms=${retentionMs} that was offline, and a kill ${killsLate ? 'after' : 'during'} its opening`,
    retentionCheckMs: 300,
    beforeKill: async (port, logDir) => {
      await createTopics(port, ['t'], 1, { 'retention.ms': retentionMs })
      const client = await connectToCoordinators(port)
      for (let i = 0; i < 30; i++)
        await sendAll([client], requestOf('t', range(10_000).fill(0), recordOf(0)))
      const producer = await producerOf(client, 'id')
      await producer.send({ aborted: 'x' })
      await producer.end(false)
      await produce(client, 't', batchOf({ fresh: 'x' }))
      await alter(client, 't', { 'segment.ms': '1' })
      await produce(client, 't', batchOf({ next: 'x' }))
      await checkpoint(port)
      await dirAway(client, logDir)
      const isBegun = (): boolean => !killsLate && sizeOf(logDir, txnIndexFileName(0n)) === 0
      await until('offline', async () => isBegun() || (await endOf(client)) !== -1n)
      await sleep(40)
    },
    run: async (port) => {
      await sleep(1500)
      const client = await AttackClient.connect(port)
      const start = (await client.call(LIST_OFFSETS, 7, searchOf('t', -2n)))?.topics[0]
        ?.partitions[0]?.offset
      assert(start === 0n, `fresh records are lost: the log starts at ${start}`)
      assert(!('aborted' in (await read(client)).table), 'an aborted record is read as committed')
      return 'the committed records are read'
    },
  }
}

export const DISK_FAULTS: readonly Scenario[] = [
  interrupted('-1'),
  interrupted('604800000'),
  interrupted('604800000', true),
  atRandom(
    'no descriptors',
    flickering('nofile', () => 3),
  ),
  atRandom(
    'short writes',
    flickering('fsize', () => randomInt(oneOf([100, 1000, 30_000]))),
  ),
  atRandom('renames that fail', injected('/^rename', 'error=ENOSPC:when=5+23')),
  atRandom('removals that fail', injected('/^unlink,ftruncate', 'error=EIO:when=5+23')),
  atRandom('syncs that fail', injected('fsync,fdatasync', 'error=EIO:when=5+53')),
  atRandom('writes that fail', injected('/^pwrite', 'error=ENOSPC:when=5+37')),
  atRandom('openings that fail', injected('openat', 'error=ENFILE:when=5+67')),
  atRandom('looks that fail', injected('statx,/access', 'error=EIO:when=5+97')),
]
