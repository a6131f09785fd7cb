import { Args } from '@oclif/core'
import { realpathSync, statSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import { BaseCommand, EXIT } from '../cli/base/base-command.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import type { CommandLine } from '../cli/flags/value-roles.ts'
import { splitAtDashes } from '../cli/child-command.ts'
import { errorLineOf } from '../cli/errors.ts'
import type { SourceFlags } from '../cli/flags/remote.ts'
import { DEFAULT_LISTEN, FREE_PORT, serveFlags } from '../cli/flags/serve.ts'
import { LogLines } from '../cli/log-lines.ts'
import { keepDebuggerClosed } from '../cli/signals.ts'
import { checkControl } from '../cli/serve/control.ts'
import { addressFilesOf } from '../cli/serve/address-files.ts'
import { removeAddressFiles, runServed } from '../cli/serve/run.ts'
import { type ServeFlags, brokerSettingsOf } from '../cli/serve/settings.ts'
import { keepHeapSmall } from '../cli/serve/heap.ts'
import { accessCheckOf, startServed } from '../cli/serve/start.ts'
import { ifIntact } from '../base/machine-failure.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { adoptedPaths } from '../sources/locate/adopted-paths.ts'
import { requireLogDir } from '../sources/locate/destinations/require-log-dir.ts'
import type { Source } from '../sources/locate/source.ts'
import { hasFileModes } from '../base/platform/system.ts'
import { adoptionText } from '../render/adopt-text.ts'
import { openedLines } from '../render/opened-logs.ts'
import type { AdoptOptions } from '../server/adopt/adopt.ts'
import type { ServedSource } from '../server/start/single-node.ts'
import { diskFileSystem, freelyNamedLogsIn, hasLiveWriter } from '../storage/index.ts'
import { printText } from '../cli/terminal.ts'
import { findUnserved, unservedNote } from '../sources/losses/log-dir-losses.ts'
import { survey } from '../sources/locate/survey.ts'

const READABLE_BY_OTHERS = 0o077

export default class Serve extends BaseCommand {
  static override baseFlags = ReadingCommand.baseFlags
  static override summary = 'Serve a log directory to Kafka clients.'
  static override description = `Runs a Kafka broker on a log directory, with topics, consumer groups, and \
idempotent and transactional producers. Everything is kept in Kafka's own files, so a single-node Kafka can start \
on the directory afterwards. docs/serve.md explains its use, and docs/differences.md lists how it differs from \
Kafka.

When it is ready, the broker prints "listening on HOST:PORT" on stdout. SIGTERM, SIGINT and SIGHUP shut it down \
cleanly, and a second signal ends it at once. After a crash it recovers as Kafka does, by truncating each log at \
the first damage. It reports what was lost and keeps a backup in the partition directory. A broker in a cluster \
fetches the lost records from the leader.

A single node changes nothing and exits with status 3 if it would lose more than it keeps, if it would hide that \
records are lost, or if retention would empty a partition of a directory that Kafka ran last. --accept-loss starts \
it anyway.

With --read-only, nothing is written or locked, so DIR may be a backup or a read-only mount.

A command after "--" runs with the broker's address in KAFKA_BOOTSTRAP_SERVERS and KAFKA_BROKERS, by default on a \
free port. When the command ends, the broker stops and exits with the command's status.

If --config-file has process.roles=broker, the node joins a cluster, and with broker,controller it runs alone. Configs \
that have no effect are named on stderr.

Only this machine can connect unless --listen or the config file names another address, which needs users or \
--allow-anonymous. The file of --sasl-users has one name:password or name:verifier on each line. The broker does \
not start if it would ignore a config or an ACL that keeps clients out.`
  static override examples = [
    {
      description: 'Start a broker for tests on a free port.',
      command: '<%= config.bin %> serve new --listen 127.0.0.1:0',
    },
    {
      description: 'Run a broker with one topic for as long as a command runs.',
      command: '<%= config.bin %> serve new --topic orders:3 -- npm test',
    },
    {
      description: 'Start three brokers, which the tests can kill over HTTP.',
      command: '<%= config.bin %> serve new --brokers 3 --control 127.0.0.1:0 -- pytest',
    },
    {
      description: 'Serve a backup to consumers.',
      command: '<%= config.bin %> serve data --read-only --listen 127.0.0.1:19092',
    },
    {
      description: 'Use the config file of a Kafka broker.',
      command: '<%= config.bin %> serve --config-file server.properties',
    },
    {
      description: 'Serve other machines, with TLS and users.',
      command:
        '<%= config.bin %> serve /srv/kafka --listen 0.0.0.0:9093 --advertise kafka.example:9093 --tls-cert cert.pem --tls-key key.pem --sasl-users users',
    },
  ]
  static override strict = false
  static override args = {
    dir: Args.string({
      description:
        'The log directory, which is created if it is missing. A --config-file can name it instead. With --read-only or --adopt, the other log directories of the node may follow.',
      ignoreStdin: true,
    }),
  }
  static override flags = serveFlags

  #hasStarted = false

  protected override sourceCount({ argv, flags }: CommandLine): number {
    return flags['read-only'] === true || flags['adopt'] !== undefined ? argv.length : 0
  }

  override async run(): Promise<void> {
    keepDebuggerClosed()
    const restoreHeap = keepHeapSmall(() => this.#hasStarted)
    await this.#serve().finally(restoreHeap)
  }

  async #serve(): Promise<void> {
    const { own, command } = splitAtDashes(this.argv)
    const { argv, flags } = await this.parse(Serve, own)
    const isRead = flags['read-only'] || flags.adopt !== undefined
    checkServeArguments(argv, flags, isRead)
    const { control, metrics } = flags
    const lines = new LogLines()
    lines.format = flags['log-format']
    const settings = await brokerSettingsOf(flags, argv[0] as string | undefined)
    await checkControl(flags, settings)
    const paths = argv.length > 0 ? argv : [settings.dir]
    const source = isRead
      ? await this.open(
          paths,
          { ...flags, topic: undefined },
          { skipsDamage: false, byNameOnly: () => !flags['read-only'] },
        )
      : undefined
    const { dir, moreDirs = [], notes = [], advertise } = settings
    const { readyFile, controlFile } = await addressFilesOf(flags, [
      ...(source?.inputPaths ?? []),
      dir,
      ...moreDirs,
      settings.secretsFile,
    ])
    for (const note of notes) lines.logUnlimited(note, 'warn')
    warnOfReaders(lines, [flags['sasl-users'], settings.secretsFile])
    const listen = command === undefined ? DEFAULT_LISTEN : FREE_PORT
    const print = (line: string): void => this.print(source?.toDisplayText(line) ?? line)
    const announcement = { command, readyFile, control, controlFile, lines, print }
    if (flags.brokers !== undefined) {
      const { serveTestCluster } = await import('../cli/serve/test-cluster.ts')
      const onStarted = (): void => void (this.#hasStarted = true)
      return serveTestCluster(settings, flags, { ...announcement, listen, onStarted })
    }
    for (const each of source?.chosenPaths ?? [dir, ...moreDirs])
      requireLogDir(each, source?.fs ?? diskFileSystem)
    // Remove the address files of an earlier run, which would make scripts believe that this broker
    // is ready. They stay if another broker runs on the directory, since this start will then be
    // refused.
    const isRefused = (): boolean => !flags['read-only'] && hasLiveWriter(diskFileSystem, dir, dir)
    const addressFiles = [readyFile, controlFile].flatMap((file) => file?.path ?? [])
    if (addressFiles.length > 0 && !isRefused()) removeAddressFiles(announcement)
    if (source !== undefined && flags.adopt !== undefined)
      await this.#adopt(source, flags.adopt, flags, await accessCheckOf(settings))
    if (settings.controllers !== undefined) noteUnserved([dir, ...moreDirs], lines)
    let fail = (): void => undefined
    const failed = new Promise<void>((done) => (fail = done))
    const onFatal = (): void => {
      this.setExitStatus(EXIT.failed)
      fail()
    }
    const served = source && flags['read-only'] ? servedOf(source) : undefined
    if (source !== undefined && served !== undefined) noteReadOnly(source, served)
    const broker = await startServed({ ...settings, dir: served?.dirs[0] ?? dir }, flags, {
      listen,
      lines,
      onFatal,
      source: served,
    })
    this.#hasStarted = true
    // Once the broker runs, a failed read is an error for the client that asked for it, and does
    // not affect our exit status.
    this.omissions.excuse('unreadable', 'damaged')
    // The working directory may be left only if no path that the broker uses is relative to it.
    if ([...paths.map(String), ...moreDirs, ...addressFiles].every((path) => isAbsolute(path)))
      process.on('worker', leaveRemovedCwd)
    try {
      const opened = openedLines(broker.logs, {
        notes: [...broker.notes, ...broker.upcoming],
        losses: broker.losses,
        openMs: broker.openMs,
        recovered: broker.recovered,
        readOnly: flags['read-only'],
        reasonOf: errorLineOf,
      })
      for (const { text, level } of opened)
        lines.logUnlimited(source?.toDisplayText(text) ?? text, level)
      await runServed(broker, { ...announcement, advertise, metrics, failed })
    } finally {
      process.off('worker', leaveRemovedCwd)
      await broker.close()
      lines.end()
    }
  }

  async #adopt(
    from: Source,
    to: string,
    flags: ServeFlags,
    onPlanned: AdoptOptions['onPlanned'],
  ): Promise<void> {
    requireLogDir(to, diskFileSystem, true)
    const { adoptPartitions } = await import('../cli/adopt.ts')
    const onNote = (text: string): void => this.note(text)
    const { adoption, refused } = await adoptPartitions(
      adoptedPaths(from, flags['accept-loss'] === true),
      to,
      {
        releaseVersion: flags['release-version'],
        acceptLoss: flags['accept-loss'],
        onNote,
        onPlanned,
      },
      this.interruption,
    )
    await this.interruption.release()
    this.interruption.signal.throwIfAborted()
    const [first] = refused
    if (first !== undefined && adoption.partitions.length === 0) {
      this.setExitStatus(first.status)
      throw first.error
    }
    // The other partitions are served, so a refused one is only a note and no failure of this
    // command.
    for (const { error } of refused) this.reportError(error, EXIT.ok)
    printText('stderr', adoptionText(adoption, this.width))
  }
}

/**
 * Throws InvalidArgumentError for flags and directories that do not fit the way of serving.
 * @param isRead whether the named directories are only read, as with `--read-only` or `--adopt`
 */
function checkServeArguments(
  dirs: readonly unknown[],
  flags: ServeFlags & Pick<SourceFlags, 'remote'>,
  isRead: boolean,
): void {
  if (flags['read-only'] && flags.topic !== undefined) {
    throw new InvalidArgumentError('--topic creates a topic, which --read-only does not allow', {
      hint: 'leave out --topic to serve all topics',
    })
  }
  if (isRead) return
  if (flags.remote !== undefined)
    throw new InvalidArgumentError(
      '--remote needs --read-only, because kafkats does not write to tiered storage',
    )
  if (dirs.length <= 1) return
  throw new InvalidArgumentError(
    `a single node writes to one log directory, and ${dirs.length} are named`,
    {
      hint: '--read-only serves all log directories of a node, --adopt NEW copies them into one, and a command to run goes after "--"',
    },
  )
}

/**
 * Returns the directories that `--read-only` serves. A single directory is served whatever it
 * holds, but several must be the log directories of one node.
 */
function servedOf(source: Source): ServedSource {
  const { fs, chosenPaths: paths } = source
  if (paths.length > 1) source.requireOneNode()
  return {
    fs,
    dirs: paths.length === 1 ? paths : source.node().logDirs.map(({ displayPath }) => displayPath),
  }
}

/**
 * Notes the parts of a source that `--read-only` will not serve. Logs that are not named like
 * partitions are left out, because the broker reports those itself. A directory that holds nothing
 * else can be served but is no valid source, and gets no notes.
 */
function noteReadOnly(source: Source, { fs, dirs }: ServedSource): void {
  if (ifIntact(() => source.named) === undefined) return
  const except = dirs.flatMap((dir) => freelyNamedLogsIn(fs, dir).map((name) => join(dir, name)))
  source.noteSkippedEntries({ except })
  survey(source, 'logs')
}

/**
 * Logs the lost offsets and the entries that a broker of a cluster will not serve. Such a broker
 * fetches lost records from the leader, so it starts without `--accept-loss`.
 */
function noteUnserved(dirs: readonly string[], lines: LogLines): void {
  for (const dir of dirs) {
    const { absences, notes } = findUnserved(dir)
    for (const text of [...absences.map(unservedNote), ...notes]) lines.logUnlimited(text, 'warn')
  }
}

/**
 * Changes the working directory to `/` if it has been removed, because Node cannot start a thread
 * in a removed directory.
 */
function leaveRemovedCwd(): void {
  try {
    realpathSync.native('.')
  } catch {
    process.chdir('/')
  }
}

/** Logs a warning for each file with secrets that other users of the machine can read. */
function warnOfReaders(lines: LogLines, files: readonly (string | undefined)[]): void {
  if (!hasFileModes()) return
  for (const file of files) {
    if (file === undefined || (statSync(file).mode & READABLE_BY_OTHERS) === 0) continue
    lines.log(`Note: other users of this machine can read ${file} (chmod 600)`)
  }
}
