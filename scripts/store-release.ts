/**
 * Lets a build store a little data of every format that kafkats writes, as `fixtures/stored/NAME.tar.gz`. From then on
 * `test/compatibility/stored.test.ts` opens it with the sources as they are.
 *
 *   npm run store-release -- NAME [BUILD_DIR]
 */
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type * as Library from '../src/index.ts'
import type * as Server from '../src/server/index.ts'
import {
  BENCH_LEVELS,
  CODECS,
  COMMITTED,
  COMPACTED,
  FIRST_LOG,
  FIRST_TIMESTAMP,
  FORMULAS,
  FRAMED_VALUE,
  JSON_VALUES,
  KILLED_COPY,
  NOW,
  OWN_CONFIGS,
  RECORDS,
  SCHEMAS,
  USER,
} from './stored-data.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const [name, buildDir = ROOT] = process.argv.slice(2)
if (name === undefined) {
  console.error('usage: npm run store-release -- NAME [BUILD_DIR]')
  process.exit(2)
}
const build = resolve(buildDir)
const bin = join(build, 'bin/run.js')
const server = (await import(
  pathToFileURL(join(build, 'dist/server/index.js')).href
)) as typeof Server
const { openLog } = (await import(pathToFileURL(join(build, 'dist/index.js')).href)) as Partial<
  typeof Library
>
const SMALL = `--config segment.index.bytes=1024 --config index.interval.bytes=256 ${NOW.join(' ')}`

function kafkats(line: string, records: readonly object[] = []): string {
  const input = records.map((record) => `${JSON.stringify(record)}\n`).join('')
  return execFileSync(process.execPath, [bin, ...line.split(' ')], { input, encoding: 'utf8' })
}

/** A broker of this process can answer only while the event loop runs. */
async function kafkatsBesideBroker(line: string): Promise<void> {
  await promisify(execFile)(process.execPath, [bin, ...line.split(' ')])
}

function storePartitions(): void {
  for (const codec of CODECS) {
    const flags = `--compression ${codec} --batch-size 512 --leader-epoch 3 ${SMALL}`
    kafkats(`append plain/${codec}-0 --input ndjson ${flags}`, RECORDS)
  }
  for (const [flags, values] of [
    ['7 --commit', ['a', 'b']],
    ['8 --abort', ['c']],
    ['7 --commit', ['d']],
    ['9', ['e']],
  ] as const) {
    const records = values.map((value) => ({ timestamp: FIRST_TIMESTAMP, value }))
    kafkats(
      `append plain/txn-0 --input ndjson --transactional --producer-id ${flags} ${SMALL}`,
      records,
    )
  }
}

function storeExports(): void {
  fs.mkdirSync('exports')
  for (const format of ['parquet', 'csv', 'tsv', 'json', 'ndjson']) {
    kafkats(`export plain/none-0 --output exports/bytes.${format}`)
  }
  kafkats('export plain/none-0 --output exports/bytes.base64.ndjson --encoding base64')
  kafkats('export plain --output exports/nights/ --format parquet --resume')
  const formulas = FORMULAS.map((value) => ({ timestamp: FIRST_TIMESTAMP, value }))
  kafkats(`append formulas-0 --input ndjson ${SMALL}`, formulas)
  kafkats('export formulas-0 --output exports/formulas.csv')
  for (const [file, path] of [
    ['exports/one.ndjson', 'plain/none-0'],
    ['exports/all.ndjson', 'plain'],
  ] as const) {
    kafkats(`export ${path} --output ${file} --isolation read_uncommitted`)
    fs.renameSync(file, `${file}.partial`)
    fs.truncateSync(`${file}.partial`, 3000)
  }
}

function storeDecodedExports(): void {
  const values = JSON_VALUES.map((value) => ({ timestamp: FIRST_TIMESTAMP, key: 'k', value }))
  kafkats(`append json-0 --input ndjson ${SMALL}`, values)
  kafkats('export json-0 --output exports/json.ndjson --value-decoder json')
  kafkats('export json-0 --output exports/json.parquet --value-decoder json --value-as decoded')
  const schema = '--value-schema registry/_schemas-0'
  kafkats(`append avro-0 --value {"id":7} ${schema} --value-subject avro ${SMALL}`)
  for (const output of ['csv', 'ndjson', 'parquet --value-as decoded'])
    kafkats(`export avro-0 --output exports/avro.${output} --value-decoder avro ${schema}`)
}

