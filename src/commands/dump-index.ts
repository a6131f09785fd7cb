import { Args, Flags } from '@oclif/core'
import { plural } from '../render/format.ts'
import { DumpCommand } from '../cli/base/dump-command.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import type { DumpEvent } from '../operations/dump/pinned-partition.ts'
import { dumpIndexes, type IndexDump, type IndexDumpOptions } from '../operations/dump-index/run.ts'
import type { Source } from '../sources/locate/source.ts'
import { INDEX_TYPES } from '../sources/locate/files/segment-index.ts'
import { kafkaFormat } from '../render/dump/kafka.ts'
import { indexNdjson } from '../render/dump/index-ndjson.ts'
import { checkTotalText, indexText } from '../render/dump/index-text.ts'
import { damageInResult } from '../sources/omission.ts'

type Format = 'text' | 'kafka' | 'ndjson'

export default class DumpIndex extends DumpCommand {
  static override summary = 'Print the indexes of a segment side by side.'
  static override description = `Shows the entries of a segment's indexes, and draws where in the log they point. \
A renamed index needs its log beside it, or its offsets are relative. The command is read-only.

The widest gap is the longest stretch of the log without an entry, in bytes; a lookup by offset scans such a \
stretch. In the drawing, each cell stands for an equal part of the .log file. A dot has no entry, and a higher block \
has more entries.

In the table, the batch that ends with OFFSET begins at the byte POSITION, and no record of the segment up to OFFSET \
is later than MAX TIMESTAMP. Indexes are sparse, and an empty field means that this index has no entry there.

"9: 26..42, LSO 22" means that producer 9 began a transaction at offset 26 and aborted it at 42, when the last \
stable offset was 22. A segment without aborted transactions has no transaction index.

--check compares each entry with the log. An offset entry must point to a batch that ends with its offset, a time \
entry must hold the largest timestamp so far, and a transaction entry must point to an abort marker. If an entry is \
wrong, it is marked with "!" and the exit status is 3. The output for several segments ends with a total. Slots \
that a broker preallocated are ignored.`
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
    ...topicFlags,
  }

  override async run(): Promise<void> {
    const { argv, flags } = await this.parse(DumpIndex)
    const source = await this.open(argv, flags)
    const { format, check } = flags
    const types = flags.type === undefined ? INDEX_TYPES : [flags.type]
    await this.printDump(this.#dumpParts(source, { types, check }, format), format)
  }

  *#dumpParts(
    source: Source,
    options: IndexDumpOptions,
    format: Format,
  ): Generator<DumpEvent, void, void> {
    const total = { segments: 0, damaged: 0, entries: 0, problems: 0, failures: 0 }
    const setDamaged = (): void =>
      this.omissions.add(
        damageInResult(
          `the check found ${plural(total.problems, 'problem')} in ${plural(total.damaged, 'segment')}`,
        ),
      )
    function* render(dump: IndexDump): Generator<DumpEvent, void, void> {
      const { checkedEntries = 0, problemCount = 0 } = dump.check ?? {}
      if (total.segments++ > 0 && format === 'text') yield { kind: 'text', text: '\n' }
      total.entries += checkedEntries
      total.problems += problemCount
      if (problemCount > 0) {
        total.damaged++
        setDamaged()
      }
      if (format === 'kafka') {
        yield* dump.asKafka(kafkaFormat)
        return
      }
      const texts = format === 'text' ? indexText(dump, { width: 80 }) : indexNdjson(dump)
      for (const text of texts) yield { kind: 'text', text }
    }
    for (const event of dumpIndexes(source, options, render)) {
      if (event.kind === 'problem') total.failures++
      yield event
    }
    if (options.check && format === 'text' && total.segments + total.failures > 1)
      yield { kind: 'text', text: checkTotalText(total) }
  }
}
