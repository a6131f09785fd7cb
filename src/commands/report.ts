import { Args, Flags } from '@oclif/core'
import { EXIT } from '../cli/base/base-command.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { nowFlag, nowOf } from '../cli/flags/common.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { Output } from '../cli/output.ts'
import { outputPathOf } from '../cli/output-path.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { withOperationProgress } from '../cli/progress.ts'
import { collectReport } from '../operations/report/run.ts'
import { reportPage } from '../render/report/page.ts'
import { reportText } from '../render/report/text.ts'
import { isProvenError } from '../sources/finding.ts'
import { damageInResult } from '../sources/omission.ts'

export interface ReportResult {
  /** The path of the HTML page. */
  readonly file: string
  readonly bytes: number
  /** Whether verification found nothing fatal and no error. */
  readonly ok: boolean
  /** The number of findings of the verification, by severity. */
  readonly found: {
    readonly fatal: number
    readonly error: number
    readonly warning: number
    readonly info: number
  }
}

interface Page {
  readonly report: Awaited<ReturnType<typeof collectReport>>
  readonly text: string
}

async function printed(page: Page): Promise<Page & { readonly bytes: number }> {
  const stdout = new Output('data')
  await stdout.write(page.text)
  await stdout.end()
  return { ...page, bytes: Buffer.byteLength(page.text) }
}

export default class Report extends ReadingCommand<ReportResult> {
  static override summary = 'Draw a partition or a log directory as an HTML page.'
  static override description = `Writes one self-contained page. It shows what verify finds, the sizes of segments \
and the density of their indexes, leader epochs, transactions, and records over time. For a log directory it also \
shows the topics, and the groups with their lag. It begins with the verdict and the worst findings. It draws at \
most 30 partitions, those with findings first, and for each at most 150 segments and 200 transactions.

The page reveals the names of topics, groups, clients and hosts, and the configs. It has no keys or values unless you give \
--samples. The directory is only read. If something is damaged, the page is still written and the exit status is 3.`
  static override examples = [
    {
      description: 'Draw one partition.',
      command: '<%= config.bin %> report data/payments-0 --html payments.html',
    },
    {
      description: 'Draw a whole log directory, with the last three records of each partition.',
      command: '<%= config.bin %> report data --html root.html --samples 3',
    },
  ]
  static override enableJsonFlag = true
  static override strict = false
  static override args = {
    path: Args.string({
      description: 'A partition directory, or the log directories of a node.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override flags = {
    html: Flags.string({
      summary: 'Write the page to FILE; - is stdout.',
      helpValue: 'FILE',
      required: true,
    }),
    force: Flags.boolean({ summary: 'Overwrite FILE if it exists.' }),
    samples: Flags.integer({
      summary: 'Show the last N records of each partition, shortened to 200 characters.',
      helpValue: 'N',
      default: 0,
      min: 0,
      max: 100,
    }),
    now: nowFlag,
    ...topicFlags,
  }

  override async run(): Promise<ReportResult> {
    const { argv, flags } = await this.parse(Report)
    const source = await this.open(argv, flags)
    const { html: path, force, samples } = flags
    const output = outputPathOf(path, source)
    const isPiped = output === undefined
    if (isPiped && this.jsonEnabled())
      throw new InvalidArgumentError('--json and the page cannot share stdout: give --html FILE')
    const draw = async (): Promise<Page> => {
      const collected = await collectReport(source, {
        now: nowOf(flags.now),
        samples,
        run: withOperationProgress,
      })
      const { name, version } = this.config.pjson
      return { report: collected, text: reportPage(collected, `${name} ${version}`) }
    }
    const { bytes, report } = await (isPiped
      ? printed(await draw())
      : output.writeWhole({ force }, draw))
    const { counts, findings } = report.found
    const ok = counts.fatal + counts.error === 0
    if (!ok) {
      if (findings.some(isProvenError))
        this.omissions.add(
          damageInResult('the data does not pass verification; the page lists the findings'),
        )
      else this.setExitStatus(EXIT.failed)
    }
    const result = { file: path, bytes, ok, found: { ...counts } }
    if (!isPiped) this.print(reportText(result))
    return result
  }
}
