import { ReadingBenchCommand } from '../../cli/bench/bench-command.ts'
import type { BenchResult } from '../../operations/bench/run.ts'

export default class BenchRead extends ReadingBenchCommand {
  static override summary = 'Measure how fast records are read and decoded.'
  static override description = `Writes a partition into a temporary directory and reads it back from the page \
cache. Every batch is decompressed and every record is decoded. Checksums are not checked; "bench verify" measures \
that.

After a warm-up, each round reads the whole log at least once. Several codecs run alternately, and the table shows \
the median, slowest and fastest round of each. Percentiles cover all rounds.`
  static override examples = [
    {
      description: 'Read uncompressed batches.',
      command: '<%= config.bin %> bench read --size 64MiB',
    },
    {
      description: 'Measure what decompression costs.',
      command: '<%= config.bin %> bench read --compression none,lz4,zstd --size 16MiB',
    },
  ]

  override async run(): Promise<BenchResult | readonly BenchResult[]> {
    const { flags } = await this.parse(BenchRead)
    return this.measureReading('read', flags)
  }
}
