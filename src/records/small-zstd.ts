/** node:zlib sets up a stream for each zstd frame, so WebAssembly is faster for small ones. */
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { KafkatsError } from '../base/errors.ts'
import { loadingCodec, loadOwnCodecModule, resolveCodecLibrary } from './codec-library.ts'

/** Returns the content of a frame, valid until the next call, or undefined if it is large or broken. */
export type SmallZstd = (frame: Uint8Array) => Uint8Array | undefined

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
const MAX_BYTES = 128 * 1024
const NO_FRAME: SmallZstd = () => undefined

/** Where WebAssembly does not start, as under a limit of the address space, the result takes no frame. */
export function loadSmallZstd(): SmallZstd {
  let module: WasmModule
  try {
    module = loadingCodec(WASM_PACKAGE, loadWasm)
  } catch (error) {
    if (error instanceof KafkatsError) return NO_FRAME
    throw error
  }
  // A context begins each frame anew, also after an error.
  const context = module._ZSTD_createDCtx()
  const from = module._malloc(2 * MAX_BYTES)
  if (context === 0 || from === 0) return NO_FRAME
  const to = from + MAX_BYTES
  return (frame) => {
    if (frame.length > MAX_BYTES) return undefined
    module.HEAPU8.set(frame, from)
    const size = module._ZSTD_decompress_usingDict(context, to, MAX_BYTES, from, frame.length, 0, 0)
    return size < 0 ? undefined : module.HEAPU8.subarray(to, to + size)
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
