/**
 * Represents a segment that `recover --from` rewrites, as a list of byte ranges from the damaged
 * log and from its other copies.
 */
import { crc32c } from '../../../base/bytes/checksum.ts'
import { countWhile } from '../../../base/collections/binary-search.ts'
import { StorageIoError } from '../../../base/errors.ts'
import {
  acquireIoBuffer,
  type FileContents,
  type OpenFile,
  releaseIoBuffer,
} from '../../../storage/index.ts'
import type { BatchRun } from './hole-layout.ts'
import type { Fill } from './hole-filler.ts'
import type { LogCopy } from './log-copy.ts'

/** A range of bytes in an existing `.log` file. */
interface FilePiece {
  readonly replica: LogCopy
  readonly segment: bigint
  readonly position: number
  readonly bytes: number
  /**
   * The CRC-32C that the bytes had when they were checked. It is absent for bytes of the log that
   * is repaired, to which nobody else may write.
   */
  readonly crc?: number
  /**
   * Present if an inserted batch has split the bytes that `crc` covers, and they continue in a
   * later piece.
   */
  readonly isContinued?: true
  /** Present if this piece continues the bytes of an earlier piece, with which it shares `crc`. */
  readonly isRest?: true
  /** The byte position of the piece in the new segment. */
  readonly at: number
}

/** A new batch that is in no existing file. */
interface NewPiece extends Pick<FilePiece, 'bytes' | 'at'> {
  readonly batch: Buffer
}

type Piece = FilePiece | NewPiece

/**
 * The new content of a segment's `.log` file, as pieces of existing files. A dry run can therefore
 * read it without keeping it in memory.
 */
export class RefilledSegment implements FileContents {
  readonly baseOffset: bigint
  size = 0
  /**
   * Whether the batches are those for which the segment's indexes were made, at the same positions.
   */
  fitsIndexes = true
  readonly #pieces: Piece[] = []

  private constructor(baseOffset: bigint) {
    this.baseOffset = baseOffset
  }

