import { Args, Flags } from '@oclif/core'
import { EXIT } from '../cli/base/base-command.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { Output } from '../cli/output.ts'
import { yieldToEventLoop } from '../cli/progress.ts'
import { dumpFile } from '../operations/dump/file.ts'
import { kafkaFormat } from '../render/dump/kafka.ts'
import { checkIndexes, type IndexCheck } from '../operations/verify/indexes.ts'
import { INDEX_TYPES, segmentIndexes, type SegmentIndex } from '../operations/dump/index-entries.ts'
import { indexNdjson } from '../render/dump/index-ndjson.ts'
import { checkTotalText, indexText } from '../render/dump/index-text.ts'
import { findSegments, mapPaths, type SegmentFiles } from '../operations/locate/segment-files.ts'
import { diskFileSystem as fs } from '../storage/index.ts'

type Format = 'text' | 'kafka' | 'ndjson'

export default class DumpIndex extends ReadingCommand {
  static override summary = 'Print the indexes of a segment side by side.'
  static override description = `Shows the entries of a segment's indexes, and draws where in the log they point. \
The command is read-only.

--check compares each entry with the log. An offset entry must point to a batch that ends with its offset, a time \
entry must hold the largest timestamp so far, and a transaction entry must point to an abort marker. If an entry is \
wrong, the exit status is 3. The output for several segments ends with a total. Slots that a broker preallocated \
are ignored.`
  static override examples = [
    {
      description: 'Show the indexes of all segments of a partition.',
      command: '<%= config.bin %> dump-index data/orders-0',
    },
    {
      description: 'Check the indexes of the segment with this base offset.',
      command: '<%= config.bin %> dump-index data/payments-0/20 --check',
    },
    {
      description: 'Print only the time index, as JSON.',
      command: '<%= config.bin %> dump-index data/orders-0 --type time --format ndjson',
    },
  ]
  static override args = {
    path: Args.string({
      description: 'One or more directories or segment files, or DIR/BASE-OFFSET.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override strict = false
  static override flags = {
    type: Flags.option({ summary: 'Print only this index.', options: INDEX_TYPES })(),
    check: Flags.boolean({ summary: 'Check each entry against the log.' }),
    format: Flags.option({
      summary: 'Print in this format.',
      options: ['text', 'kafka', 'ndjson'] as const,
      default: 'text' as const,
    })(),
  }

  #output = new Output('text')
  #failures = 0

  override async run(): Promise<void> {
    const { argv, flags } = await this.parse(DumpIndex)
    if (flags.format !== 'text') this.#output = new Output('data')
    const types = flags.type === undefined ? INDEX_TYPES : [flags.type]
    let isFirst = true
    const total = { segments: 0, damaged: 0, entries: 0, problems: 0 }
    for (const path of argv as string[]) {
      for (const found of await this.#attempt(() => findSegments(fs, path))) {
        const segment = mapPaths(found, (each) => this.shown(each))
        if (this.#output.closed) return
        if (!isFirst && flags.format === 'text') await this.#output.write('\n')
        isFirst = false
        try {
          const indexes = segmentIndexes(fs, segment, types)
          const check = flags.check ? checkIndexes(fs, segment, indexes) : undefined
          total.segments++
          total.entries += check?.checkedEntries ?? 0
          total.problems += check?.problemCount ?? 0
          if ((check?.problemCount ?? 0) > 0) total.damaged++
          await this.#print(flags.format, segment, indexes, check)
        } catch (error) {
          await this.#report(error)
        }
      }
    }
    if (flags.check && flags.format === 'text' && total.segments + this.#failures > 1) {
      await this.#output.write(checkTotalText({ ...total, failures: this.#failures }))
    }
    await this.#output.end()
  }

  async #attempt(list: () => SegmentFiles[]): Promise<SegmentFiles[]> {
    try {
      return list()
    } catch (error) {
      await this.#report(error)
      return []
    }
  }

  async #print(
    format: Format,
    segment: SegmentFiles,
    indexes: readonly SegmentIndex[],
    check: IndexCheck | undefined,
  ): Promise<void> {
    if (check !== undefined && check.problemCount > 0) this.setExitStatus(EXIT.corrupt)
    if (format === 'text') {
      await this.#write(indexText(fs, segment, indexes, { width: 80, check }))
    } else if (format === 'ndjson') {
      await this.#write(indexNdjson(fs, indexes, check))
    } else {
      await this.#printAsKafka(indexes, check !== undefined)
    }
  }

  async #printAsKafka(indexes: readonly SegmentIndex[], check: boolean): Promise<void> {
    for (const { target, exists } of indexes) {
      if (!exists) continue
      const pieces = dumpFile(fs, target, kafkaFormat, {
        deep: false,
        printData: false,
        encodings: { key: 'utf8', value: 'utf8' },
        asKafka: true,
        skipDamaged: false,
        isBeingWritten: false,
        checkIndexes: check,
      })
      for (const piece of pieces) {
        if (piece.kind === 'problem') await this.#report(piece.error)
        else await this.#output.write(piece.text)
      }
    }
  }

  async #write(pieces: Iterable<string>): Promise<void> {
    for (const piece of pieces) {
      await this.#output.write(piece)
      await yieldToEventLoop()
      if (this.#output.closed) return
    }
  }

  /** After what was printed so far. */
  async #report(error: unknown): Promise<void> {
    await this.#output.flush()
    this.#failures++
    this.reportError(error)
  }
}
