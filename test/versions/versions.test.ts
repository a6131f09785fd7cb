import { createHash } from 'node:crypto'
import { cpSync, existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import Adopt from '../../src/commands/adopt.ts'
import Dump from '../../src/commands/dump.ts'
import Recover from '../../src/commands/recover.ts'
import Verify from '../../src/commands/verify.ts'
import { Broker } from '../../src/server/index.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { batchesOf } from '../support/dirs/log-difference.ts'
import { runCommand } from '../support/run-command.ts'
import { ServedDir } from '../support/server/served-log-dir.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { isOfZooKeeper, Release, runClients } from './release.ts'
import { readLines, truthsOf } from './truth.ts'

/**
 * docs/compatibility.md, cell by cell: a broker of each release writes a log directory, and kafkats does with it what the page
 * promises. `KAFKA_RELEASES=1.1.1,4.4.0` takes some of them.
 */
const ALL = '0.10.2.2,0.11.0.3,1.1.1,2.4.1,2.8.2,3.3.2,3.9.1,4.0.0,4.1.0,4.2.1,4.3.1,4.4.0'
const RELEASES = (process.env['KAFKA_RELEASES'] ?? ALL).split(',')
/** Its clients read what kafkats serves. */
const CLIENTS = '4.1.0'
const TODAY = ['--release-version', '4.1']

/** Every file of a directory with a hash of its bytes and the time of its last change. */
function stateOf(dir: string): string[] {
  return readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => {
      const path = join(parentPath, name)
      const hash = createHash('sha256').update(readFileSync(path)).digest('hex')
      return `${path} ${hash} ${statSync(path).mtimeMs}`
    })
    .sort()
}

function copyOf(logDir: string): string {
  const copy = join(temporaryDir(), 'data')
  cpSync(logDir, copy, { recursive: true, preserveTimestamps: true })
  return copy
}

/** The files of one directory that differ from those of another with the same names, or are missing there. */
function differences(a: string, b: string): string[] {
  return readdirSync(a).filter((name) => {
    const other = join(b, name)
    return !existsSync(other) || !readFileSync(join(a, name)).equals(readFileSync(other))
  })
}

