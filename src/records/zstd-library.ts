import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import * as zlib from 'node:zlib'
import { KafkatsError, ResourceUnavailableError } from '../base/errors.ts'
import { errorCodeOf } from '../base/platform/system-errors.ts'
import { loadingCodec, loadOwnCodecModule, resolveCodecLibrary } from './codec-library.ts'

/** The two calls that {@link writeZstd} and {@link readZstd} need, synchronous. */
export interface ZstdLibrary {
  /** One frame. */
  compress(bytes: Buffer, level: number): Buffer
  /**
   * The content of one whole frame, or undefined when it is more than `maxBytes`: no more than that is set aside.
   * Throws what `broken` makes for a frame that does not decode.
   */
  decompress(
    frame: Buffer,
    maxBytes: number,
    broken: (message: string, cause?: unknown) => KafkatsError,
  ): Buffer | undefined
  /** The content of a small frame, valid until the library's next call; undefined if it needs {@link decompress}. */
  decompressSmall?(frame: Uint8Array): Uint8Array | undefined
}

interface NativeCalls {
  zstdCompressSync(bytes: Buffer, options: { params: Record<number, number> }): Buffer
  zstdDecompressSync(bytes: Buffer, options: { maxOutputLength: number; chunkSize: number }): Buffer
}

/** ZSTD_c_compressionLevel; its name in node:zlib's constants is newer than the typings. */
const COMPRESSION_LEVEL_PARAMETER = 100
const CHUNK_BYTES = 128 * 1024
/** Z_MIN_CHUNK */
const SMALLEST_CHUNK_BYTES = 64

/** node:zlib's zstd, or undefined before Node 22.15. */
export function nativeZstd(): ZstdLibrary | undefined {
  if (!('zstdDecompressSync' in zlib)) return undefined
  const calls = zlib as unknown as NativeCalls
  return {
    compress: (bytes, level) =>
      calls.zstdCompressSync(bytes, { params: { [COMPRESSION_LEVEL_PARAMETER]: level } }),
    decompress: (frame, maxBytes, broken) => {
      try {
        const content = calls.zstdDecompressSync(frame, {
          maxOutputLength: Math.max(1, maxBytes), // node wants at least 1
          chunkSize: Math.min(CHUNK_BYTES, Math.max(SMALLEST_CHUNK_BYTES, maxBytes)),
        })
        return content.length > maxBytes ? undefined : content
      } catch (cause) {
        if (errorCodeOf(cause) === 'ERR_BUFFER_TOO_LARGE') return undefined
        throw broken('it is broken', cause)
      }
    },
  }
}

/** node:zlib sets up a stream for each frame, so WebAssembly is faster for small ones. */
export function zstdForSmall(usual: ZstdLibrary): ZstdLibrary {
  if (usual.decompressSmall !== undefined || !('WebAssembly' in globalThis)) return usual
  try {
    return wasmZstd()
  } catch (error) {
    // A limit of the address space, for example, stops only WebAssembly.
    if (error instanceof KafkatsError) return usual
    throw error
  }
}

/** The part of `WebAssembly` in use; Node's typings leave it out. */
interface WebAssemblyGlobal {
  readonly Module: new (bytes: Uint8Array) => object
  readonly Instance: new (module: object, imports: object) => object
}

/** Emscripten's module object as @bokuweb/zstd-wasm builds it. Sizes and addresses are int32. */
interface WasmModule {
  instantiateWasm?: (imports: object, receive: (instance: object) => void) => object
  init(bytes: Uint8Array): void
  readonly HEAPU8: Uint8Array
  _malloc(bytes: number): number
  _free(address: number): void
  _ZSTD_isError(code: number): number
  _ZSTD_compressBound(bytes: number): number
  _ZSTD_compress(to: number, room: number, from: number, bytes: number, level: number): number
  _ZSTD_createCCtx(): number
  _ZSTD_compress_usingDict(
    context: number,
    to: number,
    room: number,
    from: number,
    bytes: number,
    dictionary: 0,
    dictionaryBytes: 0,
    level: number,
  ): number
  _ZSTD_createDCtx(): number
  _ZSTD_decompress_usingDict(
    context: number,
    to: number,
    room: number,
    from: number,
    bytes: number,
    dictionary: 0,
    dictionaryBytes: 0,
  ): number
}

const WASM_PACKAGE = '@bokuweb/zstd-wasm'
/** ZSTD_error_memory_allocation. */
const ERROR_NO_MEMORY = -64
/** ZSTD_error_dstSize_tooSmall. */
const ERROR_NO_ROOM = -70
/** First guess of a content size; the heap of a WebAssembly module never shrinks again. */
const FIRST_GUESS_BYTES = 1024 * 1024
const GROWTH = 4