  /**
   * Returns the segments that the fills change or create, in offset order. A fill names the batches
   * that replace one damaged or missing part of the log.
   */
  static allOf(log: LogCopy, fills: readonly Fill[]): RefilledSegment[] {
    const segments = new Map<bigint, RefilledSegment>()
    const segmentAt = (base: bigint): RefilledSegment => {
      const segment = segments.get(base) ?? new RefilledSegment(base)
      segments.set(base, segment)
      return segment
    }
    for (const [base, own] of Map.groupBy(fills, ({ segment }) => segment)) {
      // The segment in which these fills begin is rewritten if it loses damaged bytes, must be
      // created although it may stay empty, or gets batches. Otherwise the fills only add later
      // segments.
      const isSegmentRewritten = own.some(
        ({ position, end, runs, omitted }) =>
          end > position ||
          (omitted !== undefined && !log.bases.includes(base)) ||
          runs[0]?.segment === base,
      )
      let oldPosition = 0
      const keepUpTo = (end: number): void => {
        if (!isSegmentRewritten) return
        const segment = segmentAt(base)
        // The old bytes land at another position than they had, so the old indexes no longer fit.
        if (end > oldPosition && segment.size !== oldPosition) segment.fitsIndexes = false
        segment.#add({
          replica: log,
          segment: base,
          position: oldPosition,
          bytes: end - oldPosition,
        })
      }
      for (const { position, end, runs, lacking, omitted } of own) {
        const isExact = lacking.length === 0 && omitted === undefined
        keepUpTo(position)
        for (const run of runs) segmentAt(run.segment).#addRun(run, isExact)
        if (isSegmentRewritten && !isExact) segmentAt(base).fitsIndexes = false
        oldPosition = end
      }
      keepUpTo(log.sizeOf(base))
    }
    return [...segments.values()]
  }

  /** Returns an unchanged segment of the log, up to the byte position `end`. */
  static upTo(log: LogCopy, base: bigint, end: number): RefilledSegment {
    const segment = new RefilledSegment(base)
    segment.#add({ replica: log, segment: base, position: 0, bytes: end })
    return segment
  }

  /** Inserts a batch at a byte position, which must be a boundary between batches. */
  insert(position: number, batch: Buffer): void {
    const pieces = this.#pieces
    const later = pieces.splice(countWhile(pieces.length, (i) => (pieces[i]?.at ?? 0) < position))
    const around = pieces.at(-1)
    if (around !== undefined && 'replica' in around && around.at + around.bytes > position) {
      const [head, tail] = split(around, position - around.at)
      pieces.splice(-1, 1, head)
      later.unshift(tail)
    }
    this.size = position
    this.fitsIndexes = false
    for (const piece of [{ batch, bytes: batch.length }, ...later]) this.#add(piece)
  }

  #addRun(
    { first: { replica, segment, position }, bytes, crc }: BatchRun,
    isComplete: boolean,
  ): void {
    this.fitsIndexes &&= isComplete
    this.#add({ replica, segment, position, bytes, crc })
  }

  #add(piece: Omit<FilePiece, 'at'> | Omit<NewPiece, 'at'>): void {
    if (piece.bytes > 0) this.#pieces.push({ ...piece, at: this.size })
    this.size += piece.bytes
  }

  /**
   * Opens the new content for reading. A read throws StorageIoError if a source file has become
   * shorter.
   */
  open(): ReturnType<FileContents['open']> {
    const pieces = this.#pieces
    let current: { readonly piece: Piece; readonly file: OpenFile } | undefined
    const read: OpenFile['read'] = (target, targetStart, length, position) => {
      let done = 0
      let index = countWhile(pieces.length, (i) => (pieces[i]?.at ?? 0) <= position) - 1
      for (
        let piece = pieces[index];
        piece !== undefined && done < length;
        piece = pieces[++index]
      ) {
        const skipped = position + done - piece.at
        const wanted = Math.min(length - done, piece.bytes - skipped)
        if ('batch' in piece) {
          done += piece.batch.copy(target, targetStart + done, skipped, skipped + wanted)
          continue
        }
        if (current?.piece !== piece) {
          current?.file.close()
          current = {
            piece,
            file: piece.replica.fs.open(piece.replica.logPath(piece.segment), 'read'),
          }
        }
        if (
          current.file.read(target, targetStart + done, wanted, piece.position + skipped) < wanted
        )
          throw sourceChangedError(piece)
        done += wanted
      }
      return done
    }
    return { read, close: () => current?.file.close() }
  }

  /**
   * Writes the segment to a file. Throws StorageIoError if another log has changed since it was
   * checked, as that of a running broker may.
   */
  writeTo(file: OpenFile): void {
    const contents = this.open()
    const buffer = acquireIoBuffer()
    let crc = 0
    try {
      for (const piece of this.#pieces) {
        if ('batch' in piece) {
          file.write(piece.batch, piece.at)
          continue
        }
        if (piece.isRest !== true) crc = 0
        for (let done = 0; done < piece.bytes; done += buffer.length) {
          const chunk = buffer.subarray(0, piece.bytes - done)
          contents.read(chunk, 0, chunk.length, piece.at + done)
          if (piece.crc !== undefined) crc = crc32c(chunk, crc)
          file.write(chunk, piece.at + done)
        }
        if (piece.isContinued !== true && crc !== (piece.crc ?? 0)) throw sourceChangedError(piece)
      }
    } finally {
      releaseIoBuffer(buffer)
      contents.close()
    }
  }
}

function split(piece: FilePiece, bytes: number): [FilePiece, FilePiece] {
  return [
    { ...piece, bytes, isContinued: true },
    { ...piece, position: piece.position + bytes, bytes: piece.bytes - bytes, isRest: true },
  ]
}

function sourceChangedError({ replica, segment }: FilePiece): StorageIoError {
  return new StorageIoError(`${replica.displayPath} was changed while its batches were copied`, {
    file: replica.logPath(segment),
    hint: 'no segment was replaced; run the command again',
  })
}
