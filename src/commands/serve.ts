import { Args } from '@oclif/core'
import { realpathSync, rmSync, statSync } from 'node:fs'
import { isAbsolute } from 'node:path'
import { BaseCommand, EXIT } from '../cli/base/base-command.ts'
import type { CommandLine, Reading } from '../cli/base/path-mounts.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { splitAtDashes } from '../cli/child-command.ts'
import { reasonOf } from '../cli/errors.ts'
import { DEFAULT_LISTEN, FREE_PORT, serveFlags } from '../cli/flags/serve.ts'
import { LogLines } from '../cli/log-lines.ts'
import { keepDebuggerClosed } from '../cli/signals.ts'
import { runServed } from '../cli/serve/run.ts'
import { type ServeFlags, settingsOf } from '../cli/serve/settings.ts'
import { keepHeapSmall } from '../cli/serve/heap.ts'
import { startServed } from '../cli/serve/start.ts'
import { InvalidArgumentError } from '../errors.ts'
import { partitionsIn, requireDataRoot } from '../operations/locate/data-root.ts'
import { hasFileModes } from '../platform/system.ts'
import { adoptionText } from '../render/adoption.ts'
import { openedLines } from '../render/opened-logs.ts'
import { diskFileSystem, rootLockState } from '../storage/index.ts'
import { printText } from '../cli/terminal.ts'

const READABLE_BY_OTHERS = 0o077

export default class Serve extends BaseCommand {
  static override baseFlags = ReadingCommand.baseFlags
  static override summary = 'Serve a log directory to Kafka clients.'
  static override description = `Answers Kafka's protocol over the partitions of a directory, which is created if it is \
missing: produce and fetch, topics, consumer groups, idempotent and transactional producers. Topics, \
settings and committed offsets are kept in Kafka's own files, so a single-node Kafka can be started on \
the directory afterwards. docs/serve.md explains its use, and docs/differences.md lists how it differs from Kafka.

When it accepts connections, it prints "listening on HOST:PORT" on stdout. SIGTERM, SIGINT and SIGHUP stop it \
cleanly; a second signal ends it at once. Over a directory that was not closed, a start recovers as a \
broker does: it cuts each log at the first damage and removes what follows. stderr says what was \
lost, and a copy of it is kept in the directory of the partition. A start that would lose more than it \
keeps is refused without --accept-loss, and a directory that is refused keeps every byte. A broker of a \
cluster is not refused for that, because it fetches the records from the leader again.

With --read-only nothing is written and no lock is taken: DIR may be a backup, a copy, a read-only \
mount, or a directory with some partitions in it. Records up to the high watermark of its checkpoint are \
served; partitions without one are served to their end, and with --to-end all are.

After "--" comes a command: it runs with the broker's address in KAFKA_BOOTSTRAP_SERVERS and \
KAFKA_BROKERS, by default on a free port. When it ends, the broker stops, and the exit status is that \
of the command.

With --brokers it runs a cluster for tests: that many brokers with real replication, and a controller. \
stderr shows its elections and changes of the ISR, and --control lets a test make brokers fail.

With --config-file the settings come from a server.properties as Kafka reads it: process.roles=broker \
joins a cluster, process.roles=broker,controller is a node of its own. stderr names what has no effect here.

Only programs on this machine can connect unless --listen names another address. For others, pass \
--sasl-users or --allow-anonymous. The users file has a line name:password for each user, or a SCRAM \
verifier instead of the password.`
  static override examples = [
    {
      description: 'A broker for tests, on a free port.',
      command: '<%= config.bin %> serve new --listen 127.0.0.1:0',
    },
    {
      description: 'A broker with a topic for as long as a command runs.',
      command: '<%= config.bin %> serve new --topic orders:3 -- npm test',
    },
    {
      description: 'Three brokers, which the tests can kill over HTTP.',
      command: '<%= config.bin %> serve new --brokers 3 --control 127.0.0.1:0 -- pytest',
    },
    {
      description: 'A backup, for any consumer.',
      command: '<%= config.bin %> serve data --read-only --listen 127.0.0.1:19092',
    },
    {
      description: 'With the settings of a Kafka broker.',
      command: '<%= config.bin %> serve --config-file server.properties',
    },
    {
      description: 'For other machines, with TLS and users.',
      command:
        '<%= config.bin %> serve /srv/kafka --listen 0.0.0.0:9093 --advertise kafka.example:9093 --tls-cert cert.pem --tls-key key.pem --sasl-users users',
    },
  ]
  static override args = {
    dir: Args.string({
      description:
        'A log directory: a directory of partition directories, which is created if it is missing. A --config-file can name it.',
      ignoreStdin: true,
    }),
  }
  static override flags = serveFlags

