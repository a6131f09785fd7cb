import { Args } from '@oclif/core'
import { EXIT } from '../cli/base/base-command.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { info } from '../operations/library/info.ts'
import type { CheckedInfo } from '../operations/summary/info.ts'
import { infoText } from '../render/summary/info.ts'

export default class Info extends ReadingCommand<CheckedInfo> {
  static override summary = 'Summarize a path, and suggest what to run next.'
  static override description = `Describes a log directory, a partition directory or one of their files on one \
screen. It shows the cluster and metadata.version, whether the broker was shut down cleanly, what the path holds, \
and which commands show more.

Up to 64 MiB of logs in at most 500 partitions are verified, and the exit status is 3 if they are damaged. Larger \
directories get only quick checks; "kafkats verify" checks everything. The command is read-only.`
  static override examples = [
    { description: 'Describe a log directory.', command: '<%= config.bin %> info data' },
    {
      description: 'Describe a partition.',
      command: '<%= config.bin %> info data/orders-0',
    },
  ]
  static override enableJsonFlag = true
  static override args = {
    path: Args.string({
      description: 'A log directory, a partition directory, or a file.',
      required: true,
      ignoreStdin: true,
    }),
  }

  override async run(): Promise<CheckedInfo> {
    const { args } = await this.parse(Info)
    const result = await info(args.path)
    const { found } = result
    if (found !== null && found.fatal + found.error > 0) this.setExitStatus(EXIT.corrupt)
    const { width, color } = this
    this.print(infoText(result, { width, color }))
    return result
  }
}