function storeBackups(): void {
  fs.cpSync('plain/none-0', 'repaired/recover-0', { recursive: true })
  const log = `repaired/recover-0/${FIRST_LOG}`
  fs.truncateSync(log, fs.statSync(log).size - 30)
  kafkats(`recover repaired/recover-0 --accept-loss ${SMALL}`)
  fs.cpSync('plain/none-0', 'repaired/truncate-0', { recursive: true })
  kafkats(`truncate repaired/truncate-0 --to-offset 20 ${SMALL}`)
  fs.cpSync('plain/none-0', 'repaired/erase-0', { recursive: true })
  kafkats(`erase repaired/erase-0 --offset 7 --yes ${SMALL}`)
  fs.cpSync('plain/none-0', 'repaired/pointer-0', { recursive: true })
  kafkats(`truncate repaired/pointer-0 --to-offset 20 --backup-dir elsewhere ${SMALL}`)
}

/**
 * No signal from outside can be timed to fall between two file operations, so the command kills itself after the first rename
 * or write that makes the condition true.
 */
async function killWhen(condition: string, line: string): Promise<void> {
  const hook = `
    import fs from 'node:fs'
    import { syncBuiltinESMExports } from 'node:module'
    for (const name of ['renameSync', 'writeSync', 'writevSync']) {
      const call = fs[name]
      fs[name] = (...args) => {
        const result = call(...args)
        if (${condition}) process.kill(process.pid, 'SIGKILL')
        return result
      }
    }
    syncBuiltinESMExports()`
  const argv = ['--import', `data:text/javascript,${encodeURIComponent(hook)}`, bin]
  const child = spawn(process.execPath, [...argv, ...line.split(' ')], { stdio: 'inherit' })
  await once(child, 'close')
  if (child.signalCode !== 'SIGKILL') throw new Error(`"${line}" was not killed`)
}

async function storeUnfinishedWork(): Promise<void> {
  await killWhen("fs.existsSync('half-copied/t-1')", `copy ${KILLED_COPY}`)
  fs.cpSync('plain/none-0', 'half-imported/t-0', { recursive: true })
  const log = `half-imported/t-0/${FIRST_LOG}`
  await killWhen(
    `fs.statSync('${log}').size > ${fs.statSync(log).size}`,
    `import half-imported exports/bytes.ndjson --topic t --batch-size 512 ${SMALL}`,
  )
  // The list of an adoption has two sizes for a segment that it is going to recover.
  fs.cpSync('plain/none-0', 'torn/t-0', { recursive: true })
  fs.appendFileSync(`torn/t-0/${FIRST_LOG}`, Buffer.alloc(5))
  await killWhen(
    "fs.existsSync('half-adopted/t-0')",
    `adopt torn/t-0 --into half-adopted --config segment.index.bytes=1024`,
  )
}

/** Fills a topic in a transaction, and commits offsets of a group. */
async function fill(address: string): Promise<void> {
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING })
  const admin = kafka.admin()
  await admin.connect()
  const configEntries = [{ name: 'retention.ms', value: '-1' }]
  await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: 3, configEntries }] })
  await admin.disconnect()
  const createPartitioner = Partitioners.DefaultPartitioner
  const producer = kafka.producer({ createPartitioner })
  await producer.connect()
  const messages = Array.from({ length: 30 }, (_, i) => ({ partition: i % 3, value: `v${i}` }))
  await producer.send({ topic: 'orders', messages })
  await producer.disconnect()
  const till = kafka.producer({ createPartitioner, transactionalId: 'till', idempotent: true })
  await till.connect()
  const transaction = await till.transaction()
  const topics = [{ topic: 'orders', partitions: COMMITTED }]
  await transaction.sendOffsets({ consumerGroupId: 'in-txn', topics })
  await transaction.commit()
  await till.disconnect()
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100 })
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run({ autoCommit: false, eachMessage: () => Promise.resolve() })
  await consumer.commitOffsets(COMMITTED.map((offset) => ({ topic: 'orders', ...offset })))
  await consumer.disconnect()
}

async function storeLogDirectory(dir: 'stopped' | 'killed'): Promise<void> {
  const settings = [
    'offsets.topic.num.partitions=2',
    'transaction.state.log.num.partitions=1',
    'log.index.size.max.bytes=4096',
  ].flatMap((setting) => ['--broker-config', setting])
  const argv = [bin, 'serve', dir, '--listen', '127.0.0.1:0', ...settings]
  const child = spawn(process.execPath, argv, { stdio: ['ignore', 'pipe', 'inherit'] })
  const closed = once(child, 'close')
  try {
    const [line] = (await Promise.race([
      once(createInterface(child.stdout), 'line'),
      closed,
    ])) as unknown[]
    const address = /^listening on (\S+)$/.exec(String(line))?.[1]
    if (address === undefined) throw new Error('serve did not start')
    await fill(address)
    if (dir === 'stopped') kafkats(`mirror mirror --bootstrap-server ${address} --once --keep 30d`)
  } finally {
    child.kill(dir === 'stopped' ? 'SIGTERM' : 'SIGKILL')
    await closed
  }
}