/** zstd in WebAssembly: for small frames, and for platforms whose node:zlib has no zstd. */
export function wasmZstd(): ZstdLibrary {
  const module = loadingCodec(WASM_PACKAGE, loadWasm)
  let context = 0
  let smallAddress = 0
  /** It saves clearing new tables for each batch. A large input gets a context of its own, whose memory is freed again. */
  let compressor = 0
  /** Returns the size of the content, or an error. A context begins each frame anew, also after an error. */
  const decompress = (to: number, room: number, from: number, bytes: number): number => {
    context ||= module._ZSTD_createDCtx()
    return context === 0
      ? ERROR_NO_MEMORY
      : module._ZSTD_decompress_usingDict(context, to, room, from, bytes, 0, 0)
  }
  return {
    compress: (bytes, level) => {
      const room = module._ZSTD_compressBound(bytes.length)
      return withMemory(module, bytes, room, (to, from) => {
        compressor ||= module._ZSTD_createCCtx()
        const size =
          compressor === 0 || bytes.length > CHUNK_BYTES
            ? module._ZSTD_compress(to, room, from, bytes.length, level)
            : module._ZSTD_compress_usingDict(compressor, to, room, from, bytes.length, 0, 0, level)
        if (size === ERROR_NO_MEMORY) throw noMemory()
        if (module._ZSTD_isError(size) !== 0)
          throw new Error(`zstd cannot compress: error ${-size}`)
        return copyOut(module, to, size)
      })
    },
    decompress: (frame, maxBytes, broken) => {
      // The bound from the block headers may be far too large. Most frames need less, and what is not used is not touched.
      let room = Math.min(maxBytes, Math.max(FIRST_GUESS_BYTES, frame.length * GROWTH))
      for (;;) {
        const content = withMemory(module, frame, room, (to, from) => {
          const size = decompress(to, room, from, frame.length)
          if (module._ZSTD_isError(size) === 0) return copyOut(module, to, size)
          if (size === ERROR_NO_ROOM) return undefined
          if (size === ERROR_NO_MEMORY) throw noMemory()
          throw broken(`it is broken (zstd error ${-size})`)
        })
        if (content !== undefined || room === maxBytes) return content
        room = maxBytes
      }
    },
    decompressSmall: (frame) => {
      smallAddress ||= module._malloc(2 * CHUNK_BYTES)
      if (smallAddress === 0 || frame.length > CHUNK_BYTES) return undefined
      module.HEAPU8.set(frame, smallAddress)
      const to = smallAddress + CHUNK_BYTES
      const size = decompress(to, CHUNK_BYTES, smallAddress, frame.length)
      return size < 0 ? undefined : module.HEAPU8.subarray(to, to + size)
    },
  }
}

/**
 * The package's own init() is asynchronous only because it compiles the module that way: its glue code also takes an
 * instance from the `instantiateWasm` hook, at once. The glue is not among the package's exports, so it is loaded by path. It
 * holds one instance, and a program that uses the package too would replace ours under our hands: so it is loaded for us alone.
 */
function loadWasm(): WasmModule {
  const folder = dirname(resolveCodecLibrary(WASM_PACKAGE))
  const glue = loadOwnCodecModule(join(folder, 'zstd.js')) as { Module: WasmModule }
  const bytes = readFileSync(join(folder, 'zstd.wasm'))
  const { WebAssembly: wasm } = globalThis as unknown as { WebAssembly: WebAssemblyGlobal }
  const failures: unknown[] = []
  glue.Module.instantiateWasm = (imports, receive) => {
    try {
      receive(new wasm.Instance(new wasm.Module(bytes), imports))
    } catch (error) {
      // The glue would only print the error, and leave a module in which every frame fails.
      failures.push(error)
    }
    return {}
  }
  glue.Module.init(bytes)
  if (failures.length > 0) throw failures[0]
  return glue.Module
}

/** Copies `input` into the module's heap with `room` bytes next to it, and frees both afterwards. */
function withMemory<T>(
  module: WasmModule,
  input: Buffer,
  room: number,
  use: (to: number, from: number) => T,
): T {
  // First the input: all of it is touched, and of the room only what the result takes.
  const from = module._malloc(Math.max(1, input.length))
  const to = module._malloc(Math.max(1, room))
  try {
    if (to === 0 || from === 0) throw noMemory()
    module.HEAPU8.set(input, from)
    return use(to, from)
  } finally {
    module._free(from)
    module._free(to)
  }
}

function noMemory(): ResourceUnavailableError {
  return new ResourceUnavailableError('there is not enough memory for zstd')
}

function copyOut(module: WasmModule, address: number, size: number): Buffer {
  return Buffer.from(module.HEAPU8.subarray(address, address + size))
}
