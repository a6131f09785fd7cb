import { dirname } from 'node:path'
import { Args } from '@oclif/core'
import { openAppendInput } from '../cli/append-input.ts'
import { AppendCommand, type AppendResult } from '../cli/base/append-command.ts'
import {
  appendFlags,
  appendOptionsOf,
  appendTargetOf,
  batchFlags,
  checkAppendFlags,
  headersOf,
  refuseFolderFlags,
  topicOptionsOf,
  writeFlags,
} from '../cli/flags/append.ts'
import { clusterFlags } from '../cli/flags/cluster.ts'
import { encodingsOf, nowOf, threadsFlag } from '../cli/flags/common.ts'
import { schemaEncodingOf, schemaFlags } from '../cli/flags/schema.ts'
import { noteOtherHash } from '../cli/kcat-notes.ts'
import { withProgress } from '../cli/progress.ts'
import { InvalidArgumentError, InvalidInputError } from '../base/errors.ts'
import { batchFeed } from '../operations/append/batch-feed.ts'
import { recordFeed } from '../operations/append/feed.ts'
import { refuseOwnInput } from '../operations/append/own-input.ts'
import type { FeedPreview } from '../operations/append/sink.ts'
import { limitOf } from '../operations/append/throughput.ts'
import { Inputs } from '../sources/locate/inputs.ts'
import { PartitionChooser } from '../operations/append/partition-chooser.ts'
import { partitionerOf } from '../operations/append/partitioner.ts'
import { decodeText } from '../formats/encoding.ts'
import { HeldPipes } from '../formats/input/held-pipes.ts'
import { allowsLargeRows } from '../formats/input/limits.ts'
import { InvalidLineError } from '../formats/input/record.ts'
import { openCodecPool } from '../records/codec-threads.ts'
import { appendToFolder } from '../operations/append/folder.ts'

/** A pipe may never end, so its exported rows are held back no longer than this. */
const MAX_HELD_MS = 3000