describe.each(RELEASES)('Kafka %s', (name) => {
  const dir = temporaryDir()
  const hasKraft = !isOfZooKeeper(name)
  let release: Release
  let logDir: string
  let settings: readonly string[] = []

  beforeAll(async () => {
    release = await Release.prepare(dir, name)
    logDir = release.broker.root
    await release.broker.start()
    await release.write()
    if (hasKraft) settings = await release.settings()
    await release.broker.stop()
    expect(existsSync(join(logDir, '.kafka_cleanshutdown'))).toBe(true)
  }, 600_000)

  afterAll(async () => {
    await release.end()
  })

  it('verify finds nothing above information', async () => {
    const { exitStatus, stdout } = await runCommand(Verify, [
      logDir,
      '--deep',
      '--fail-on',
      'warning',
    ])
    expect(exitStatus, stdout).toBe(0)
  })

  it('read prints the records that its consumer read', async () => {
    for (const truth of truthsOf(release.truth)) {
      expect(await readLines(logDir, truth), truth.partition).toEqual(truth.records)
    }
  })

  it.runIf(hasKraft && !name.startsWith('3.3.'))(
    'dump --format kafka prints what its kafka-dump-log.sh prints',
    async () => {
      const files = ['t-txn-0', 't-none-0', 't-zstd-0', 't-compact-0'].flatMap((partition) =>
        readdirSync(join(logDir, partition))
          .filter((file) => /\.(log|txnindex|snapshot)$/.test(file))
          .map((file) => join(logDir, partition, file)),
      )
      const options = ['--format', 'kafka', '--print-data-log', '--kafka-version', name]
      const { stdout } = await runCommand(Dump, [...files, ...options])
      expect(stdout).toBe(await release.dump(files))
    },
    300_000,
  )

  it('serve --read-only gives every record and group offset, and changes no byte', async () => {
    const before = stateOf(logDir)
    const broker = await Broker.start({ dir: logDir, port: 0, readOnly: true })
    const served = join(dir, 'served')
    try {
      const bootstrap = `127.0.0.1:${broker.address.port}`
      await runClients(CLIENTS, 'read', { folder: dir, bootstrap, truth: served })
    } finally {
      await broker.close()
    }
    expect(differences(release.truth, served)).toEqual([])
    expect(stateOf(logDir)).toEqual(before)
  }, 300_000)

  it.runIf(!hasKraft)(
    'adopt makes a root of it that Kafka opens, with its groups',
    async () => {
      const adopted = join(dir, 'adopted')
      const before = stateOf(logDir)
      const { exitStatus, output } = await runCommand(Adopt, [logDir, '--into', adopted, ...TODAY])
      expect(exitStatus, output).toBe(0)
      expect(stateOf(logDir)).toEqual(before)
      const kafka = await KafkaBroker.over(join(dir, 'kafka'), adopted, CLIENTS)
      onTestFinished(() => kafka.kill())
      await kafka.start()
      const again = join(dir, 'again')
      await runClients(CLIENTS, 'read', { folder: dir, bootstrap: kafka.bootstrap, truth: again })
      await kafka.stop()
      expect(differences(release.truth, again)).toEqual([])
      expect(readdirSync(adopted).filter((entry) => entry.endsWith('-stray'))).toEqual([])
    },
    600_000,
  )

  it.runIf(hasKraft)(
    'serve takes the root over, and the broker takes it back',
    async () => {
      const written = join(dir, 'written')
      const served = await ServedDir.start(logDir, '', { 'log.retention.ms': '-1' })
      try {
        await served.ask({ cmd: 'create', topic: 't-later' })
        const { bootstrap } = served
        await runClients(CLIENTS, 'append', { folder: dir, bootstrap, truth: written })
      } finally {
        await served.stop()
      }
      onTestFinished(() => release.broker.kill())
      await release.broker.start()
      const complaints = release.broker.output
        .split('\n')
        .filter((line) => /\b(ERROR|FATAL)\b/.test(line))
      expect(complaints).toEqual([])
      const again = join(dir, 'again')
      await release.read(again)
      expect(settings.length).toBeGreaterThan(3)
      expect(await release.settings()).toEqual(settings)
      await release.broker.stop()
      expect(readdirSync(written)).toContain('t-later-0.read_committed')
      expect(differences(written, again)).toEqual([])
      expect(readdirSync(logDir).filter((entry) => entry.endsWith('-stray'))).toEqual([])
    },
    600_000,
  )

  it.runIf(hasKraft && !name.startsWith('3.3.'))(
    'recover does what its own recovery does',
    async () => {
      await release.broker.start()
      await release.killUnderLoad()
      const copy = copyOf(logDir)
      const { exitStatus, output } = await runCommand(Recover, [
        copy,
        '--no-backup',
        '--broker-is-stopped',
        ...(name.startsWith('4.4.') ? ['--kafka-version', name] : []),
      ])
      expect(exitStatus, output).toBe(0)
      await release.broker.start()
      await release.broker.stop()
      // Without those that the broker cleans up as soon as it runs.
      const partitions = readdirSync(copy).filter((entry) =>
        /^t-(?!compact|retain|gone).*-\d$/.test(entry),
      )
      // Once it runs, the broker also ends transactions that were decided before it was killed.
      const sameLogs = partitions.filter(
        (partition) => !hasNewMarkers(join(copy, partition), join(logDir, partition)),
      )
      const different = sameLogs.flatMap((partition) =>
        differences(join(copy, partition), join(logDir, partition))
          // The broker's new leadership is an epoch of its own.
          .filter((file) => file !== 'leader-epoch-checkpoint')
          .map((file) => `${partition}/${file}`),
      )
      expect(partitions.length).toBeGreaterThan(15)
      expect(different).toEqual([])
    },
    600_000,
  )
})

/** Whether the second log is the first one and markers after it. */
function hasNewMarkers(before: string, after: string): boolean {
  const bytesOf = (dir: string): Buffer[] =>
    Array.from(batchesOf(dir), (batch) => Buffer.from(batch.buffer.subarray(0, batch.sizeInBytes)))
  const [old, all] = [bytesOf(before), bytesOf(after)]
  const added = [...batchesOf(after)].slice(old.length)
  return (
    added.length > 0 &&
    added.every(({ isControl }) => isControl) &&
    old.every((bytes, i) => all[i]?.equals(bytes) === true)
  )
}
