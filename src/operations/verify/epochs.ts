import { countWhile } from '../../base/collections/binary-search.ts'
import { isDataError } from '../../base/machine-failure.ts'
import { advice, kafkats } from '../../base/text/advice.ts'
import {
  encodeCheckpoint,
  type EpochEntry,
  type FileSystem,
  parseInt32,
  parseInt64,
  readCheckpoint,
} from '../../storage/index.ts'
import {
  type Cure,
  type FindingCode,
  type FindingReporter,
  RECOVER,
  REINDEX,
  reportIfUnreadable,
} from '../../sources/finding.ts'
import type { SoundBatch } from './log.ts'

const MAX_CANONICAL_BYTES = 16 * 1024 * 1024

/**
 * The remedy for an epoch that the checkpoint lacks. Recovery takes epochs only from the batches
 * that it reads, so it must start at offset 0.
 */
const RECOVER_ALL: Cure = {
  ...advice`${kafkats('recover', { flags: ['--recovery-point', '0'] })} repairs it`,
  by: 'recover',
}
const DROPPED_HINT =
  'a later leader had a lower epoch and dropped this one from the file, which no repair can change; the records are intact'

/**
 * Checks a partition's `leader-epoch-checkpoint` against the leader epochs of its batches, for
 * `verify`. Call `batch` for each intact batch in order, and then `end`. An unreadable file is
 * reported, and is then not compared with anything.
 */
export class EpochCheck {
  readonly #path: string
  readonly #reporter: FindingReporter
  /** The entries of the checkpoint, or undefined if the file is absent or cannot be read. */
  #entries: readonly EpochEntry[] | undefined
  readonly #isMissing: boolean
  /** The index of the entry that covers the last batch, or -1 before the first entry. */
  #current = -1
  /**
   * The epoch that was last reported as a mismatch, so that a run of such batches is reported once.
   */
  #lastWrong: number | undefined
  #hasSeenEpoch = false

  constructor(fileSystem: FileSystem, path: string, reporter: FindingReporter) {
    this.#path = path
    this.#reporter = reporter
    this.#isMissing = !fileSystem.exists(path)
    if (this.#isMissing) return
    try {
      this.#entries = this.#increasingEntries(this.#read(fileSystem))
    } catch (error) {
      if (!isDataError(error)) throw error
      if (reportIfUnreadable(reporter, path, error)) return
      reporter.report('E1-format', { file: path }, error.message, REINDEX)
    }
  }

  #read(fileSystem: FileSystem): EpochEntry[] {
    const entries = readCheckpoint(fileSystem, this.#path, 2).map(({ fields, error }) => {
      const [epochText = '', startText = ''] = fields
      const epoch = parseInt32(epochText)
      const startOffset = parseInt64(startText)
      if (epoch === undefined || epoch < 0)
        throw error(`${JSON.stringify(epochText)} is not an epoch`)
      if (startOffset === undefined || startOffset < 0n) {
        throw error(`${JSON.stringify(startText)} is not an offset`)
      }
      return { epoch, startOffset }
    })
    const bytes = fileSystem.readFile(this.#path, MAX_CANONICAL_BYTES)
    const written = encodeCheckpoint(entries.map(({ epoch, startOffset }) => [epoch, startOffset]))
    // Kafka ends lines as its platform does, which is CR LF on Windows.
    const text = written.toString('latin1')
    if (!['', text, text.replaceAll('\n', '\r\n')].includes(bytes.toString('latin1'))) {
      this.#reporter.report(
        'E1-format',
        { file: this.#path },
        'the file can be read, but Kafka does not write it in this form',
        RECOVER,
      )
    }
    return entries
  }

