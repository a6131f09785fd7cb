import { execFileSync } from 'node:child_process'
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePort } from '../../test/support/kafka/free-port.ts'
import { type Bench, type Case, program, scratch } from '../peers/cases.ts'
import { sizeOfLogs } from '../peers/data.ts'
import { COMPILER } from '../peers/machine.ts'
import {
  type Installation,
  kafkaInstallation,
  kafkatsInstallation,
  RunningBroker,
} from '../serve/brokers.ts'
import type { DirectoryJob } from './directory-jobs.ts'
import { makeLogDirectory, writeAndKill } from './log-directory.ts'

const COUNTER = fileURLToPath(new URL('count-syncs.c', import.meta.url))
/** The records of a directory that was made some days ago must stay. */
const SETTINGS = { settings: { 'log.retention.ms': '-1' } }
const CAT = 'find "$0" -name "*.log" -exec cat {} + >/dev/null'
const CP = 'cp -r "$0" "$1" && sync --file-system "$1"'

export interface DirectoryOptions {
  /** A log directory of a killed broker, which is only read. By default one is made. */
  readonly logDirectory: string | undefined
  /** Of the one that is made. */
  readonly directoryBytes: number
  /** Another build, which takes turns with this one. */
  readonly baseline: string | undefined
  /** A folder in memory. */
  readonly memory: string
}

type DirectoryBench = Bench & DirectoryOptions

/** The cases `kafkats`, `peer` and perhaps `baseline`. Each run gets its input afresh. */
export async function directoryCases(
  bench: DirectoryBench,
  job: DirectoryJob,
): Promise<Record<string, Case>> {
  const source = await sourceOf(bench, job)
  const written = scratch(bench, 'directory')
  const dir = isChanged(job) ? written : source
  const partitions = readdirSync(source).filter((name) => /-\d+$/.test(name))
  const bytes = partitions.reduce((sum, name) => sum + sizeOfLogs(join(source, name)), 0)
  const prepared = (each: Case): Case => ({
    what: each.what,
    run: async () => {
      prepare(bench, job, { source, written })
      return { ...(await each.run()), bytes, partitionCount: partitions.length }
    },
  })
  const [command, ...flags] = job.args
  const args = [command, dir, ...(command === 'copy' ? [written] : []), ...flags]
  const build = (run: string): Case =>
    prepared(counted(bench, `kafkats ${job.args.join(' ')}`, [process.execPath, run, ...args]))
  const script = job.peer === '`cat`' ? CAT : CP
  const peer =
    job.peer === "Kafka's start"
      ? await kafkaStart(bench, dir)
      : program(bench, script, ['sh', '-c', script, dir, written], bytes)
  return {
    kafkats: build(bench.peers.kafkats),
    ...(bench.baseline !== undefined && { baseline: build(join(bench.baseline, 'bin/run.js')) }),
    peer: prepared(peer),
  }
}

function sourceOf(bench: DirectoryBench, { input }: DirectoryJob): Promise<string> {
  if (input === 'killed') return killedDirectory(bench)
  return input === 'killed Kafka' ? killedKafkaDirectory(bench) : closedDirectory(bench)
}

/** Such a job works on a copy. */
function isChanged({ input }: Pick<DirectoryJob, 'input'>): boolean {
  return input !== 'warm' && input !== 'cold'
}

async function killedDirectory(bench: DirectoryBench): Promise<string> {
  const make = (dir: string): Promise<void> =>
    makeLogDirectory(bench.peers.kafkats, dir, bench.directoryBytes)
  return bench.logDirectory ?? madeOnce(join(bench.dir, 'killed'), make)
}

/**
 * The same directory after Kafka has led its partitions, and was killed too. Kafka has recovered all
 * logs once, and leaves a new leader epoch and a producer snapshot at the end of each.
 */
function killedKafkaDirectory(bench: DirectoryBench): Promise<string> {
  return madeOnce(join(bench.dir, 'killed-kafka'), async (dir) => {
    execFileSync('cp', ['-a', await killedDirectory(bench), dir])
    await writeAndKill(await RunningBroker.start(await kafkaOf(bench), dir), dir)
  })
}

