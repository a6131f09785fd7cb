import { Args, Flags } from '@oclif/core'
import { BaseCommand } from '../cli/base/base-command.ts'
import { connectionFlags, connectionOf } from '../cli/flags/cluster.ts'
import { sizeFlag } from '../cli/flags/common.ts'
import { withProgress, withSignal } from '../cli/progress.ts'
import type { MirrorResult } from '../mirror/mirror.ts'
import { requireDataRoot } from '../operations/locate/data-root.ts'
import { mirrorText } from '../render/mirror-text.ts'

export default class Mirror extends BaseCommand<MirrorResult> {
  static override enableJsonFlag = true
  static override summary = 'Copy partitions of a running cluster byte for byte.'
  static override description = `Copies topics of a cluster into the log directory DIR, which is created if it is missing, and then \
what is appended, until SIGINT or SIGTERM ends it. It needs the rights of a consumer only. The logs \
are those of the partitions' leaders: offsets, leader epochs, compression, transactions. Topic ids, \
settings, and the committed offsets of consumer groups come with them, so "kafkats serve DIR --read-only" \
serves what the cluster had.

The same command continues where DIR ends, also after a crash. Like a replica, the copy follows the \
cluster: records that are deleted there are deleted here. Records that the cluster has lost, as after \
an unclean leader election, are kept in a directory beside the partition, and so is the copy of a topic that was \
deleted and created again.`
  static override examples = [
    {
      description: 'A backup of all topics as they are now.',
      command: '<%= config.bin %> mirror backup --bootstrap-server kafka.example:9092 --once',
    },
    {
      description: 'Some topics, at most 20 MiB a second, until interrupted.',
      command:
        "<%= config.bin %> mirror copy --bootstrap-server kafka.example:9092 --topic orders --topic 'payments-.*' --rate 20MiB",
    },
  ]
  static override args = {
    dir: Args.string({
      description: 'The mirror: a new directory, or one of an earlier run.',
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
    internal: Flags.boolean({
      summary: "Copy Kafka's own topics, too: groups and transactions.",
      helpGroup: 'TOPIC',
    }),
    once: Flags.boolean({
      summary: 'End with the records that are there at the start.',
    }),
    rate: sizeFlag({ summary: 'Copy at most SIZE a second.' }),
  }

  override async run(): Promise<MirrorResult> {
    const { args, flags } = await this.parse(Mirror)
    const target = connectionOf(flags['bootstrap-server'], flags)
    requireDataRoot(args.dir)
    const { mirror } = await import('../mirror/mirror.ts')
    const result = await withSignal((signal) =>
      withProgress({ text: `Mirroring ${target.bootstrap}` }, (onProgress) =>
        mirror(target, args.dir, {
          topics: flags.topic,
          internal: flags.internal,
          once: flags.once,
          bytesPerSecond: flags.rate,
          signal,
          onProgress,
          onNote: (text) => this.note(text),
        }),
      ),
    )
    this.print(mirrorText(result, this.width))
    return result
  }
}