export default class Append extends AppendCommand {
  static override enableJsonFlag = true
  static override strict = false
  static override summary = 'Append records to a partition.'
  static override description = `Appends the records of --value, files or stdin to a partition, with the same checks as a \
leader. DIR is created if it is missing. In a log directory it must be named topic-partition. Elsewhere it can have \
any name, if it is new, is empty or holds segments.

Each line is a value, or with -K a key and a value. A byte order mark and the CR of CR LF are removed, UTF-16 with \
a mark becomes UTF-8, and all other bytes stay. -K leaves out blank lines, and -Z empty ones. An export, a segment and \
indented JSON are refused without --input. --input lines keeps every byte, and --input text refuses what is not text. \
--input ndjson accepts the output of "read --format \
ndjson". --input batches accepts encoded batches, as in a .log file. --input whole makes one value of each file. \
Several files are appended in order, after a check that all can be read.

With kcat's -P, a file is one record unless you give -l, empty lines are left out, and keys are hashed with crc32 unless the topic shows another hash.

--value-subject or --value-schema encodes values as Avro, Protobuf or JSON Schema, in Confluent's wire format. The input \
is what "read --value-decoder" prints, and the first record that does not comply ends the command.

If a batch is rejected, none of it reaches the log. Earlier batches are kept and reported, and the exit status is \
1. A transaction marker counts as a record. The command never writes to the log directory of a running broker. It \
removes .kafka_cleanshutdown while it works, so that a broker recovers the log if the command is killed, and \
in a log directory it always flushes at the end. Ctrl-C and SIGTERM close the log with the records read so far, and \
leave a transaction open.

With --topic, DIR is a log directory, and the records are spread over the topic's partitions. A key goes where the \
topic has its keys: by murmur2, as Kafka's Java producer puts them, or by crc32 or fnv1a if that explains the topic's last keys. Exported rows of --input ndjson that name their partitions are placed as by "kafkats import". \
With --bootstrap-server and --topic, they are sent to a running cluster with acks=all, and all \
arguments are files. Old records and --config are then treated as by "kafkats import".`
  static override examples = [
    {
      description: 'Append one record.',
      command: '<%= config.bin %> append new/orders-0 --key ada --value paid',
    },
    {
      description: 'Append a record for each line.',
      command: "printf 'one\\ntwo\\nthree\\n' | <%= config.bin %> append new/orders-0",
    },
    {
      description: 'Delete a key of a compacted topic with a tombstone.',
      command: "<%= config.bin %> append new/orders-0 --key ada --value '' -Z",
    },
    {
      description: 'Append records with keys and a header, compressed.',
      command:
        "printf 'a:1\\nb:2\\n' | <%= config.bin %> append new/orders-0 -K : --header source=shell --compression zstd",
    },
    {
      description: 'Copy another partition record by record.',
      command:
        '<%= config.bin %> read data/orders-0 --format ndjson | <%= config.bin %> append new/copy-0 --input ndjson --json',
    },
    {
      description: 'Spread records over the partitions of a topic by their keys.',
      command:
        "printf 'a:1\\nb:2\\n' | <%= config.bin %> append new --topic fruits --partitions 3 -K :",
    },
    {
      description: 'Append a transaction and commit it.',
      command:
        'echo paid | <%= config.bin %> append new/payments-0 --producer-id 7 --transactional --commit',
    },
    {
      description: 'Append a segment as a follower does after a fetch.',
      command:
        '<%= config.bin %> append new/replica-0 data/orders-0/00000000000000000000.log --input batches --as follower',
    },
  ]
  static override args = {
    dir: Args.string({
      description: 'Partition directory; a log directory with --topic.',
      ignoreStdin: true,
    }),
    file: Args.string({
      description: 'Input files; - or nothing reads stdin.',
      // oclif would take piped input for the name.
      ignoreStdin: true,
    }),
  }
  static override flags = {
    ...appendFlags,
    ...schemaFlags,
    ...batchFlags,
    ...writeFlags,
    threads: threadsFlag,
    ...clusterFlags,
  }

