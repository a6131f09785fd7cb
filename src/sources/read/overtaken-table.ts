import { offsetOfFileName } from '../../storage/index.ts'
import type { ListedPartition } from '../locate/live-partition.ts'
import { WrongRecordsError } from './wrong-records-error.ts'

/**
 * Notices that a compaction has overtaken the passes of a table. They all end where the log ended for the first one, so a key is
 * missing if the cleaner has removed its record in favour of a newer one beyond that end.
 */
export class TableWatch {
  #last: { readonly listed: ListedPartition; readonly endOffset: bigint } | undefined

  /**
   * Takes the listing of each pass, and throws WrongRecordsError if keys may be missing from it.
   * @param log the offsets that the pass has yet to read in that listing
   */
  check(
    listed: ListedPartition,
    log: { readonly startOffset: bigint; readonly logEndOffset: bigint },
  ): void {
    if (listed.fs.isOutdated) return
    const { listed: before = listed, endOffset = log.logEndOffset } = this.#last ?? {}
    // The cleaner takes no newer record from the active segment.
    const activeBase = offsetOfFileName(listed.fs.logNames.at(-1) ?? '') ?? 0n
    if (activeBase > endOffset && before.fs.hasLostOffsets(log.startOffset, endOffset)) {
      throw new WrongRecordsError(
        `${listed.shown} was compacted while it was read, so keys may be missing`,
        { file: listed.shown, hint: 'run the command again' },
      )
    }
    this.#last = { listed, endOffset }
  }
}
