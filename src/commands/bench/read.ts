import { ReadingBenchCommand } from '../../cli/bench/command.ts'
import type { BenchResult } from '../../operations/bench/run.ts'

export default class BenchRead extends ReadingBenchCommand {
  static override summary = 'Measure how fast records are read and decoded.'
  static override description = `Writes a partition into a temporary directory, closes it and reads all of it: every batch \
is decompressed and every record decoded, with key, value and headers. Checksums are not checked; \
"bench verify" measures that.

The log was just written, so it is read from the page cache. After a warm-up, each round reads the \
whole log, a small log several times. Several codecs take turns, round by round; the table shows the \
median round of each, the slowest and the fastest. Percentiles are over all rounds. With --json one \
codec prints one result, several codecs print a list.`
  static override examples = [
    { description: 'Uncompressed batches.', command: '<%= config.bin %> bench read --size 64MiB' },
    {
      description: 'What decompression costs.',
      command: '<%= config.bin %> bench read --compression none,lz4,zstd --size 16MiB',
    },
  ]

  override async run(): Promise<BenchResult | readonly BenchResult[]> {
    const { flags } = await this.parse(BenchRead)
    return this.measureReading('read', flags)
  }
}
