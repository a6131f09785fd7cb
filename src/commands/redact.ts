import { Args, Flags } from '@oclif/core'
import { randomBytes } from 'node:crypto'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { STDOUT_NAME } from '../cli/output.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { type RedactedPartition, redactSource } from '../operations/copy/redact.ts'
import { redactText } from '../render/copy-text.ts'

export default class Redact extends ReadingCommand<readonly RedactedPartition[]> {
  static override enableJsonFlag = true
  static override summary = 'Hide keys and values in a copy that you can share.'
  static override description = `Replaces the bytes of keys, values and headers with as many letters, and corrects \
the checksums. Everything else is kept: topic names, offsets, timestamps, producers, transactions, the sizes of \
uncompressed logs, and all damage. "kafkats verify" therefore finds the same problems in the copy.

Equal bytes become equal letters, so keys can still be compared. The letters depend on a secret, which is new for \
each run. Give the same --secret to keep the copies of two replicas comparable.`
  static override examples = [
    {
      description: 'Copy a damaged partition without its contents.',
      command: '<%= config.bin %> redact data/orders-0 --output redacted',
    },
    {
      description:
        'Copy a log directory; with the same secret, copies of replicas can be compared.',
      command:
        'head -c 24 /dev/urandom | base64 > secret; <%= config.bin %> redact data --output redacted --secret "$(cat secret)"',
    },
  ]
  static override strict = false
  static override args = {
    path: Args.string({
      description: 'A partition directory or a log directory; repeatable.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override flags = {
    output: Flags.string({
      char: 'o',
      summary: 'Copy to this directory, which must be empty or missing.',
      helpValue: 'DIR',
      required: true,
    }),
    secret: Flags.string({
      summary: 'Derive the letters from this random secret of at least 16 characters.',
      helpValue: 'TEXT',
    }),
    ...topicFlags,
  }

  override async run(): Promise<readonly RedactedPartition[]> {
    const { argv, flags } = await this.parse(Redact)
    if (flags.output === STDOUT_NAME) {
      throw new InvalidArgumentError('redact writes a directory, which cannot go to stdout', {
        hint: 'give --output the name of a directory',
      })
    }
    const source = await this.open(argv, flags, { skipsDamage: false })
    const { output, secret = randomBytes(32).toString('hex') } = flags
    const copies = await redactSource(source, {
      output,
      secret,
      signal: this.interruption.deferSignals(),
    })
    this.print(redactText(copies))
    return copies
  }
}
