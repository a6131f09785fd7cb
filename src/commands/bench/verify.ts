import { ReadingBenchCommand } from '../../cli/bench/bench-command.ts'
import type { BenchResult } from '../../operations/bench/run.ts'

export default class BenchVerify extends ReadingBenchCommand {
  static override summary = 'Measure how fast the checksums of a log are checked.'
  static override description = `Writes a partition into a temporary directory and computes the checksum of every \
batch, reading from the page cache. Nothing is decompressed.

After a warm-up, each round reads the whole log at least once. Several codecs run alternately, and the table shows \
the median, slowest and fastest round of each. Percentiles cover all rounds.`
  static override examples = [
    {
      description: 'Verify batches of 16 KiB.',
      command: '<%= config.bin %> bench verify --size 64MiB',
    },
    {
      description: 'Verify small batches.',
      command:
        '<%= config.bin %> bench verify --records-per-batch 1 --record-size 100 --size 16MiB',
    },
  ]

  override async run(): Promise<BenchResult | readonly BenchResult[]> {
    const { flags } = await this.parse(BenchVerify)
    return this.measureReading('verify', flags)
  }
}
