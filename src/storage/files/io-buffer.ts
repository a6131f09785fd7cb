/**
 * Provides page-aligned buffers for file I/O. A copy from the page cache into a buffer that begins
 * a few bytes after a page boundary is up to five times slower than into an aligned one, and Node's
 * large Buffers begin just there. A WebAssembly memory is aligned, so it serves as the allocator.
 * Callers should read so that the buffer address and the file position agree modulo the page size.
 */

export const PAGE_BYTES = 4096
/**
 * The size of one buffer. It is large enough to keep system calls rare, and small enough for the
 * second-level cache.
 */
export const IO_BUFFER_BYTES = 1024 * 1024 + PAGE_BYTES

const WASM_PAGE_BYTES = 65_536

/** The constructor of WebAssembly memories, typed here because Node's types do not declare it. */
const { WebAssembly: wasm } = globalThis as unknown as {
  WebAssembly: { Memory: new (size: { initial: number }) => { readonly buffer: ArrayBuffer } }
}
const MAX_POOLED = 4
const pool: Buffer[] = []

/**
 * Returns a page-aligned buffer of {@link IO_BUFFER_BYTES}. Give it back with
 * {@link releaseIoBuffer}, or leave it to the garbage collector.
 */
export function acquireIoBuffer(): Buffer {
  return pool.pop() ?? Buffer.from(alignedMemory(IO_BUFFER_BYTES), 0, IO_BUFFER_BYTES)
}

/** Allocates at least `bytes` of memory, which begins at a page boundary if possible. */
export function alignedMemory(bytes: number): ArrayBuffer {
  try {
    return new wasm.Memory({ initial: Math.ceil(bytes / WASM_PAGE_BYTES) }).buffer
  } catch {
    // An address space holds only some hundred WebAssembly memories. Unaligned memory is slower,
    // but still correct.
    return new ArrayBuffer(bytes)
  }
}

/** Returns a buffer to the pool. The caller must not use it afterwards. */
export function releaseIoBuffer(buffer: Buffer): void {
  if (pool.length < MAX_POOLED) pool.push(buffer)
}
