import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { describe, expect, test } from 'vitest'
import {
  InvalidArgumentError,
  InvalidConfigError,
  Log,
  LogManager,
  openLog,
  type RecordLog,
  transfer,
} from '../src/index.ts'
import * as operations from '../src/operations/index.ts'
import { Broker, startBroker, startCluster } from '../src/server/index.ts'
import { atEndOfTest } from './support/cleanup.ts'
import { FIXTURES } from './support/fixtures.ts'
import { dirState } from './support/dirs/state.ts'
import { temporaryDir } from './support/dirs/temporary.ts'

type Call = (options: never) => unknown

interface EntryPoint {
  /** Makes what the call needs in an empty directory, in which a wrong call must then change nothing. */
  readonly prepare: (dir: string) => Call | Promise<Call>
  /** Options that work. */
  readonly right?: (dir: string) => object
  /** Each has one unknown name, at any depth. */
  readonly misspelt: Readonly<Record<string, object>>
  /** Each has one option with a value of a wrong type. */
  readonly wrongTypes: Readonly<Record<string, object>>
}

/** The rows for options at the top level, by the name that the error must have. */
function each(options: object): Record<string, object> {
  return Object.fromEntries(
    Object.entries(options).map(([name, it]) => [name, { [name]: it as unknown }]),
  )
}

async function writerIn(dir: string): Promise<RecordLog> {
  const log = await openLog(join(dir, 't-0'))
  atEndOfTest(() => log.close())
  await log.append([{ value: 'a' }, { value: 'b' }])
  return log
}

async function readerIn(dir: string): Promise<Log> {
  await (await writerIn(dir)).close()
  const log = Log.open(join(dir, 't-0'), { readOnly: true })
  atEndOfTest(() => log.close())
  return log
}

/** A function of `kafkats/operations` on the log directory of a broker. */
function operation(name: keyof typeof operations): EntryPoint['prepare'] {
  return (dir) => {
    const logDir = join(dir, 'root')
    cpSync(join(FIXTURES, 'broker-4.1.0'), logDir, { recursive: true })
    return (options) => {
      const result = operations[name](logDir, options)
      return 'next' in result ? result.next().finally(() => result.return()) : result
    }
  }
}

/** A function of `kafkats/server` that starts brokers in a directory. */
function starting(start: (options: never) => Promise<{ close(): Promise<void> }>): EntryPoint {
  const tls = { cert: 'cert', key: 'key' }
  const users = [{ name: 'ada', password: 'test' }]
  return {
    prepare: () => async (options) => (await start(options)).close(),
    right: (dir) => ({ dir: join(dir, 'root'), port: 0 }),
    misspelt: {
      ...each({ clientId: 'shop', acceptloss: true, recoversAsKafka: true }),
      requestCert: { tls: { ...tls, requestCert: true } },
      mechanism: { sasl: { users, mechanism: 'PLAIN' } },
      passwort: { sasl: { users: [{ name: 'ada', passwort: 'test' }] } },
      url: { schemaRegistry: { url: 'http://registry.example' } },
      owner: { topics: { orders: { owner: 'shop' } } },
      protocol: { advertised: { host: 'localhost', port: 0, protocol: 'SSL' } },
    },
    wrongTypes: {
      ...each({ acceptLoss: 'false', allowAnonymous: 'no', sasl: null, schemaRegistry: 'true' }),
      allowCleartextPasswords: { sasl: { users, allowCleartextPasswords: 'false' } },
      mechanisms: { sasl: { users, mechanisms: 'PLAIN' } },
      password: { sasl: { users: [{ name: 'ada', password: 1234 }] } },
      minVersion: { tls: { ...tls, minVersion: 1.3 } },
      key: { tls: { cert: 'cert' } },
    },
  }
}