  protected override readonly outlivesFailures = true
  #hasStarted = false

  protected override readingOf({ argv, flags }: CommandLine): Reading | undefined {
    if (flags['read-only'] === true) return { sourceCount: argv.length, skipsDamage: false }
    if (flags['remote'] === undefined) return undefined
    throw new InvalidArgumentError(
      '--remote needs --read-only, because kafkats does not write to tiered storage',
    )
  }

  override async run(): Promise<void> {
    keepDebuggerClosed()
    const restoreHeap = keepHeapSmall(() => this.#hasStarted)
    await this.#serve().finally(restoreHeap)
  }

  async #serve(): Promise<void> {
    const { own, command } = splitAtDashes(this.argv)
    const { args, flags } = await this.parse(Serve, own)
    const { 'ready-file': readyFile, metrics } = flags
    const lines = new LogLines()
    lines.format = flags['log-format']
    const settings = await settingsOf(flags, args.dir)
    const { dir, moreDirs = [], notes = [], advertise } = settings
    for (const note of notes) lines.tell(note, 'warn')
    warnOfReaders(lines, [flags['sasl-users'], settings.secretsFile])
    const listen = command === undefined ? DEFAULT_LISTEN : FREE_PORT
    const print = (line: string): void => this.print(line)
    if (flags.brokers !== undefined) {
      const { serveTestCluster } = await import('../cli/serve/test-cluster.ts')
      const onStarted = (): void => void (this.#hasStarted = true)
      return serveTestCluster(settings, flags, {
        command,
        readyFile,
        listen,
        lines,
        print,
        onStarted,
      })
    }
    for (const each of [dir, ...moreDirs]) requireDataRoot(each)
    // The file of an earlier run would announce this one. That of a broker that runs stays.
    const isRefused = (): boolean =>
      !flags['read-only'] && rootLockState(diskFileSystem, dir) === 'held'
    if (readyFile !== undefined && !isRefused()) rmSync(readyFile, { force: true })
    if (flags.adopt !== undefined) await this.#adopt(dir, flags.adopt, flags)
    let fail = (): void => undefined
    const failed = new Promise<void>((done) => (fail = done))
    const onFatal = (): void => {
      this.setExitStatus(EXIT.failed)
      fail()
    }
    const broker = await startServed(settings, flags, { listen, lines, onFatal })
    this.#hasStarted = true
    if ([dir, ...moreDirs, readyFile ?? dir].every((path) => isAbsolute(path)))
      process.on('worker', leaveRemovedFolder)
    try {
      const opened = openedLines(broker.logs, {
        notes: [...broker.notes, ...broker.upcoming],
        losses: broker.losses,
        openMs: broker.openMs,
        recovered: broker.recovered,
        readOnly: flags['read-only'],
        reasonOf,
      })
      for (const { text, level } of opened) lines.tell(text, level)
      await runServed(broker, { command, readyFile, advertise, metrics, lines, print, failed })
    } finally {
      process.off('worker', leaveRemovedFolder)
      if (readyFile !== undefined) rmSync(readyFile, { force: true })
      await broker.close()
      lines.end()
    }
  }

  async #adopt(from: string, to: string, flags: ServeFlags): Promise<void> {
    requireDataRoot(to)
    this.noteLeftOut([from])
    const { adoptEach } = await import('../cli/adopt.ts')
    const onNote = (text: string): void => this.note(text)
    const { adoption, refused } = await adoptEach(partitionsIn(from), to, {
      releaseVersion: flags['release-version'],
      acceptLoss: flags['accept-loss'],
      onNote,
    })
    const [first] = refused
    if (first !== undefined && adoption.partitions.length === 0) {
      this.setExitStatus(first.status)
      throw first.error
    }
    // The others are served, so that is no failure of this command.
    for (const { error } of refused) this.reportError(error, EXIT.ok)
    printText('stderr', adoptionText(adoption, this.width))
  }
}

/** Node cannot start a thread in a working directory that was removed. */
function leaveRemovedFolder(): void {
  try {
    realpathSync.native('.')
  } catch {
    process.chdir('/')
  }
}

function warnOfReaders(lines: LogLines, files: readonly (string | undefined)[]): void {
  if (!hasFileModes()) return
  for (const file of files) {
    if (file === undefined || (statSync(file).mode & READABLE_BY_OTHERS) === 0) continue
    lines.say(`Note: other users of this machine can read ${file} (chmod 600)`)
  }
}
