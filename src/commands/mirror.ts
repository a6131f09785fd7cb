import { Args, Flags } from '@oclif/core'
import { KafkatsError } from '../base/errors.ts'
import { BaseCommand, EXIT, type ExitStatus } from '../cli/base/base-command.ts'
import { connectionFlags, connectionOf } from '../cli/flags/cluster.ts'
import { sizeFlag } from '../cli/flags/common.ts'
import { parseRetention } from '../cli/flags/parse.ts'
import { registryOf } from '../cli/flags/registry.ts'
import { withProgress } from '../cli/progress.ts'
import type { MirrorResult } from '../mirror/mirror.ts'
import { requireLogDir } from '../sources/locate/destinations/require-log-dir.ts'
import { lossesInLogDir } from '../sources/losses/log-dir-losses.ts'
import { mirrorText } from '../render/mirror-text.ts'
import { InterruptedError, withSignal } from '../cli/signals.ts'
import { diskFileSystem } from '../storage/index.ts'

const UNANSWERED = 'the mirror was stopped before it had read the schema registry a last time'

export default class Mirror extends BaseCommand<MirrorResult> {
  static override enableJsonFlag = true
  static override summary = 'Keep a byte-for-byte backup or replica of a running cluster.'
  static override description = `Copies the topics of a cluster into the log directory DIR, and keeps copying new \
records until SIGINT or SIGTERM. It needs only the permissions of a consumer. The copies have the offsets, leader \
epochs, compression and transactions of the leaders' logs. Topic ids, configs and the committed offsets of groups \
are copied too, so "kafkats serve DIR --read-only" serves what the cluster had.

For a backup, give --keep a duration. Records and committed offsets then stay for that long after the cluster has \
deleted them, and nothing is compacted. The directory remembers the duration. For a replica, which deletes what the \
cluster deletes, give --keep 0 or --internal in each run.

Run the same command again to continue, even after a crash. If the cluster loses records, as in an unclean leader \
election, a topic is deleted and created again, or tombstones were missed, the old copy is set aside in DIR. If the \
cluster has deleted records before a backup had them, one run with --once exits with 3. "kafkats info DIR" says when \
the mirror was last complete, and what it lacks.`
  static override examples = [
    {
      description:
        'Back up all topics as they are now, and keep for 30 days what the cluster deletes.',
      command:
        '<%= config.bin %> mirror backup --bootstrap-server kafka.example:9092 --once --keep 30d',
    },
    {
      description: 'Keep a replica of some topics, at up to 20 MiB a second, until interrupted.',
      command:
        "<%= config.bin %> mirror copy --bootstrap-server kafka.example:9092 --topic orders --topic 'payments-.*' --keep 0 --rate 20MiB",
    },
  ]
  static override args = {
    dir: Args.string({
      description: 'A new directory, or a mirror directory to continue.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override flags = {
    'bootstrap-server': Flags.string({
      summary: 'Copy from this cluster.',
      helpValue: 'HOST:PORT',
      helpGroup: 'CLUSTER',
      required: true,
    }),
    ...connectionFlags,
    topic: Flags.string({
      summary: 'Copy only this topic, or those that an RE2 expression matches; repeatable.',
      helpValue: 'NAME',
      helpGroup: 'TOPIC',
      multiple: true,
      multipleNonGreedy: true,
    }),
    'exclude-topic': Flags.string({
      summary: 'Leave out this topic, or those that an RE2 expression matches; repeatable.',
      helpValue: 'NAME',
      helpGroup: 'TOPIC',
      multiple: true,
      multipleNonGreedy: true,
    }),
    internal: Flags.boolean({
      summary: 'Copy the internal topics of groups and transactions too; implies --keep 0.',
      helpGroup: 'TOPIC',
    }),
    'schema-registry': Flags.string({
      summary: 'Back up the schemas of this registry too, as the partition _schemas-0.',
      helpValue: 'URL',
      helpGroup: 'CLUSTER',
    }),
    once: Flags.boolean({
      summary: 'Stop after the records that existed when the command started.',
    }),
    keep: Flags.custom<number>({
      summary:
        'Keep what the cluster deletes for this long: 30d, forever or 0 [default: the duration of the last run].',
      helpValue: 'DURATION',
      parse: (text) => Promise.resolve(parseRetention(text)),
    })(),
    rate: sizeFlag({ summary: 'Copy at most SIZE a second.' }),
    quiet: Flags.boolean({
      char: 'q',
      summary: 'Print only what needs attention, as for cron.',
      exclusive: ['json'],
    }),
  }

  /** A signal before the first connection is a usual end too. With --once, the signal's status wins. */
  protected override exitStatusOf(error: unknown): ExitStatus {
    return error instanceof InterruptedError ? EXIT.ok : super.exitStatusOf(error)
  }

  override async run(): Promise<MirrorResult> {
    const { args, flags } = await this.parse(Mirror)
    this.isEndless = !flags.once
    const target = connectionOf(flags['bootstrap-server'], flags)
    requireLogDir(args.dir, diskFileSystem)
    const { mirror } = await import('../mirror/mirror.ts')
    const giveUp = new AbortController()
    const registry = await registryOf(flags, giveUp.signal)
    const options = {
      registry:
        registry &&
        (await import('../formats/decode/schemas/registry-contents.ts')).readerOf(registry),
      topics: flags.topic,
      excluded: flags['exclude-topic'],
      internal: flags.internal,
      keepMs: flags.keep,
      once: flags.once,
      bytesPerSecond: flags.rate,
      findLosses: () => lossesInLogDir(diskFileSystem, args.dir),
      onNote: (text: string) => this.noteEvent(text),
    }
    const run = (signal: AbortSignal): Promise<MirrorResult> => {
      // A registry that hangs must not hold up the stop for long.
      const error = new KafkatsError('KAFKATS_SCHEMA_REGISTRY', UNANSWERED)
      signal.onabort = () => setTimeout(() => giveUp.abort(error), flags.once ? 0 : 10_000).unref()
      return flags.quiet
        ? mirror(target, args.dir, { ...options, signal, onRemoval: () => undefined })
        : withProgress({ text: `Mirroring ${target.bootstrap}` }, (onProgress) =>
            mirror(target, args.dir, { ...options, signal, onProgress }),
          )
    }
    // A signal is the normal end of a mirror that keeps running. With --once it leaves the work
    // unfinished, so the command then ends with the signal's exit status.
    const result = await (flags.once ? run(this.interruption.deferSignals()) : withSignal(run))
    this.interruption.signal.throwIfAborted()
    if (!flags.quiet) this.print(mirrorText(result, this.tableWidth))
    return result
  }
}
