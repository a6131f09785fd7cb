/**
 * Loads the WebAssembly module of `packages/loops`, which holds hot loops for scanning and
 * converting data, written in C. The module is only a fast path: every caller can do the same work
 * in TypeScript.
 */
import { readFileSync } from 'node:fs'
import { endianness } from 'node:os'
import { packagedFile } from './packaged-files.ts'

/**
 * A callback with which the module has JavaScript write a number as text. It writes at the address
 * `to`, and returns the address after the text.
 */
type WriteNumber = (to: number, number: number, isFloat: number) => number

/** An instance of the module. Each thread has its own. */
export interface Loops {
  /** The exported functions. The caller of a loop declares their types. */
  readonly calls: object
  /** The module's memory. It never grows, so views of it stay valid. */
  readonly memory: ArrayBuffer
  /**
   * The function that `packages/loops/decode.h` imports. The code that calls such a loop sets it.
   */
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

/**
 * Returns this thread's shared instance, which is loaded at the first call, or undefined if
 * WebAssembly cannot run here.
 */
export function findLoops(): Loops | undefined {
  return (loaded ??= { loops: newLoops() }).loops
}

/**
 * Creates an instance with its own memory, for a loop that keeps state there between calls. Returns
 * undefined if WebAssembly cannot run here.
 */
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
