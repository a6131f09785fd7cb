import { crc32c } from '../../../base/bytes/checksum.ts'
import { countWhile } from '../../../base/collections/count-while.ts'
import { StorageIoError } from '../../../base/errors.ts'
import {
  acquireIoBuffer,
  type FileContents,
  type OpenFile,
  releaseIoBuffer,
} from '../../../storage/index.ts'
import type { Run } from './filling.ts'
import type { Fill } from './hole-filler.ts'
import type { Replica } from './replica.ts'

/** Bytes of a `.log` file. */
interface FilePiece {
  readonly replica: Replica
  readonly segment: bigint
  readonly position: number
  readonly bytes: number
  /** Absent for those of the log that is repaired, which nobody else may write to. */
  readonly crc?: number
  /** A new batch divides the bytes that `crc` covers, after this piece or before it. */
  readonly isContinued?: true
  readonly isRest?: true
  /** Where they go. */
  readonly at: number
}

/** A batch that no file has. */
interface NewPiece extends Pick<FilePiece, 'bytes' | 'at'> {
  readonly batch: Buffer
}

type Piece = FilePiece | NewPiece

/** The `.log` file that a segment gets, as pieces of files that exist. So a dry run reads it without keeping it in memory. */
export class RefilledSegment implements FileContents {
  readonly baseOffset: bigint
  size = 0
  /** Its batches are those that its indexes were made for, at the same positions. */
  fitsIndexes = true
  readonly #pieces: Piece[] = []

  private constructor(baseOffset: bigint) {
    this.baseOffset = baseOffset
  }

  /** The segments that fills change or create, rising. */
  static allOf(log: Replica, fills: readonly Fill[]): RefilledSegment[] {
    const segments = new Map<bigint, RefilledSegment>()
    const segmentAt = (base: bigint): RefilledSegment => {
      const segment = segments.get(base) ?? new RefilledSegment(base)
      segments.set(base, segment)
      return segment
    }
    for (const [base, own] of Map.groupBy(fills, ({ segment }) => segment)) {
      const changes = own.some(
        ({ position, end, runs, omitted }) =>
          end > position ||
          (omitted !== undefined && !log.bases.includes(base)) ||
          runs[0]?.segment === base,
      )
      let kept = 0
      const keepUpTo = (end: number): void => {
        if (!changes) return
        const segment = segmentAt(base)
        if (end > kept && segment.size !== kept) segment.fitsIndexes = false
        segment.#add({ replica: log, segment: base, position: kept, bytes: end - kept })
      }
      for (const { position, end, runs, lacking, omitted } of own) {
        const isExact = lacking.length === 0 && omitted === undefined
        keepUpTo(position)
        for (const run of runs) segmentAt(run.segment).#addRun(run, isExact)
        if (changes && !isExact) segmentAt(base).fitsIndexes = false
        kept = end
      }
      keepUpTo(log.sizeOf(base))
    }
    return [...segments.values()]
  }

  /** A segment as it is, up to a byte position. */
  static upTo(log: Replica, base: bigint, end: number): RefilledSegment {
    const segment = new RefilledSegment(base)
    segment.#add({ replica: log, segment: base, position: 0, bytes: end })
    return segment
  }

  /** Puts a batch between two others. */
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

  #addRun({ first: { replica, segment, position }, bytes, crc }: Run, isComplete: boolean): void {
    this.fitsIndexes &&= isComplete
    this.#add({ replica, segment, position, bytes, crc })
  }

  #add(piece: Omit<FilePiece, 'at'> | Omit<NewPiece, 'at'>): void {
    if (piece.bytes > 0) this.#pieces.push({ ...piece, at: this.size })
    this.size += piece.bytes
  }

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
          throw changed(piece)
        done += wanted
      }
      return done
    }
    return { read, close: () => current?.file.close() }
  }

  /** Throws StorageIoError if another log has changed since it was checked, as a running broker's may. */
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
        if (piece.isContinued !== true && crc !== (piece.crc ?? 0)) throw changed(piece)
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

function changed({ replica, segment }: FilePiece): StorageIoError {
  return new StorageIoError(`${replica.shown} was changed while its batches were copied`, {
    file: replica.logPath(segment),
    hint: 'no segment was replaced; run the command again',
  })
}