  /**
   * Returns the entries that Kafka keeps when it loads the file. An entry that does not increase
   * removes the earlier ones that it contradicts, which is reported.
   */
  #increasingEntries(entries: readonly EpochEntry[]): readonly EpochEntry[] {
    const kept: EpochEntry[] = []
    for (const entry of entries) {
      for (let last = kept.at(-1); last !== undefined; last = kept.at(-1)) {
        if (last.epoch < entry.epoch && last.startOffset < entry.startOffset) break
        this.#report(
          'E1-not-rising',
          `epoch ${entry.epoch} from offset ${entry.startOffset} follows epoch ${last.epoch} from ${last.startOffset}`,
        )
        kept.pop()
      }
      kept.push(entry)
    }
    return kept
  }

  batch({ batch, position, baseOffset, lastOffset, leaderEpoch }: SoundBatch, file: string): void {
    const epoch = leaderEpoch
    if (batch.magic < 2 || epoch < 0) return
    this.#hasSeenEpoch = true
    const entries = this.#entries
    if (entries === undefined || this.#isMissing) return
    // This advances to the entry that covers the batch. An epoch may not begin inside a batch,
    // except for the first entry, which follows the log start offset.
    for (let next = entries[this.#current + 1]; next !== undefined;) {
      if (next.startOffset > lastOffset) break
      if (next.startOffset > baseOffset && this.#current >= 0) {
        this.#report(
          'E3-epoch-start',
          `epoch ${next.epoch} begins at offset ${next.startOffset}, inside the batch from ${baseOffset} to ${lastOffset}`,
          next.startOffset,
        )
      } else if (next.startOffset > baseOffset) break
      this.#current++
      next = entries[this.#current + 1]
    }
    const current = entries[this.#current]
    // A batch before the first entry lies below the log start, for which the checkpoint has no
    // epochs.
    const first = entries[0]
    if (current === undefined && first !== undefined && epoch <= first.epoch) return
    if (current?.epoch === epoch || this.#lastWrong === epoch) {
      if (current?.epoch === epoch) this.#lastWrong = undefined
      return
    }
    this.#lastWrong = epoch
    // The batch has another epoch than the checkpoint has for its offset. Either the checkpoint
    // lacks that epoch, or it gives the epoch a wrong start offset.
    const listed = entries[countWhile(entries.length, (n) => (entries[n]?.epoch ?? 0) < epoch)]
    if (listed?.epoch !== epoch) {
      const isDropped = (entries[this.#current + 1]?.epoch ?? epoch) < epoch
      const says = current === undefined ? 'no epoch' : `epoch ${current.epoch}`
      this.#reporter.report(
        'E4-batch-epoch',
        { file, position, offset: baseOffset },
        `a batch has leader epoch ${epoch}, but leader-epoch-checkpoint has ${says} for offset ${baseOffset}`,
        isDropped ? DROPPED_HINT : RECOVER_ALL,
      )
    } else {
      this.#report(
        'E3-epoch-start',
        `epoch ${epoch} begins at offset ${listed.startOffset}, but the batch at offset ${baseOffset} already has that epoch`,
        baseOffset,
      )
    }
  }

  /**
   * Makes the checks that need the end of the log.
   * @param end `start` is the highest offset that the log start can have, and `lastMagic` the magic
   * of the newest batch
   */
  end(end: {
    readonly start: bigint
    readonly logEndOffset: bigint
    readonly lastMagic: number | undefined
  }): void {
    if (this.#isMissing) {
      if (this.#hasSeenEpoch)
        this.#report(
          'E3-checkpoint-missing',
          'the batches have leader epochs, but the file is missing',
        )
      return
    }
    const last = this.#entries?.at(-1)
    const first = this.#entries?.[0]
    if (last === undefined || first === undefined) return
    if (first.startOffset > end.start && first.startOffset < end.logEndOffset) {
      this.#report(
        'E3-starts-later',
        `the first epoch begins at offset ${first.startOffset}, but the log begins at ${end.start}`,
        first.startOffset,
      )
    }
    if (last.startOffset > end.logEndOffset) {
      this.#report(
        'E2-start-beyond-end',
        `epoch ${last.epoch} begins at offset ${last.startOffset}, beyond the log end ${end.logEndOffset}`,
        last.startOffset,
      )
    } else if (last.startOffset === end.logEndOffset && end.logEndOffset > end.start) {
      this.#report('E2-start-at-end', `epoch ${last.epoch} has no records yet`, last.startOffset)
    }
    if (end.lastMagic !== undefined && end.lastMagic < 2) {
      this.#report(
        'E5-older-format',
        `there are epochs, but the newest batch has magic ${end.lastMagic}`,
      )
    }
  }

  #report(code: FindingCode, message: string, offset?: bigint): void {
    this.#reporter.report(code, { file: this.#path, offset }, message)
  }
}
