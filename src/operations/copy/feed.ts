import type { RecordFeed } from '../append/sink.ts'
import { TableFiller } from '../../formats/input/table-filler.ts'
import { consume, type ConsumeOptions } from '../../sources/read/consume.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'

/** How often what is ready is appended, in batches that were read. */
const APPEND_EVERY = 16

/** The committed records of partitions, for an append that gives them new offsets. */
export function recordsOf(
  sources: readonly RecordSource[],
  options: Omit<ConsumeOptions, 'take' | 'follow'> & {
    readonly onProgress?: ((doneBytes: number) => void) | undefined
  },
): RecordFeed {
  return async (sink) => {
    const filler = new TableFiller()
    let doneBytes = 0
    let batches = 0
    try {
      for (const source of sources) {
        const selection = { corrects: options.skipDamaged } as const
        const pass = await source.open(selection)
        try {
          await consume(pass, source, {
            ...options,
            take: async ({ batch, records }) => {
              for (const rows of filler.rowsOf(records(), source.name)) sink.add(rows)
              options.onProgress?.((doneBytes += batch.sizeInBytes))
              if (++batches % APPEND_EVERY === 0) await sink.appendReady()
              return true
            },
          })
          options.signal?.throwIfAborted()
        } finally {
          pass.close()
        }
      }
    } finally {
      if (sink.hasPending) await sink.flush()
    }
  }
}
