import { Args } from '@oclif/core'
import { appendRequestOf } from '../cli/append-request.ts'
import { AppendCommand, type AppendCommandResult } from '../cli/base/append-command.ts'
import { appendFlags, batchFlags, writeFlags } from '../cli/flags/append.ts'
import { clusterFlags } from '../cli/flags/cluster.ts'
import { threadsFlag } from '../cli/flags/common.ts'
import { schemaFlags } from '../cli/flags/schema.ts'
import { runAppend } from '../operations/append/run.ts'
import { openCodecPool } from '../records/codec-threads.ts'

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

  override async run(): Promise<AppendCommandResult> {
    const { argv, flags } = await this.parse(Append)
    this.codecPool = openCodecPool(flags.threads)
    const { context } = this
    const request = await appendRequestOf(argv.map(String), flags, this.otherTools, context.onNote)
    const isTyped = request.paths.some((path) => this.announceTerminalInput(path))
    return this.report(await runAppend({ ...request, isTyped }, context))
  }
}
