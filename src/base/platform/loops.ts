import { readFileSync } from 'node:fs'
import { endianness } from 'node:os'
import { packagedFile } from './packaged-files.ts'

/** Writes a number at an address, and returns the address after it. */
type WriteNumber = (to: number, number: number, isFloat: number) => number

/** The WebAssembly module of `packages/loops`. Each thread has its own. */
export interface Loops {
  /** The exported functions. The caller of a loop declares their types. */
  readonly calls: object
  /** It never grows, so views of it stay valid. */
  readonly memory: ArrayBuffer
  /** The function that `decode.c` imports. Its caller sets it. */
  writeNumber?: WriteNumber
}

/** The part of `WebAssembly` in use, which Node's typings leave out. */
interface WebAssemblyGlobal {
  readonly Module: new (bytes: Uint8Array) => object
  readonly Instance: new (
    module: object,
    imports: object,
  ) => { exports: { memory: { buffer: ArrayBuffer } } }
}

let loaded: { readonly loops: Loops | undefined } | undefined

/** Loads the module at the first call. Returns undefined where it cannot run, and the caller then does the work in TypeScript. */
export function findLoops(): Loops | undefined {
  return (loaded ??= { loops: newLoops() }).loops
}

/** An instance with a memory of its own, for a loop that keeps something there between its calls. */
export function newLoops(): Loops | undefined {
  // The loops share typed arrays with their callers, and WebAssembly is little-endian.
  if (endianness() !== 'LE') return undefined
  try {
    const { WebAssembly: wasm } = globalThis as unknown as { WebAssembly: WebAssemblyGlobal }
    const bytes = readFileSync(packagedFile('packages/loops/prebuilt/loops.wasm'))
    const writeNumber: WriteNumber = (...given) => loops.writeNumber?.(...given) ?? 0
    const { exports } = new wasm.Instance(new wasm.Module(bytes), { env: { writeNumber } })
    const loops: Loops = { calls: exports, memory: exports.memory.buffer }
    return loops
  } catch {
    // Node may run without WebAssembly, the processor may lack SIMD, and the address space may be limited.
    return undefined
  }
}