async function storeInterruptedRestore(): Promise<void> {
  const broker = await server.startBroker({
    dir: 'restoring',
    topics: { none: { config: OWN_CONFIGS } },
  })
  await killRestore('plain/none-0', broker)
}

/** The mirror `held` of the broker in `purged` has the hold of a restore that was killed. */
async function storeHeldMirror(): Promise<void> {
  const broker = await server.startBroker({ dir: 'purged', topics: { t: {} } })
  await broker.seed('t', [{ value: 'a' }, { value: 'b' }])
  const line = `mirror held --once --keep forever --bootstrap-server ${broker.bootstrapServers.join()}`
  await kafkatsBesideBroker(line)
  await broker.reset()
  await killRestore('held', broker)
}

/**
 * Mirrors of the broker in `ahead` that came too late. `unreported` was killed before it could report a gap, and `unchecked` before
 * it could compare the keys of a compacted partition. `checked` has compared them.
 */
async function storeLateMirrors(): Promise<void> {
  const config = { 'cleanup.policy': 'compact', 'delete.retention.ms': '0', 'segment.ms': '1' }
  const topics = { gap: { config: { 'retention.ms': '-1' } }, keys: { partitions: 2, config } }
  let broker = await server.startBroker({ dir: 'ahead', topics })
  let timestamp = FIRST_TIMESTAMP
  const seed = async (...values: string[]): Promise<void> => {
    for (const value of values)
      for (const topic of Object.keys(topics))
        await broker.seed(topic, [{ key: 'k', value, partition: 0, timestamp: (timestamp += 10) }])
  }
  const mirror = (dir: string, topic: string): string =>
    `mirror ${dir} --topic ${topic} --once --keep forever -b ${broker.bootstrapServers.join()}`
  await seed('a')
  await kafkatsBesideBroker(mirror('unreported', 'gap'))
  await kafkatsBesideBroker(mirror('unchecked', 'keys'))
  await seed('b', 'c', 'last')
  const admin = new Kafka({
    brokers: [...broker.bootstrapServers],
    logLevel: logLevel.NOTHING,
  }).admin()
  await admin.connect()
  // kafkajs looks for the leader only among the topics that it knows.
  await admin.fetchTopicOffsets('gap')
  await admin.deleteTopicRecords({ topic: 'gap', partitions: [{ partition: 0, offset: '2' }] })
  await admin.disconnect()
  await broker.close()
  kafkats('compact ahead/keys-0 --no-backup --yes')
  broker = await server.startBroker({ dir: 'ahead' })
  fs.cpSync('unchecked', 'checked', { recursive: true })
  await kafkatsBesideBroker(mirror('checked', 'keys'))
  // Once the mirror has the last record, only its state tells of the gap.
  await killWhen(
    "fs.globSync('unreported/gap-0/*.log').some((file) => fs.readFileSync(file).includes('last'))",
    mirror('unreported', 'gap'),
  )
  await killWhen(
    "fs.readFileSync('unchecked/kafkats-mirror-state.json').includes('uncheckedPartitions')",
    mirror('unchecked', 'keys'),
  )
  await broker.close()
}

/** Kills a restore at its first records, and closes the broker. */
async function killRestore(source: string, broker: Server.Broker): Promise<void> {
  const argv = [bin, 'restore', source, '--bootstrap-server', broker.bootstrapServers.join()]
  const env = { ...process.env, XDG_STATE_HOME: resolve('state') }
  const child = spawn(process.execPath, argv, { env, stdio: 'ignore' })
  broker.intercept('Produce', () => {
    child.kill('SIGKILL')
    return 'close'
  })
  await once(child, 'close')
  await broker.close()
}

/** A build without a schema registry ignores the option, and stores nothing. */
async function storeSchemas(): Promise<void> {
  const broker = await server.startBroker({ dir: 'registry', schemaRegistry: true })
  const url = broker.schemaRegistryUrl
  try {
    if (url !== undefined) await fillRegistry(url)
    if (url !== undefined && kafkats('mirror --help').includes('--schema-registry'))
      await storeRegistryBackup(url)
  } finally {
    await broker.close()
  }
  if (url === undefined) fs.rmSync('registry', { recursive: true })
}