/** The same directory after a broker has started on it, and has been stopped in order. */
function closedDirectory(bench: DirectoryBench): Promise<string> {
  return madeOnce(join(bench.dir, 'closed'), async (dir) => {
    execFileSync('cp', ['-a', await killedDirectory(bench), dir])
    const metrics = `127.0.0.1:${await freePort()}`
    const plain = await kafkatsInstallation(bench.peers.kafkats, SETTINGS)
    const broker = await RunningBroker.start(
      { ...plain, command: (at) => [...plain.command(at), `--metrics=${metrics}`] },
      dir,
    )
    // The broker listens before it has recovered its logs, but answers this only afterwards.
    await fetch(`http://${metrics}/metrics`).then((response) => response.text())
    await broker.end('SIGTERM')
    if (!existsSync(join(dir, '.kafka_cleanshutdown'))) throw new Error(`${dir} was not closed`)
  })
}

/** The jobs share a directory, which gets its name only when it is complete. */
async function madeOnce(dir: string, make: (dir: string) => Promise<void>): Promise<string> {
  if (existsSync(dir)) return dir
  const unfinished = `${dir}-unfinished`
  rmSync(unfinished, { recursive: true, force: true })
  await make(unfinished)
  renameSync(unfinished, dir)
  return dir
}

function prepare(
  bench: Bench,
  { input }: DirectoryJob,
  { source, written }: { readonly source: string; readonly written: string },
): void {
  rmSync(written, { recursive: true, force: true })
  if (isChanged({ input })) execFileSync('cp', ['-a', source, written])
  if (input === 'without indexes') execFileSync('find', [written, '-name', '*index', '-delete'])
  if (input === 'warm') execFileSync('sh', ['-c', CAT, source])
  // A sync of the run must not wait for these writes, and only clean pages can be dropped.
  execFileSync('sync', ['--file-system', bench.dir])
  if (input === 'cold') {
    const drop = ['-exec', ...bench.peers.limits, 'forget', '{}', '+']
    execFileSync('find', [source, '-type', 'f', ...drop])
  }
}

/** A whole process, with the syncs that it makes and the bytes that it reads. */
function counted(bench: DirectoryBench, what: string, argv: readonly string[]): Case {
  const library = join(bench.dir, 'count-syncs.so')
  if (!existsSync(library)) execFileSync(COMPILER, ['-shared', '-fPIC', '-o', library, COUNTER])
  const counts = join(bench.memory, 'syncs')
  const env = ['env', `LD_PRELOAD=${library}`, `SYNC_COUNT_FILE=${counts}`]
  const each = program(bench, what, [...env, ...argv], 0)
  return {
    what,
    run: async () => {
      writeFileSync(counts, '')
      const before = bytesRead()
      const sample = await each.run()
      return { ...sample, readBytes: bytesRead() - before, syncCount: statSync(counts).size }
    },
  }
}

/** By this process and by its children that have ended. */
function bytesRead(): number {
  return Number(/^rchar: (\d+)$/m.exec(readFileSync('/proc/self/io', 'latin1'))?.[1])
}

function kafkaOf(bench: Bench): Promise<Installation> {
  return kafkaInstallation(
    bench.peers.java.classPath,
    mkdtempSync(scratch(bench, 'kafka-')),
    SETTINGS,
  )
}

/** Kafka answers its first request after it has loaded every log. */
async function kafkaStart(bench: Bench, dir: string): Promise<Case> {
  const kafka = await kafkaOf(bench)
  return {
    what: 'kafka-server-start.sh',
    run: async () => {
      const broker = await RunningBroker.start(kafka, dir)
      const { startMs, cpuSeconds } = broker
      await broker.end('SIGKILL')
      return { seconds: startMs / 1000, cpuSeconds, bytes: 0, maxRssBytes: 0 }
    },
  }
}
