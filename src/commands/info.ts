import { Args } from '@oclif/core'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { type CheckedInfo, checkedInfoOf } from '../operations/summary/info.ts'
import { infoText } from '../render/summary/info.ts'
import { bashQuoted, shellQuoted } from '../base/text/shell-quoted.ts'
import { damageInResult } from '../sources/omission.ts'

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
  static override strict = false
  static override args = {
    path: Args.string({
      description:
        'The log directories of a node, a partition directory, or a file; - is standard input.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override flags = topicFlags

  override async run(): Promise<CheckedInfo> {
    const { argv, flags } = await this.parse(Info)
    const quote = this.jsonEnabled() ? bashQuoted : shellQuoted
    const result = await checkedInfoOf(await this.open(argv, flags), {}, quote)
    const { found } = result
    if (found !== null && found.fatal + found.error > 0)
      this.omissions.add(
        damageInResult('the data does not pass verification; see the problems above'),
      )
    const { width, color } = this
    this.print(infoText(result, { width, color }))
    return result
  }
}
