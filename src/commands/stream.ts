import { Args, Flags } from '@oclif/core'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { parseEndpoint, type StreamEndpoint } from '../cli/flags/stream-endpoint.ts'
import { isClosedPipe } from '../cli/errors.ts'
import { sizeFlag } from '../cli/flags/common.ts'
import { parseStartOffset } from '../cli/flags/parse.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { withProgress } from '../cli/progress.ts'
import { ConnectionLostError, InvalidArgumentError } from '../base/errors.ts'
import {
  cutOffsetOf,
  planStream,
  streamTargetOf,
  tornTailOf,
} from '../operations/stream/plan-stream.ts'
import { sendTo, type StreamResult } from '../operations/stream/send.ts'
import { streamText } from '../render/stream-text.ts'
import { TRANSFER_METHODS } from '../storage/index.ts'
import { printText } from '../cli/terminal.ts'
import { reportMissing } from '../sources/losses/loss-report.ts'
import { mirrorStateOf } from '../sources/losses/mirror-gaps.ts'
import { survey } from '../sources/locate/survey.ts'

export default class Stream extends ReadingCommand<StreamResult | undefined> {
  static override summary = "Send a partition's raw batches to a socket or stdout."
  static override description = `Sends the raw bytes of a partition's segments, from the batch that holds the offset \
to the log end, and then closes the connection. Checksums are left for the receiver to check. The command is \
read-only, and a broker may be running.

On Linux, 256 KiB or more go to a socket by sendfile. Otherwise the bytes are copied. A line on stderr names the \
method.

The exit status is 1 if nothing listens or the receiver closes the connection early, and 3 if the log is damaged. \
An incomplete last batch counts as damage unless it is being written.`
  static override examples = [
    {
      description: 'Send a partition to a port.',
      command: '<%= config.bin %> stream data/orders-0 --to tcp://127.0.0.1:9000',
    },
    {
      description: 'Copy everything from offset 1000.',
      command: '<%= config.bin %> stream data/orders-0 --offset 1000 --to - > batches',
    },
  ]
  static override enableJsonFlag = true
  static override strict = false
  static override args = {
    path: Args.string({
      description: 'A partition directory, a .log file of one, or log directories with --topic.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override flags = {
    to: Flags.custom<StreamEndpoint>({
      summary: 'Send to this address; - is stdout.',
      helpValue: 'tcp://HOST:PORT|unix:PATH|-',
      required: true,
      parse: (text) => Promise.resolve(parseEndpoint(text)),
    })(),
    offset: Flags.custom<bigint | 'earliest' | 'latest'>({
      summary: 'Begin with the batch that holds this offset [default: earliest].',
      helpGroup: 'RANGE',
      helpValue: 'N|earliest|latest',
      noCacheDefault: true,
      parse: (text) => Promise.resolve(parseStartOffset(text)),
    })(),
    'max-bytes': sizeFlag({
      summary:
        'Stop after SIZE bytes. As in a fetch, the last batch may be incomplete, but never the first.',
      helpGroup: 'RANGE',
    }),
    method: Flags.option({
      summary: 'Send with this method.',
      options: TRANSFER_METHODS,
      default: 'auto' as const,
    })(),
    ...topicFlags,
  }

  override async run(): Promise<StreamResult | undefined> {
    const { argv, flags } = await this.parse(Stream)
    const { to, method, offset, 'max-bytes': maxBytes } = flags
    if (to.kind === 'stdout' && this.jsonEnabled()) {
      throw new InvalidArgumentError('--json and --to - cannot share stdout')
    }
    if (to.kind === 'stdout' && method === 'sendfile') {
      throw new InvalidArgumentError('--method sendfile needs a socket, and cannot write to stdout')
    }
    const source = await this.open(argv, flags, { skipsDamage: false })
    const { partition, segment } = streamTargetOf(source)
    const plan = planStream(partition, {
      offset,
      maxBytes,
      segment,
      onNote: (text) => this.note(text),
    })
    source.keep(() => plan)
    // The survey and the search for missing offsets report only what is lacking within the range
    // that will be sent.
    const endOffset = mirrorStateOf(partition) ? cutOffsetOf(plan) : plan.lastSegment
    survey(source, 'streamed', { range: { startAt: offset, endOffset }, otherwise: '' })
    if (segment === undefined && offset !== 'latest') {
      const range = { from: typeof offset === 'bigint' ? offset : undefined, to: plan.lastSegment }
      reportMissing(source.omissions, partition, (missing) => missing.within(range))
    }
    if (plan.firstOffset < plan.offset) {
      this.note(`offset ${plan.offset} is inside a batch, which begins with ${plan.firstOffset}`)
    }
    const progress = { text: `Streaming ${partition.name}`, totalBytes: plan.bytes }
    const target = to.kind === 'stdout' ? process.stdout : to
    try {
      const result = await withProgress(progress, (onProgress) =>
        sendTo(target, plan, { method, onProgress }),
      )
      if (!this.jsonEnabled()) printText('stderr', streamText(result, partition.name))
      const tail = tornTailOf(plan, partition)
      if (tail !== undefined) this.note(tail)
      return result
    } catch (error) {
      // A reader of stdout may exit early, as `head` does, and that is no error.
      if (to.kind !== 'stdout' || !(error instanceof ConnectionLostError)) throw error
      if (!isClosedPipe(error.cause)) throw error
      return undefined
    }
  }
}
