import { Flags } from '@oclif/core'
import { BaseCommand } from '../../cli/base/base-command.ts'
import { comparisonNotes, renderComparison } from '../../render/bench/comparison.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { compareBenches, type BenchComparison } from '../../operations/bench/compare.ts'
import { diskFileSystem } from '../../storage/index.ts'
import { printText } from '../../cli/terminal.ts'

const MAX_RESULT_BYTES = 16 * 1024 * 1024

export default class Bench extends BaseCommand<readonly BenchComparison[]> {
  static override summary = 'Measure the engine on this machine, or compare two runs.'
  static override description = `The subcommands write, read, verify, stream and open run the benchmarks. --compare \
shows two files that they printed with --json side by side. It pairs runs that have the same options or differ only \
in their load: the sizes, the payload, the keys, the headers, the rate or the partitions. It names each such difference, and it reports \
different machines and runs that have no partner.

On a busy machine, a difference of 15% means nothing. A "~" marks a ratio whose rounds overlap.`
  static override examples = [
    {
      description: 'Compare two runs of one benchmark.',
      command:
        '<%= config.bin %> bench write --size 8MiB --json > a.json; <%= config.bin %> bench write --size 8MiB --json > b.json; <%= config.bin %> bench --compare a.json b.json',
    },
    {
      description: 'Record a run for a later comparison.',
      command: '<%= config.bin %> bench write --from records,batches --size 64MiB --json',
    },
  ]
  static override enableJsonFlag = true
  static override flags = {
    compare: Flags.string({
      summary: 'Compare two files that a benchmark printed with --json.',
      helpValue: 'A.json B.json',
      multiple: true,
    }),
  }

  override async run(): Promise<readonly BenchComparison[]> {
    const { flags } = await this.parse(Bench)
    if (flags.compare === undefined) {
      throw new InvalidArgumentError('name a benchmark to run, or give --compare with two files', {
        hint: 'give "bench write", "read", "verify", "stream" or "open", or --compare A.json B.json',
      })
    }
    const [a, b, ...more] = flags.compare
    if (a === undefined || b === undefined || more.length > 0) {
      throw new InvalidArgumentError(
        `--compare takes two files, ${flags.compare.length} were given`,
      )
    }
    const read = (name: string): { name: string; text: string } => ({
      name,
      text: diskFileSystem.readFile(name, MAX_RESULT_BYTES).toString('utf8'),
    })
    const compared = compareBenches(read(a), read(b))
    if (this.jsonEnabled()) {
      for (const note of comparisonNotes(compared)) printText('stderr', note)
    }
    this.print(renderComparison(compared, { width: this.tableWidth, color: this.color }))
    return compared.pairs
  }
}
