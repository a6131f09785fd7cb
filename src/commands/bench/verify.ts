import { ReadingBenchCommand } from '../../cli/bench/command.ts'
import type { BenchResult } from '../../operations/bench/run.ts'

export default class BenchVerify extends ReadingBenchCommand {
  static override summary = 'Measure how fast the checksums of a log are checked.'
  static override description = `Writes a partition into a temporary directory, closes it and walks its batches, computing \
the checksum of each over the bytes in the file. Nothing is decompressed.

The log was just written, so it is read from the page cache. After a warm-up, each round reads the \
whole log, a small log several times. Several codecs take turns, round by round; the table shows the \
median round of each, the slowest and the fastest. Percentiles are over all rounds. With --json one \
codec prints one result, several codecs print a list.`
  static override examples = [
    { description: 'Batches of 16 KiB.', command: '<%= config.bin %> bench verify --size 64MiB' },
    {
      description: 'Small batches.',
      command:
        '<%= config.bin %> bench verify --records-per-batch 1 --record-size 100 --size 16MiB',
    },
  ]

  override async run(): Promise<BenchResult | readonly BenchResult[]> {
    const { flags } = await this.parse(BenchVerify)
    return this.measureReading('verify', flags)
  }
}
