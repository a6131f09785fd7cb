import { TextBuffer, type ByteEscapes } from './text-buffer.ts'

/** Bytes that become one piece of text: a multiple of 3, so that pieces in base64 join. */
const PIECE_BYTES = 48 * 1024
/** A character has at most 3 bytes after its first. */
const MAX_CONTINUATION_BYTES = 3

/** From this size on, bytes are turned into text in pieces. */
export const LARGE_BYTES = 64 * 1024

/**
 * Bytes as text, in pieces of at most 48 KiB of bytes. No piece begins inside a character of UTF-8, and none inside a malformed
 * sequence, so that each can be decoded by itself.
 * @param toText for the bytes of one piece
 */
export function* textPieces(
  bytes: Buffer,
  toText: (piece: Buffer) => string | Buffer,
): Generator<string | Buffer, void, void> {
  for (let at = 0; at < bytes.length;) {
    const end = boundary(bytes, at + PIECE_BYTES)
    yield toText(bytes.subarray(at, end))
    at = end
  }
}

/** Bytes in `base64`, `hex` or another encoding without state, in pieces. */
export function encodedPieces(
  bytes: Buffer,
  encoding: BufferEncoding,
): Generator<string | Buffer, void, void> {
  return fixedPieces(bytes, (piece) => piece.toString(encoding))
}

/** Pieces of exactly 48 KiB but for the last. */
export function* fixedPieces(
  bytes: Buffer,
  toText: (piece: Buffer) => string | Buffer,
): Generator<string | Buffer, void, void> {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    yield toText(bytes.subarray(at, at + PIECE_BYTES))
  }
}

/**
 * Escapes one piece after the other in the same memory, so that a large text leaves no garbage of its own size: what comes
 * back is valid until the next call.
 */
export function pieceEscaper(escapes: ByteEscapes): (piece: Buffer) => Buffer {
  const out = new TextBuffer()
  return (piece) => {
    out.clear()
    out.escaped(piece, 0, piece.length, escapes)
    return out.view()
  }
}

/** The last position up to `end` at which a character begins, or bytes that are not text. */
function boundary(bytes: Buffer, end: number): number {
  if (end >= bytes.length) return bytes.length
  for (let at = end; at >= end - MAX_CONTINUATION_BYTES; at--) {
    if (((bytes[at] ?? 0) & 0xc0) !== 0x80) return at
  }
  return end
}