const ENTRY_POINTS: Readonly<Record<string, EntryPoint>> = {
  openLog: {
    prepare: (dir) => async (options) => (await openLog(join(dir, 't-0'), options)).close(),
    misspelt: each({ readonly: true, retentionMs: 1 }),
    wrongTypes: each({ readOnly: 'false', acceptLoss: 1, config: 'a=b', onNote: true }),
  },
  'read of openLog': {
    prepare: async (dir) => {
      const log = await writerIn(dir)
      return async (options) => {
        for await (const record of log.read(options)) return record
        return undefined
      }
    },
    misspelt: each({ limit: 1, startOffset: 1n }),
    wrongTypes: each({ follow: 'false', offset: '1', signal: 1000 }),
  },
  'truncate of openLog': {
    prepare: async (dir) => ((log) => log.truncate.bind(log))(await writerIn(dir)),
    right: () => ({ toOffset: 0 }),
    misspelt: each({ dryRun: true }),
    wrongTypes: each({ toOffset: '0' }),
  },
  'deleteRecords of openLog': {
    prepare: async (dir) => ((log) => log.deleteRecords.bind(log))(await writerIn(dir)),
    right: () => ({ beforeOffset: 1 }),
    misspelt: each({ dryRun: true }),
    wrongTypes: each({ beforeOffset: '1' }),
  },
  'Log.open': {
    prepare: (dir) => (options) => Log.open(join(dir, 't-0'), options).close(),
    misspelt: each({ readonly: true, acceptloss: true, aside: {} }),
    wrongTypes: each({
      readOnly: 'true',
      acceptLoss: 'false',
      create: 0,
      logStartOffset: 5,
      topicId: 'orders',
      kafkaVersion: 4.1,
      highWatermark: 0n,
      fs: {},
      config: null,
    }),
  },
  'Log.batches': {
    prepare: async (dir) => ((log) => log.batches.bind(log))(await readerIn(dir)),
    misspelt: each({ offset: 1n, missesNothing: true, checkCrc: false }),
    wrongTypes: each({ startOffset: 1, checkCrcs: 'false', isolation: 'committed' }),
  },
  'Log.read': {
    prepare: async (dir) => ((log) => log.read.bind(log, 0n))(await readerIn(dir)),
    misspelt: each({ maxbytes: 1 }),
    wrongTypes: each({ maxBytes: '1', isolation: 'committed' }),
  },
  'LogManager.open': {
    prepare: (dir) => (options) => LogManager.open(join(dir, 'root'), options).close(),
    right: () => ({ configOf: () => ({}) }),
    misspelt: each({ readonly: true, config: {} }),
    wrongTypes: each({ acceptLoss: 'false', readOnly: 1, configOf: {} }),
  },
  transfer: {
    prepare: () => transfer,
    right: () => ({ to: new PassThrough(), parts: [] }),
    misspelt: each({ timeout: 1000 }),
    wrongTypes: each({ to: 'localhost:9092', parts: Buffer.alloc(1), method: 'zero-copy' }),
  },
  readRecords: {
    prepare: operation('readRecords'),
    misspelt: each({ limit: 1, startOffset: 1n, readCommitted: true }),
    wrongTypes: each({ offset: '1', key: 42, where: () => true, latestPerKey: 'true', topic: /a/ }),
  },
  exportRecords: {
    prepare: operation('exportRecords'),
    right: (dir) => ({ output: join(dir, 'out.csv'), topic: 'keyed' }),
    misspelt: each({ filter: 'id = 1', dryRun: true }),
    wrongTypes: each({ force: 'false', resume: 1, skipDamaged: 'no', decoder: 'avro' }),
  },
  verify: {
    prepare: operation('verify'),
    right: () => ({ topic: 'keyed' }),
    misspelt: each({ failon: 'warning', takeFinding: () => undefined }),
    wrongTypes: each({ deep: 'false', threads: '2', partition: '0' }),
  },
  recover: {
    prepare: operation('recover'),
    right: () => ({ topic: 'keyed' }),
    misspelt: each({ dryrun: true, command: {} }),
    wrongTypes: each({ dryRun: 'true', acceptLoss: 'false', backup: 'no', from: [] }),
  },
  info: {
    prepare: operation('info'),
    right: () => ({ topic: 'keyed' }),
    misspelt: each({ topics: ['keyed'] }),
    wrongTypes: each({ onNote: true, signal: 1000 }),
  },
  topics: {
    prepare: operation('topics'),
    misspelt: each({ internals: true, onLeftOut: () => undefined }),
    wrongTypes: each({ fast: 'false', by: 'topic', onError: 'ignore' }),
  },
  groups: {
    prepare: operation('groups'),
    misspelt: each({ group: 'billing' }),
    wrongTypes: each({ now: new Date(0) }),
  },
  startBroker: starting(startBroker),
  'Broker.start': starting((options) => Broker.start(options)),
  startCluster: starting(startCluster),
}

describe.each(Object.entries(ENTRY_POINTS))('%s', (_, entryPoint) => {
  test('refuses an unknown option and a wrong type before any file changes', async () => {
    const dir = temporaryDir()
    const call = await entryPoint.prepare(dir)
    const attempt = async (options: unknown): Promise<unknown> => await call(options as never)
    const right = entryPoint.right?.(dir) ?? {}
    const before = dirState(dir)
    const { misspelt, wrongTypes } = entryPoint
    for (const [name, options] of [...Object.entries(misspelt), ...Object.entries(wrongTypes)]) {
      const refusal = expect(attempt({ ...right, ...options }), name).rejects
      await refusal.toThrow(InvalidArgumentError)
      await refusal.toThrow(new RegExp(`option ${name}\\b`))
    }
    for (const options of [null, 'readOnly', [right]])
      await expect(attempt(options)).rejects.toThrow(InvalidArgumentError)
    expect(dirState(dir)).toEqual(before)
    await attempt({ ...right, unknown: undefined })
  })
})

test('every function of kafkats/operations has a row', () => {
  expect(Object.keys(ENTRY_POINTS)).toEqual(expect.arrayContaining(Object.keys(operations)))
})

test('an error proposes the name that was meant, and no internal one', () => {
  const open = (options: object) => () => Log.open(temporaryDir(), options)
  expect(open({ readonly: true })).toThrow(
    expect.objectContaining({ hint: 'did you mean readOnly?' }) as Error,
  )
  expect(open({ cleanshutdown: true })).toThrow(/only config, readOnly, .*, recoveryPoint$/)
})

test('the config of a Log takes numbers, and only the names of Kafka', () => {
  const dir = join(temporaryDir(), 't-0')
  const open = (config: object): Log => Log.open(dir, { config: config as never })
  expect(() => open({ segmentBytes: 1000 })).toThrow(InvalidConfigError)
  expect(existsSync(dir)).toBe(false)
  const log = open({ 'segment.bytes': 1000 })
  log.close()
  expect(log.config.segmentBytes).toBe(1000)
})