/** The mirror `registry-backup` has the registry's schemas, and the records of the broker in `managed`. */
async function storeRegistryBackup(url: string): Promise<void> {
  const broker = await server.startBroker({ dir: 'managed', topics: { t: {} } })
  try {
    await broker.seed('t', [{ value: FRAMED_VALUE }])
    await kafkatsBesideBroker(
      `mirror registry-backup --once --keep forever -b ${broker.bootstrapServers.join()} --schema-registry ${url}`,
    )
  } finally {
    await broker.close()
  }
}

/** `schemas.json` gets each version as the registry has served it, with its id and GUID. */
async function fillRegistry(url: string): Promise<void> {
  const call = async (method: string, path: string, body?: object): Promise<unknown> => {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) })
    if (!response.ok) throw new Error(`${method} ${path} failed: ${await response.text()}`)
    return response.json()
  }
  const served: Record<string, unknown> = {}
  for (const [subject, schema] of Object.entries(SCHEMAS)) {
    await call('POST', `/subjects/${subject}/versions`, schema)
    served[subject] = await call('GET', `/subjects/${subject}/versions/1`)
  }
  await call('POST', '/subjects/deleted/versions', { schema: '"long"' })
  await call('DELETE', '/subjects/deleted')
  await call('PUT', '/config/avro', { compatibility: 'FULL' })
  fs.writeFileSync('schemas.json', JSON.stringify(served))
}

/** The log `library/events-0` ends up with the values a, b, c and e. */
async function storeLibraryLog(): Promise<void> {
  if (openLog === undefined) return
  const log = await openLog('library/events-0')
  for (const value of ['a', 'b', 'c', 'd']) await log.append({ value })
  await log.truncate({ toOffset: 3 })
  await log.append({ value: 'e' })
  await log.close()
}

/** These logs have free names, and between them every kind of line of `kafkats-checkpoint`. */
async function storeCheckpoints(): Promise<void> {
  if (openLog === undefined || !fs.existsSync(join(build, 'docs/formats/kafkats-checkpoint.md')))
    return
  const state = await openLog('library/state', { config: COMPACTED })
  for (const key of 'abbbcd') await state.append({ key, value: 'v' })
  await state.close()
  // Opening compacts what the last roll has left.
  await (await openLog('library/state', { config: COMPACTED })).close()
  const outbox = await openLog('open', { config: { 'segment.index.bytes': 1024 } })
  for (const value of 'abcd') await outbox.append({ value })
  await outbox.deleteRecords({ beforeOffset: 2 })
  // A writer stores a recovery point every 16 MiB.
  for (let i = 0; i < 20; i++) await outbox.append({ value: Buffer.alloc(1_000_000) })
  // The copy has what a kill would leave, including the lock.
  fs.cpSync('open', 'library/outbox', { recursive: true })
  await outbox.close()
  fs.rmSync('open', { recursive: true })
}

async function storeUsers(): Promise<void> {
  const verifier = await server.scramVerifier('SCRAM-SHA-256', USER.password)
  fs.writeFileSync(
    'users',
    `${USER.username}:${server.formatScramVerifier('SCRAM-SHA-256', verifier)}\n`,
  )
}

const archive = join(ROOT, 'fixtures/stored', `${name}.tar.gz`)
if (fs.existsSync(archive))
  throw new Error(`${archive} exists, and what a release stored never changes`)
const work = fs.mkdtempSync(join(tmpdir(), 'kafkats-store-'))
try {
  process.chdir(work)
  storePartitions()
  storeExports()
  storeBackups()
  await storeUnfinishedWork()
  fs.writeFileSync(
    'bench.json',
    kafkats('bench write --size 256KiB --rounds 1 --fsync never --json'),
  )
  if (kafkats('bench write --help').includes('--compression-level'))
    fs.writeFileSync('bench-levels.json', kafkats(`bench write ${BENCH_LEVELS}`))
  await storeUsers()
  await storeSchemas()
  storeDecodedExports()
  await storeLibraryLog()
  await storeCheckpoints()
  await storeInterruptedRestore()
  await storeHeldMirror()
  await storeLateMirrors()
  await storeLogDirectory('stopped')
  await storeLogDirectory('killed')
  fs.cpSync('stopped', 'reset', { recursive: true })
  kafkats('groups reset --group in-txn --reset-offsets --topic orders --to-offset 2 --execute')
  execFileSync('tar', ['-czf', archive, '.'])
  console.log(`wrote ${archive}`)
} finally {
  process.chdir(ROOT)
  fs.rmSync(work, { recursive: true })
}