  override async run(): Promise<AppendResult> {
    const { argv, flags } = await this.parse(Append)
    this.codecPool = openCodecPool(flags.threads)
    checkAppendFlags(flags)
    const target = appendTargetOf(argv.map(String), flags, { acceptsRoot: false })
    const { paths } = target
    const inputs = flags.value !== undefined ? [] : paths.length === 0 ? ['-'] : paths
    if (target.kind === 'cluster') refuseFolderFlags(flags)
    if (target.kind === 'root' && flags.input === 'batches') {
      throw new InvalidArgumentError('--input batches needs one partition: add --partition N')
    }
    if (target.kind !== 'cluster')
      refuseOwnInput(target, new Inputs(inputs), 'append a copy of that file')
    const named =
      flags.partitioner === undefined ? undefined : await partitionerOf(flags.partitioner)
    const headers = headersOf(flags)
    const folderOptions = appendOptionsOf(flags)
    const encodings = encodingsOf(flags)
    const key =
      flags.key === undefined || flags.key === flags['null-marker']
        ? undefined
        : decodeText(flags.key, encodings.key, '--key')
    const onNote = (text: string): void => this.note(text)
    const hasLargeRows = allowsLargeRows(folderOptions.config)
    const bySchema = await schemaEncodingOf(flags, target, onNote)
    const isTyped = inputs.some((path) => this.announceTerminalInput(path))
    const reading = { encodings, hasLargeRows, schemas: bySchema?.schemas, onNote }
    // Only JSON names the partitions that its rows come from.
    const hasOrigins = flags.input === 'ndjson'
    const pipes = hasOrigins ? new HeldPipes({ maxWaitMs: MAX_HELD_MS }) : undefined
    const { files, groups } = await openAppendInput(paths, flags, this.otherTools, {
      ...reading,
      open: pipes?.open,
    })
    const limit = limitOf(flags.throughput, this.interruption.signal)
    // Under a limit, the bytes that have been read say little about what has been appended.
    const isHidden = isTyped || limit !== undefined
    const mayWait = files?.sizeInBytes === undefined || limit !== undefined
    const options = { text: 'Appending', totalBytes: files?.sizeInBytes, isHidden }
    const now = (): bigint => nowOf(flags.now)
    const newTimestamps = flags['new-timestamps']
    const readAgain =
      (newTimestamps: boolean | undefined): FeedPreview =>
      () =>
        Promise.resolve(async (sink) => {
          const quiet = { onNote: (): void => undefined, onProgress: (): void => undefined }
          const again = await openAppendInput(paths, flags, this.otherTools, {
            ...reading,
            ...quiet,
            open: pipes?.openAgain,
          })
          try {
            const { signal } = this.interruption
            const records = await recordFeed(again.groups, { now, newTimestamps, signal, ...quiet })
            await records(sink)
          } catch (error) {
            // The append itself ends at that record, and keeps those before it.
            if (!(error instanceof InvalidLineError || error instanceof InvalidInputError))
              throw error
          } finally {
            again.files?.close()
          }
        })
    const isOfFiles = files?.sizeInBytes !== undefined && !inputs.includes('-')
    const preview = isOfFiles && flags.input === 'ndjson' ? readAgain(newTimestamps) : undefined
    const chooser = new PartitionChooser({
      named,
      preferred: this.otherTools.has('-P') ? 'crc32' : undefined,
      // The order of a key's values shows only in their own times.
      preview: pipes && readAgain(false),
      isPipe: !isOfFiles,
      onPreferred: () => noteOtherHash(this.otherTools),
      onNote,
    })
    const outcome = await withProgress(options, async (onProgress) => {
      const given = await recordFeed(groups, {
        headers,
        key,
        emptyAsNull: flags['empty-as-null'],
        encoding: bySchema,
        signal: this.interruption.signal,
        now: () => flags.timestamp ?? nowOf(flags.now),
        newTimestamps,
        lingerMs: mayWait ? flags['linger-ms'] : undefined,
        limit,
        onProgress: () => onProgress(files?.doneBytes ?? 0),
        onNote,
      })
      const isOnePartition = target.kind === 'folder' || flags.partition !== undefined
      const lines = isOnePartition ? chooser.guardOnePartition(given) : given
      if (target.kind === 'cluster') {
        const { appendToTopic, copyToCluster } = await import('../operations/cluster/append.ts')
        const topicOptions = topicOptionsOf(flags, target.cluster, chooser)
        const feed = this.interruptible(lines)
        // Only JSON has timestamps of its own.
        if (flags.input !== 'ndjson' && (flags.config ?? flags.partitions) === undefined)
          return appendToTopic(target.cluster, { ...topicOptions, onNote }, feed)
        const destination = {
          partitions: flags.partitions,
          configs: folderOptions.config,
          mayCompress: false,
          preview,
          keepsEarlier: true,
          now,
          onNote,
        }
        return copyToCluster(target.cluster, { ...topicOptions, ...destination }, feed)
      }
      const isRepeatable = isOfFiles || flags.value !== undefined
      const writing = { ...folderOptions, isRepeatable, isLive: mayWait, rehearsal: preview }
      if (target.kind === 'root' || flags.input !== 'batches' || files === undefined) {
        return this.appendTo(target, flags, chooser, writing, lines)
      }
      this.noteRedpanda(dirname(target.dir))
      const as = flags.as ?? 'leader'
      const allowLowerEpoch = flags['allow-lower-epoch']
      const batches = batchFeed(files, {
        as,
        allowLowerEpoch,
        limit,
        onProgress,
        signal: this.interruption.hold(),
      })
      return appendToFolder(target.dir, { ...writing, onNote }, batches)
    }).finally(() => {
      limit?.close()
      pipes?.close()
      files?.close()
    })
    return this.report(outcome)
  }
}
