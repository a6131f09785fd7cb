import { Args } from '@oclif/core'
import { EXIT } from '../cli/base/base-command.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { info } from '../operations/library/info.ts'
import type { CheckedInfo } from '../operations/summary/info.ts'
import { infoText } from '../render/summary/info.ts'

export default class Info extends ReadingCommand<CheckedInfo> {
  static override summary = 'Say what a path is, what is wrong with it, and what to ask next.'
  static override description = `One screen for any path: a log directory, a partition directory, or one of their files. It says which \
cluster and which metadata.version the directory belongs to, whether it was closed cleanly, what is in it, and which \
commands say more.

Up to 64 MiB of logs, in at most 500 partitions, are verified, and the exit status is 3 if they are damaged; of larger ones only what shows at a \
glance is checked, and "kafkats verify" checks everything. The command is read-only.`
  static override examples = [
    { description: 'A log directory.', command: '<%= config.bin %> info data' },
    {
      description: 'A partition.',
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
