/**
 * Converts a large key or value to text in pieces of 48 KiB, so that its whole text is never in
 * memory at once. `TextBuffer.large` (base/text/text-buffer.ts) takes such pieces.
 */
import { TextBuffer, type ByteEscapes } from './text-buffer.ts'

/**
 * The number of bytes that become one piece of text. It is a multiple of 3, so that pieces in
 * base64 can be concatenated.
 */
const PIECE_BYTES = 48 * 1024
/** A character has at most 3 bytes after its first. */
const MAX_CONTINUATION_BYTES = 3

/** From this size on, bytes are turned into text in pieces. */
export const LARGE_BYTES = 64 * 1024

/**
 * Converts bytes to text in pieces of at most 48 KiB of input. No piece begins inside a UTF-8
 * character or a malformed sequence, so each can be decoded by itself.
 *
 * @param toText converts the bytes of one piece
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

/** Converts bytes to text in pieces of exactly 48 KiB of input, except for the last. */
export function* fixedPieces(
  bytes: Buffer,
  toText: (piece: Buffer) => string | Buffer,
): Generator<string | Buffer, void, void> {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    yield toText(bytes.subarray(at, at + PIECE_BYTES))
  }
}

/**
 * Returns a function that escapes one piece after the other in the same memory, so that a large
 * text leaves no garbage of its own size. Each result is valid until the next call.
 */
export function pieceEscaper(escapes: ByteEscapes): (piece: Buffer) => Buffer {
  const out = new TextBuffer()
  return (piece) => {
    out.clear()
    out.escaped(piece, 0, piece.length, escapes)
    return out.view()
  }
}

/**
 * Returns the last position up to `end` at which a UTF-8 character begins, or `end` itself if the
 * bytes there are malformed.
 */
function boundary(bytes: Buffer, end: number): number {
  if (end >= bytes.length) return bytes.length
  for (let at = end; at >= end - MAX_CONTINUATION_BYTES; at--) {
    if (((bytes[at] ?? 0) & 0xc0) !== 0x80) return at
  }
  return end
}
