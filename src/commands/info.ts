import { Args } from '@oclif/core'
import { EXIT } from '../cli/base/base-command.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { connectionInsteadOf, loginWordsOf, summaryFlags } from '../cli/flags/cluster.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { type CheckedInfo, checkedInfoOf } from '../operations/summary/info.ts'
import type { ClusterInfo } from '../operations/verify/cluster/info.ts'
import { infoText } from '../render/summary/info.ts'
import { bashQuoted, shellQuoted } from '../base/text/shell-quoted.ts'
import { isProvenError } from '../sources/finding.ts'
import { damageInResult } from '../sources/omission.ts'

export default class Info extends ReadingCommand<CheckedInfo | ClusterInfo> {
  static override summary = 'Summarize a path or a cluster, and suggest what to run next.'
  static override description = `Describes a log directory, a partition directory or one of their files on one \
screen. It shows the cluster and metadata.version, whether the broker was shut down cleanly, what the path holds, \
and which commands show more.

Up to 64 MiB of logs in at most 500 partitions are verified, and the exit status is 3 if they are damaged. Larger \
directories get only quick checks; "kafkats verify" checks everything.

--bootstrap-server describes a running cluster instead: its brokers, topics and size, with the verdict and the exit \
status of "kafkats verify --bootstrap-server". The command is read-only.`
  static override examples = [
    { description: 'Describe a log directory.', command: '<%= config.bin %> info data' },
    {
      description: 'Describe a partition.',
      command: '<%= config.bin %> info data/orders-0',
    },
    {
      description: 'Describe a running cluster.',
      command: '<%= config.bin %> info --bootstrap-server kafka.example:9092',
    },
  ]
  static override enableJsonFlag = true
  static override strict = false
  static override args = {
    path: Args.string({
      description:
        'The log directories of a node, a partition directory, or a file; - is standard input.',
      ignoreStdin: true,
    }),
  }
  static override flags = { ...topicFlags, ...summaryFlags }

  override async run(): Promise<CheckedInfo | ClusterInfo> {
    const { argv, flags } = await this.parse(Info)
    const connection = connectionInsteadOf(argv, flags)
    const source = await this.open(argv, flags)
    const quote = this.jsonEnabled() ? bashQuoted : shellQuoted
    let result: CheckedInfo | ClusterInfo
    if (connection === undefined) {
      result = await checkedInfoOf(source, {}, quote)
      const { found } = result
      if (found !== null && found.fatal + found.error > 0)
        this.omissions.add(
          damageInResult('the data does not pass verification; see the problems above'),
        )
    } else {
      const { clusterInfoOf } = await import('../operations/verify/cluster/info.ts')
      const { topic, partition } = flags
      const options = {
        topic,
        partition,
        loginFlags: loginWordsOf(flags),
        onNote: connection.onNote,
      }
      result = await clusterInfoOf(connection, options, quote)
      if (result.findings.some(isProvenError))
        this.omissions.add(damageInResult('the cluster is not healthy; see the problems above'))
      else if (result.found.error > 0) this.setExitStatus(EXIT.failed)
    }
    const { width, color } = this
    this.print(infoText(result, { width, color }))
    return result
  }
}
